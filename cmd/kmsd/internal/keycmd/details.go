package keycmd

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// details describe a key and what depends on it, for kmsd key show and before each change that can break something.
type details struct {
	*key
	Aliases      partialList[string]     `json:"aliases"`
	Rotation     *rotation               `json:"rotation"` // nil if unknown
	LastRotation event                   `json:"lastRotation"`
	Retired      partialList[generation] `json:"retiredMaterials"`
	LastUse      event                   `json:"lastUse"`
	Tags         partialList[tag]        `json:"tags"`
	Owner        *owner                  `json:"owner,omitempty"`
	Replicas     partialList[replica]    `json:"replicas"`
	Shares       partialList[share]      `json:"shares"`
	Users        partialList[user]       `json:"canUse"`
	Grants       grantCount              `json:"grants"`
	Callers      callerList              `json:"callers"`
	Secrets      valueList               `json:"secrets"`
	Parameters   valueList               `json:"parameters"`
	Objects      valueList               `json:"kmipObjects"`

	rotationGap gap
	access      access
	// generalUses says who may use the key, before the stored values are considered.
	generalUses useList
}

// details looks up all facts about the key concurrently, and gives up on those that take longer than timeout.
func (k *key) details(ctx context.Context, timeout time.Duration) *details {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	d := &details{key: k, access: access{client: k.client}}
	var lookups sync.WaitGroup
	lookups.Go(func() { d.Callers = k.findCallers(ctx, timeout) })
	lookups.Go(func() { d.Shares = k.shares(ctx) })
	for _, find := range []func(context.Context){d.findReplicas, d.findRotations, d.findLastUse, d.countGrants} {
		lookups.Go(func() { find(ctx) })
	}
	hasAliases := make(chan struct{})
	lookups.Go(func() {
		d.findTags(ctx)
		<-hasAliases
		if d.Tags.failure == "" {
			d.Owner = k.findOwner(ctx, d.Tags.Items, d.Aliases.Items)
		}
	})
	var values sync.WaitGroup
	values.Go(func() {
		d.findAliases(ctx)
		close(hasAliases)
		d.findValues(ctx)
	})
	d.generalUses = d.findGeneralUses(ctx)
	values.Wait()
	d.findUsers(ctx)
	lookups.Wait()
	return d
}

func (d *details) findAliases(ctx context.Context) {
	aliases, err := d.aliases(ctx)
	d.Aliases.Items = aliases
	d.Aliases.failed(err)
}

type tag struct {
	Key   string `json:"tagKey"`
	Value string `json:"tagValue"`
}

func (t tag) String() string { return t.Key + "=" + t.Value }

func (d *details) findTags(ctx context.Context) {
	d.Tags.Items = []tag{}
	for page, err := range kmsclient.Pages[struct{ Tags []tag }](ctx, d.client, "kms:ListResourceTags", input{"KeyId": d.ARN}) {
		d.Tags.failed(err)
		d.Tags.Items = append(d.Tags.Items, page.Tags...)
	}
}

// maxGrants is where counting stops, because each hundred takes a call.
const maxGrants = 1000

type grantCount struct {
	Count int  `json:"count"`
	More  bool `json:"more,omitempty"`
	gap
}

func (g grantCount) String() string {
	switch {
	case g.More:
		return fmt.Sprint("more than ", g.Count)
	case g.Count == 0:
		return "none"
	}
	return fmt.Sprint(g.Count)
}

func (d *details) countGrants(ctx context.Context) {
	type grants struct {
		Grants    []struct{}
		Truncated bool
	}
	for page, err := range kmsclient.Pages[grants](ctx, d.client, "kms:ListGrants", input{"KeyId": d.ARN, "Limit": 100}) {
		d.Grants.failed(err)
		d.Grants.Count += len(page.Grants)
		if d.Grants.Count >= maxGrants {
			d.Grants.More = page.Truncated
			return
		}
	}
}

// mayProtectData reports whether data outside the cluster can depend on the key. That takes a use of the key,
// unless its material or its public key is also somewhere else.
func (d *details) mayProtectData() bool {
	if d.Usage == awstypes.SignVerify || d.Usage == awstypes.GenerateVerifyMac {
		return false
	}
	onlyHere := d.Spec == awstypes.SymmetricDefault && d.Origin == string(awstypes.OriginKMS) && d.regions.PrimaryKey.ARN == ""
	successful, _ := d.Callers.split()
	neverUsed := d.LastUse.Date.IsZero() && d.LastUse.Incomplete == "" && len(successful) == 0
	return !onlyHere || !neverUsed
}
