package keycmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/callers"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// aliasMove is what --json prints after an alias has moved.
type aliasMove struct {
	metadata
	Previous string   `json:"previousKey"`
	Old      *details `json:"previousKeyDetails"`
	losses
	Gains gains `json:"mayGainAccess"`
	// OldKey has those whose rights to the old key test the alias.
	OldKey losses `json:"onPreviousKey"`
	// Followers store the alias, so their next versions go under the new key.
	Followers partialList[string] `json:"storeTheAlias"`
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
	checked := sayIfSlow(std, "who would lose access if "+alias+" moves")
	result := previewMove(ctx, alias, old, k)
	checked()
	if err := std.ErrTable(result.rows(std, alias)...); err != nil {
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
	old.readOwner(ctx).warn(std)
	k.readOwner(ctx).warn(std)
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
		name := strings.TrimPrefix(alias, "alias/")
		return refusef("%s is the only name of the key %s, which older data still needs\nFirst give it another name: %s",
			alias, old.ARN, safetext.NewCommand("kmsd key alias", old.ARN, name+"-old"))
	}
	return nil
}

// previewMove finds the consequences of a move.
func previewMove(ctx context.Context, alias string, old, next *key) *aliasMove {
	d := old.details(ctx, callers.Timeout)
	ctx, cancel := context.WithTimeout(ctx, callers.Timeout)
	defer cancel()
	m := &aliasMove{metadata: next.metadata, Previous: old.ARN, Old: d, OldKey: d.lossesWithout(ctx, alias)}
	aliases, err := next.aliases(ctx)
	aliases = append(aliases, alias)
	m.losses = d.compare(ctx, d.narrowUses(ctx, false), next.ARN, aliases)
	m.Certain.failed(err)
	m.Followers = d.valuesStoring(ctx, alias)
	m.Gains = d.findGains(ctx, next, aliases, false)
	if m.Gains.failed(err) { // a Deny may test one of the missing aliases
		m.Gains.Items = []right{}
	}
	return m
}

// rows describes the old key's use, and the consequences of the move.
func (m *aliasMove) rows(std *cli.Streams, alias string) [][]string {
	old := m.Old
	t := old.newTable(std.ErrOnTerminal())
	t.add("Old key", old.ARN)
	old.addUse(t)
	t.add("New key", m.ARN)
	if old.Spec != m.Spec {
		t.add("Type", fmt.Sprintf("changes from %s to %s", old.Spec, m.Spec))
	}
	m.losses.addTo(t, "access", shareAdvice(m.ARN))
	if m.OldKey.any() {
		m.OldKey.addTo(t, "the old key", "their rights test "+alias+": "+shareAdvice(old.ARN))
	}
	m.Gains.addTo(t, &m.losses)
	t.addIfAny("Store the name", m.Followers)
	if len(m.Followers.Items) > 0 {
		t.add("", "their next versions go under the new key")
	}
	m.addOlderData(t, alias, std.Target)
	return t.finish()
}

func (m *aliasMove) addOlderData(t *table, alias, target string) {
	old := m.Old
	switch {
	case old.Usage == awstypes.SignVerify || old.Usage == awstypes.GenerateVerifyMac:
		t.add("Older signatures", "verify only with the old key, and are invalid with "+alias)
	case old.Spec != awstypes.SymmetricDefault:
		t.add("Older data", "still needs the old key, as does everyone who has its public key")
	case old.mayProtectData():
		t.add("Older data", "still needs the old key; decrypting it fails if the call names "+alias)
		t.add("To move files", "kmsd rewrap --from-key "+old.ARN+" --key "+m.ARN+target+" FILE...")
	}
	if old.mayHaveValues() {
		t.add("To move values", "kmsd key move-values "+old.ARN+" --to "+m.ARN+target)
	}
}
