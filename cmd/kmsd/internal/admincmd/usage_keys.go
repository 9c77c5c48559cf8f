package admincmd

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/keylist"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// keyRows is the table of --keys on a terminal. It names accounts and Regions only if there are several.
func keyRows(list []admin.Usage, aliases map[string]string) [][]string {
	const accountColumn, regionColumn = 0, 1
	var rows [][]string
	for _, u := range list {
		r := u.Requests
		calls := r.Plain + r.RSA2048 + r.Asymmetric + r.DataKeyPairECC + r.DataKeyPairRSA + r.Secrets + r.Parameters
		key, _ := awstypes.ParseARN(u.KeyARN) // empty for the usage without a key
		name := cmp.Or(cli.KeyName(aliases[u.KeyARN]), strings.TrimPrefix(key.Resource, "key/"), "(no key)")
		if key.Account != "" && key.Account != u.AccountID {
			name += " of " + key.Account
		}
		rows = append(rows, []string{u.AccountID, key.Region, name, formatNumber(calls), strconv.FormatFloat(u.Cost, 'f', 2, 64)})
	}
	slices.SortFunc(rows, slices.Compare)
	hasAccounts := slices.ContainsFunc(list, func(u admin.Usage) bool { return u.AccountID != list[0].AccountID })
	hasRegions := len(keysByRegion(list)) > 1
	rows = slices.Insert(rows, 0, []string{"ACCOUNT", "REGION", "KEY", "CALLS", "COST"})
	for i := range rows {
		if !hasRegions {
			rows[i] = slices.Delete(rows[i], regionColumn, regionColumn+1)
		}
		if !hasAccounts {
			rows[i] = slices.Delete(rows[i], accountColumn, accountColumn+1)
		}
	}
	return rows
}

func keysByRegion(list []admin.Usage) map[string][]string {
	arns := map[string][]string{}
	for _, u := range list {
		if key, ok := awstypes.ParseARN(u.KeyARN); ok {
			arns[key.Region] = append(arns[key.Region], u.KeyARN)
		}
	}
	return arns
}

// findAliases returns an alias for the ARNs of the caller's own keys. The report needs neither credentials nor the
// permission to list keys, so a failed lookup only leaves IDs in it.
func (c *Usage) findAliases(ctx context.Context, std *cli.Streams, list []admin.Usage) map[string]string {
	aliases := map[string]string{}
	for region, arns := range keysByRegion(list) {
		client, err := c.ClientIn(std, region)
		if err != nil {
			return aliases
		}
		keys, _, _ := keylist.Named(ctx, client.Do, arns)
		for _, key := range keys {
			aliases[key.KeyARN] = cmp.Or(key.Aliases...)
		}
	}
	return aliases
}
