package trailapi

import (
	"context"
	"path"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi/inventory"
	"github.com/kmsd/kmsd/wire/admin"
)

// maxKeyPages ends the search for keys if a person's credentials have served a busy program.
const maxKeyPages = 20

// keysUsed lists the keys with which the person made cryptographic calls.
func (d *departure) keysUsed(ctx context.Context) (done bool, err error) {
	found := map[string]admin.KeyUsed{}
	var rows service.PageLimit
	next, err := d.scan(ctx, inventory.Cryptographic, &rows, func(e *search.Event) {
		if e.Caller.InvokedBy != nil {
			return // the values cover it
		}
		for _, resource := range e.Resources {
			key, isKnown := found[string(resource.ARN)]
			key.Merge(&admin.KeyUsed{ARN: string(resource.ARN), Operations: []string{string(e.Name)}, LastUse: timeOf(e)})
			found[key.ARN] = key
			if !isKnown {
				rows.Take(key)
			}
		}
	})
	taken, omittedUntil := takeNewest(d.withAliases(sortedValues(found)), func(k admin.KeyUsed) time.Time { return k.LastUse }, d.at.To)
	d.out.Keys = taken
	d.at.To = max(next, omittedUntil)
	d.at.Pages++
	if d.at.To != 0 && d.at.Pages >= maxKeyPages {
		d.notChecked("Keys that they used only before " + time.Unix(d.at.To+1, 0).UTC().Format(time.RFC3339) +
			" are not listed, because they made too many calls. kmsd audit search --until finds those.")
		return true, err
	}
	return d.at.To == 0, err
}

func (d *departure) withAliases(keys []admin.KeyUsed) []admin.KeyUsed {
	aliasOf := d.aliasFinder()
	for i, key := range keys {
		keys[i].Alias = aliasOf(key.ARN)
	}
	return keys
}

// aliasFinder returns a function that returns a key's first alias, or "" if the caller may list none or the ARN
// is not a key's.
func (d *departure) aliasFinder() func(keyARN string) string {
	mayList := d.r.Permission("kms", "ListAliases").ByRegion()
	return func(keyARN string) string {
		arn, _ := awstypes.ParseARN(keyARN)
		isKey := arn.Service == "kms" && strings.HasPrefix(arn.Resource, "key/")
		if !isKey || arn.Account != d.r.Principal.Account || !mayList(arn.Region) {
			return ""
		}
		aliases, _ := d.r.View.ListKeyAliases(arn.Account, arn.Region, path.Base(arn.Resource), "", 1)
		if len(aliases) == 0 {
			return ""
		}
		return aliases[0].Name
	}
}
