package admincmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/client/adminclient"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/service/adminapi"
)

// restoreKey restores one deleted key, or the material that an existing one has lost.
func (c *Restore) restoreKey(ctx context.Context, std *cli.Streams, client *adminclient.Client, b *backupfile.Backup) error {
	wanted := string(c.Key)
	if alias := kmsclient.KeyID(wanted); alias != wanted && bareName().MatchString(alias) {
		account, err := operatorAccount(ctx, client)
		if err != nil {
			return c.outcome(err)
		}
		wanted = "arn:aws:kms:" + c.ownRegion(std) + ":" + account + ":" + alias
	}
	key, err := c.findKey(b.Machine.Snapshot(), wanted)
	if err != nil {
		return err
	}
	kept, ok := b.Machine.View().KeptKey(key.Region, key.ID)
	if !ok {
		return fmt.Errorf("%s is an AWS managed key, which can only be restored with the whole cluster. "+
			"To get its values, restore the backup into a separate cluster, and copy them from there", key.ARN())
	}
	request, err := adminapi.SealKey(b.Keyring, kept)
	if err != nil {
		return fmt.Errorf("sealing the key: %w", err)
	}
	if c.WithoutOwner {
		request.WithoutOwner = &c.WithoutOwner
	}
	out, err := client.RestoreKey(ctx, request)
	if err != nil {
		return c.outcome(err)
	}
	if out.AddedMaterials > 0 {
		return c.done(std, out, fmt.Sprintf("%s has its lost key material again (%d added). Its state and policy are unchanged.", out.KeyARN, out.AddedMaterials))
	}
	return c.done(std, out, out.KeyARN+" was restored and is disabled. An administrator of its account can enable it and set its key policy.")
}

// findKey returns the one key of the backup that --key names.
func (c *Restore) findKey(state *fsm.Snapshot, wanted string) (*fsm.Key, error) {
	if _, isARN := kms.ParseARN(wanted); !isARN && !kms.ValidKeyID(wanted) && !strings.HasPrefix(wanted, "alias/") {
		return nil, &cli.ExitError{Code: cli.ExitUsage, Err: errors.New("--key must be the ARN or id of a key, or an alias such as alias/orders")}
	}
	var found []*fsm.Key
	for k := range state.EachKey() {
		if strings.HasSuffix(wanted, k.ID) && (wanted == k.ID || wanted == k.ARN()) {
			found = append(found, k)
		}
	}
	for a := range state.EachAlias() {
		if !strings.HasSuffix(wanted, a.Name) || wanted != a.Name && wanted != a.ARN() {
			continue
		}
		if k, ok := state.View().Key(a.Region, a.KeyID); ok {
			found = append(found, k)
		}
	}
	switch len(found) {
	case 0:
		return nil, fmt.Errorf("%s has no key %s: kmsd backup verify --list shows its keys", c.File, wanted)
	case 1:
		return found[0], nil
	}
	arns := make([]string, len(found))
	for i, k := range found {
		arns[i] = k.ARN()
	}
	slices.Sort(arns)
	return nil, &cli.ExitError{Code: cli.ExitUsage, Err: fmt.Errorf("%s matches %d keys in the backup. Specify one by its ARN:\n  %s", wanted, len(arns), strings.Join(arns, "\n  "))}
}
