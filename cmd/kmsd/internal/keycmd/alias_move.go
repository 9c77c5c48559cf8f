package keycmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/wire/admin"
)

// aliasMove is what --json prints after an alias has moved.
type aliasMove struct {
	metadata
	Previous string                  `json:"previousKey"`
	Losses   partialList[accessLoss] `json:"losesAccess"`
}

// An accessLoss has the actions that a principal is allowed on the old key, but not on the new one.
type accessLoss struct {
	Principal string   `json:"principal"`
	Actions   []string `json:"actions"`
}

func (l accessLoss) String() string {
	return l.Principal + " (" + strings.ReplaceAll(strings.Join(l.Actions, ", "), "kms:", "") + ")"
}

// move points an existing alias to the key. It copies no rights.
func (c *aliasCmd) move(ctx context.Context, std *cli.Streams, k *key, alias string) error {
	old, err := describe(ctx, k.client, alias)
	switch {
	case kmsclient.CauseOf(err) == kmsclient.KeyNotFound:
		return refusef("%s does not exist in %s: to create it, leave out --move", alias, k.client.Region())
	case err != nil:
		return err
	case old.ARN == k.ARN:
		return c.Report(std, k.metadata, "%s names the key %s.", alias, k.ARN)
	}
	if err := checkMove(ctx, alias, old, k); err != nil {
		return err
	}
	result := aliasMove{k.metadata, old.ARN, lostAccess(ctx, old, k)}
	if err := std.ErrTable(result.rows(alias, old)...); err != nil {
		return err
	}
	if err := c.Ask(std, "Everything that uses "+alias+" gets the new key."); err != nil {
		return err
	}
	k, err = describe(ctx, k.client, k.ARN) // both keys may have changed while the question was open
	if err != nil {
		return err
	}
	if err := checkMove(ctx, alias, old, k); err != nil {
		return err
	}
	if err := k.client.Call(ctx, "kms:UpdateAlias", input{"AliasName": alias, "TargetKeyId": k.ARN}, nil); err != nil {
		return err
	}
	return c.Report(std, result, "%s now names the key %s.", alias, k.ARN)
}

// checkMove requires that the new key can do the old one's work, and that the old one can still be found by a name.
func checkMove(ctx context.Context, alias string, old, next *key) error {
	if next.State != "Enabled" {
		return refusef("the new key is in the state %s, and an alias moves only to an enabled key", next.State)
	}
	if old.Usage != next.Usage || old.Spec.Asymmetric() != next.Spec.Asymmetric() {
		return refusef("%s cannot move to another kind of key: from %s, %s to %s, %s", alias, old.Spec, old.Usage, next.Spec, next.Usage)
	}
	names, err := old.aliases(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("checking that the old key keeps a name: %w", err)
	case !slices.Contains(names, alias):
		return refusef("somebody else has changed %s in the meantime: run the command again", alias)
	case len(names) == 1 && !old.isDeleted(): // a key that is pending deletion can get no other name
		return refusef("%s is the only name of the key %s, which older data still needs\nGive it another name first: kmsd key alias %s %[3]s-old",
			alias, old.ARN, strings.TrimPrefix(alias, "alias/"))
	}
	return nil
}

// lostAccess lists who may use the old key in a way that the new one does not allow.
func lostAccess(ctx context.Context, old, next *key) partialList[accessLoss] {
	losses := partialList[accessLoss]{Items: []accessLoss{}}
	actions := map[string][]string{}
	for _, action := range kms.UseActions(old.Usage, old.Spec.Asymmetric()) {
		before, err := old.client.Allowed(ctx, action, old.ARN)
		if losses.failed(err) {
			break
		}
		after, err := next.client.Allowed(ctx, action, next.ARN)
		if losses.failed(err) {
			break
		}
		for _, principal := range noLongerAllowed(before, after) {
			actions[principal] = append(actions[principal], action)
		}
	}
	for _, principal := range slices.Sorted(maps.Keys(actions)) {
		losses.Items = append(losses.Items, accessLoss{principal, slices.Compact(actions[principal])})
	}
	return losses
}

// noLongerAllowed returns the principals that the second list lacks, or has only with other condition keys.
func noLongerAllowed(before, after []admin.AllowedPrincipal) (arns []string) {
	conditions := map[admin.PrincipalSeen][]string{}
	for _, who := range after {
		conditions[who.Principal] = who.If
	}
	for _, who := range before {
		keys, listed := conditions[who.Principal]
		if !listed || (len(keys) > 0 && !slices.Equal(keys, who.If)) {
			arns = append(arns, who.Principal.ARN)
		}
	}
	return arns
}

// rows describes the consequences of the move.
func (m *aliasMove) rows(alias string, old *key) [][]string {
	rows := [][]string{{"Old key", old.ARN}, {"New key", m.ARN}}
	if old.Spec != m.Spec {
		rows = append(rows, []string{"Type", fmt.Sprintf("changes from %s to %s", old.Spec, m.Spec)})
	}
	rows = append(rows, m.Losses.rows("Loses access")...)
	rows = append(rows, []string{"Rights", "stay with the old key; kmsd key show lists its shares, which kmsd key share can give at the same levels"})
	rows = append(rows, []string{"", "only IAM rights that test the alias move with it, and end for the old key"})
	switch {
	case old.Spec == kms.SymmetricDefault:
		return append(rows, [][]string{
			{"Older data", "still needs the old key; decrypting it fails if the call names " + alias},
			{"Secrets", "that name " + alias + " use the new key from their next version"},
			{"To move values", "kmsd key move-values " + old.ARN + " --to " + m.ARN},
			{"To move files", "kmsd rewrap --from-key " + old.ARN + " --key " + m.ARN + " FILE..."},
		}...)
	case old.Usage == kms.SignVerify || old.Usage == kms.GenerateVerifyMac:
		return append(rows, []string{"Older signatures", "verify only with the old key, and are invalid with " + alias})
	}
	return append(rows, []string{"Older data", "still needs the old key, as does everyone who has its public key"})
}
