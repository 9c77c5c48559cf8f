package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/backup"
)

// restoreKey restores one deleted key, or the material that an existing one has lost.
func (c *Restore) restoreKey(ctx context.Context, std *cli.Streams, o *opener) error {
	wanted := string(c.Key)
	if alias := kmsclient.KeyID(wanted); alias != wanted && target.BareName.MatchString(alias) {
		account, err := o.client.OperatorAccount(ctx)
		if err != nil {
			return err
		}
		wanted = "arn:aws:kms:" + c.ResolveRegion(std, "") + ":" + account + ":" + alias
	}
	if _, isARN := awstypes.ParseARN(wanted); !isARN && !awstypes.ValidKeyID(wanted) && !strings.HasPrefix(wanted, "alias/") {
		return cli.Usagef("--key must be the ARN or id of a key, or an alias such as alias/orders")
	}
	t, key, err := c.openKey(ctx, std, o, wanted)
	if err != nil {
		return err
	}
	kept, _ := t.source.Machine.View().BackupKey(key.Region, key.ID)
	out, err := t.sendKey(ctx, kept)
	switch {
	case err != nil:
		return err
	case out.AddedMaterials > 0:
		return c.Done(std, out, fmt.Sprintf("%s has its lost key material again (%d added). Its state and policy are unchanged.", out.KeyARN, out.AddedMaterials))
	case kept.Service != "":
		return c.Done(std, out, out.KeyARN+" was restored. It is an AWS managed key, so it is enabled.")
	}
	err = c.Done(std, out, out.KeyARN+" was restored and is disabled. An administrator of its account can enable it and set its key policy. "+
		"It has no alias: kmsd key alias gives it one.")
	for _, command := range handOverCommands(t.source.Machine.View(), key) {
		_ = safetext.Fprintf(std.Err, "%s\n  %s%s\n", handOverAdvice, command, std.Target) // the key is restored
	}
	return err
}

// openKey opens the source, and finds the key in it.
func (c *Restore) openKey(ctx context.Context, std *cli.Streams, o *opener, wanted string) (*transfer, *fsm.Key, error) {
	if isDirectory(c.File) && !cluster.HoldsState(c.File) {
		return c.searchBackups(ctx, std, o, wanted)
	}
	t, err := c.openTransfer(ctx, o, c.File)
	if err != nil {
		return nil, nil, err
	}
	key, err := c.findKey(t.source.Machine.Snapshot(), wanted)
	return t, key, err
}

// searchBackups chooses the newest backup in a directory in which the key has something that the cluster lacks.
func (c *Restore) searchBackups(ctx context.Context, std *cli.Streams, o *opener, wanted string) (*transfer, *fsm.Key, error) {
	files, err := backupsIn(c.File)
	if err != nil {
		return nil, nil, err
	}
	failure := fmt.Errorf("no backup that could be read in %s has the key %s", c.File, wanted)
	for _, file := range files {
		t, err := c.openTransfer(ctx, o, file)
		if err != nil {
			std.PrintError(fmt.Errorf("skipping %w", err))
			continue
		}
		key, err := c.findKey(t.source.Machine.Snapshot(), wanted)
		if _, ambiguous := errors.AsType[*cli.ExitError](err); ambiguous {
			return nil, nil, err
		}
		if err != nil {
			continue
		}
		if t.lacksPartOf(key) {
			return t, key, safetext.Fprintf(std.Err, "Using %s.\n", file)
		}
		failure = &cli.ExitError{Code: cli.ExitRefused, Err: fmt.Errorf("%s exists, and has all key material that the backups have", key.ARN())}
	}
	return nil, nil, failure
}

// backupsIn returns the backups in a directory, newest first. Those without a readable header come last.
func backupsIn(dir string) (files []string, err error) {
	entries, err := os.ReadDir(dir)
	headers := map[string]backup.Header{}
	for _, entry := range entries {
		if entry.IsDir() || !strings.HasSuffix(entry.Name(), ".backup") {
			continue
		}
		file := filepath.Join(dir, entry.Name())
		files = append(files, file)
		if f, err := os.Open(file); err == nil {
			headers[file], _ = backup.PeekHeader(f) // opening the backup reports the error
			f.Close()
		}
	}
	slices.SortStableFunc(files, func(a, b string) int {
		return cmp.Or(headers[b].Created.Compare(headers[a].Created), cmp.Compare(headers[b].Index, headers[a].Index))
	})
	return files, err
}

// findKey returns the one key of the backup that --key names.
func (c *Restore) findKey(state *fsm.Snapshot, wanted string) (*fsm.Key, error) {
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
