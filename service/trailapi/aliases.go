package trailapi

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/auditquery"
	wire "github.com/kmsd/kmsd/wire/cloudtrail"
)

// maxAliasChanges limits the history of an alias that a search follows.
const maxAliasChanges = 100

// aliases translates between the aliases and keys of the caller's account and Region.
type aliases struct {
	api
	r *service.Request
	// listable is set if the caller has kms:ListAliases. Otherwise it learns only what its events show.
	listable bool
}

func (a api) newAliases(r *service.Request) (*aliases, error) {
	listable, err := r.Permission("kms", "ListAliases").InRegion(r.Region)
	return &aliases{a, r, listable}, err
}

func (a *aliases) keyARN(id string) string {
	return awstypes.KeyARN(a.r.Region, a.r.Principal.Account, id)
}

// resolve returns the resource names to search for a key, or for the keys that an alias has had since a time.
// It reports whether it may have missed one.
func (a *aliases) resolve(ctx context.Context, key string, since int64) (names []string, incomplete bool, err error) {
	if awstypes.ValidKeyID(key) || strings.Contains(key, ":key/") {
		return []string{key}, false, nil
	}
	name := awstypes.AliasPrefix + strings.TrimPrefix(strings.TrimPrefix(key, strings.TrimSuffix(a.keyARN(""), "key/")), awstypes.AliasPrefix)
	keys, more, err := a.formerKeys(ctx, name, since)
	if err != nil {
		return nil, false, err
	}
	if alias, ok := a.r.View.Alias(a.r.Principal.Account, a.r.Region, name); ok && a.listable {
		keys = append(keys, a.keyARN(alias.KeyID))
	}
	if len(keys) == 0 {
		return nil, false, refusal(awstypes.CodeNotFound, fmt.Sprintf("It is not known which key %q refers to in %s. Check the alias, or search by key ID.", key, a.r.Region))
	}
	slices.Sort(keys)
	return append(slices.Compact(keys), name), more || !a.listable, nil
}

// formerKeys returns the keys that records show for an alias, and whether it may have had others since a time.
func (a *aliases) formerKeys(ctx context.Context, name string, since int64) (keys []string, more bool, err error) {
	q := query(a.r, &wire.LookupEventsRequest{MaxResults: new(maxAliasChanges)}, nil)
	if a.listable { // an alias that was moved lately may be much older
		q.From = 0
	}
	auditquery.Require(q, search.ResourceName, name)
	// The index selects few blocks by chance for two values at once.
	auditquery.Require(q, search.ResourceName, awstypes.AliasARN(a.r.Region, a.r.Principal.Account, name))
	auditquery.RequireAliasChange(q)
	auditquery.Require(q, search.Refused, "false")
	page, err := a.search(ctx, q)
	var e search.Event
	for _, found := range page.Events {
		_ = e.Parse(found.Line) // the search has parsed it too
		for _, r := range e.Resources {
			if arn := string(r.ARN); strings.HasPrefix(arn, a.keyARN("")) && string(e.Name) != "RestoreBackup" {
				keys = append(keys, arn)
				more = string(e.Name) == "UpdateAlias" && e.Time >= since // it names only the new key; the oldest comes last
			}
		}
	}
	return keys, more || page.Next != nil, err
}

// of returns an alias for each of an event's keys that has one.
func (a *aliases) of(e *search.Event) map[string]string {
	found := map[string]string{}
	for _, r := range e.Resources {
		if id, own := strings.CutPrefix(string(r.ARN), a.keyARN("")); own && a.listable {
			if first, _ := a.r.View.ListKeyAliases(a.r.Principal.Account, a.r.Region, id, "", 1); len(first) > 0 {
				found[string(r.ARN)] = first[0].Name
			}
		}
	}
	return found
}
