package keycmd

import (
	"context"
	"errors"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/keylist"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// checkTagPrefix refuses a prefix that would also select its neighbors, as prod/pay does prod/payroll/. Unlike a
// team's prefix, it may be the directory of any name.
func checkTagPrefix(prefix string) error {
	switch {
	case !strings.HasSuffix(prefix, "/") || !target.BareName.MatchString(prefix):
		return errors.New("write a prefix such as pay/ or prod/pay/, with a slash at the end")
	case strings.HasPrefix(prefix, awstypes.AliasPrefix):
		return errors.New("write the prefix without alias/")
	}
	return nil
}

// keysOfPrefix returns the keys whose tag kmsd:prefix is a prefix or one below it, in the order of their IDs. call is a
// client's method Do. unreadable counts the keys whose tags the caller may not read: any of them may belong to the
// prefix, so the user must be told.
func keysOfPrefix(ctx context.Context, call keylist.Call, prefix string) (keys []admin.InventoryKey, unreadable int, err error) {
	if err := checkTagPrefix(prefix); err != nil {
		return nil, 0, cli.Usagef("%w", err)
	}
	all, err := keylist.List(ctx, call, admin.ListKeyInventoryRequest{OwnedBy: &prefix}, 0)
	if err != nil {
		return nil, 0, err
	}
	return all.Keys, all.Unreadable[keylist.ReadTags], nil
}
