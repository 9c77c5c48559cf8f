package keycmd

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// reportOwnerChange prints the key's new owner, the access that the former one keeps, the values under the key and
// the remaining shares. before has the key's earlier tags.
func (k *key) reportOwnerChange(ctx context.Context, std *cli.Streams, before partialList[tag]) {
	d := &details{key: k}
	d.findTags(ctx)
	d.findAliases(ctx)
	t := k.newTable(std.ErrOnTerminal())
	var o *owner
	if d.Tags.failure == "" {
		o = k.findOwner(ctx, d.Tags.Items, d.Aliases.Items)
	} else {
		t.skip("the owner", d.Tags.failure)
	}
	if g := k.announce(ctx, std, o); g.failure != "" {
		t.skip("the owner's access", g.failure)
	}
	if g := k.warnOfFormerOwners(ctx, std, before, d.Tags); g.failure != "" {
		t.skip("the former owner's access", g.failure)
	}
	if o.String() != "" {
		d.findValues(ctx)
		t.addIfAny("Protects secrets", d.Secrets.partialList)
		t.addIfAny("Protects parameters", d.Parameters.partialList)
		t.addIfAny("Protects KMIP objects", d.Objects.partialList)
	} else if o != nil && o.Tag != "" {
		t.add("Owner", "no team, until one owns "+strings.Join(o.values, " and "))
		if !strings.HasSuffix(o.Tag, "/") {
			t.add("", "a prefix ends with a slash, as in "+o.Tag+"/")
		}
	} else if d.Tags.failure == "" {
		t.add("Owner", "no team")
	}
	if shares := k.shares(ctx); shares.mayHaveItems() {
		t.addLines("Shares that stay", texts(shares.Items), len(shares.Items), shares.gap)
		if len(shares.Items) > 0 {
			t.add("", "to end one, run kmsd key unshare")
		}
	}
	_ = std.ErrTable(t.finish()...) // the change is made
}

// warnOfFormerOwners warns if a former owner still has access to the key. It returns why that check is incomplete.
func (k *key) warnOfFormerOwners(ctx context.Context, std *cli.Streams, before, after partialList[tag]) (g gap) {
	switch {
	case before.failure != "":
		return before.gap
	case after.failure != "":
		return after.gap
	}
	former, err := k.formerOwners(ctx, ownerValues(before.Items), ownerValues(after.Items))
	g.failed(err)
	for _, name := range former {
		findings, err := k.checkTeam(ctx, name, admin.ChangeKeySharesRequest{Remove: new(true)})
		g.failed(err)
		if slices.ContainsFunc(findings, isProblem) {
			_ = safetext.Fprintf(std.Err, "kmsd: warning: %s no longer owns the key, but may still have access\n", name) // the change is made
		}
		printFindings(std, findings, len(findings))
	}
	return g
}

// formerOwners returns those who own one of the tag's earlier values, but no longer the key.
func (k *key) formerOwners(ctx context.Context, before, after []string) (names []string, err error) {
	if len(before) == 0 || slices.Equal(before, after) {
		return nil, nil
	}
	region := k.client.Region()
	related, err := k.findOwners(ctx, func(p ownership.Prefix) bool {
		return p.Owns(region, after) || slices.ContainsFunc(before, func(value string) bool { return p.Covers(region, value) })
	})
	for _, r := range related {
		ownsNow := slices.ContainsFunc(related, func(o cli.Owner) bool { return o.Name == r.Name && o.Prefix.Owns(region, after) })
		if !ownsNow && !slices.Contains(names, r.Name) {
			names = append(names, r.Name)
		}
	}
	return names, err
}

// checkTeam compares an owner's access with what a change of its share would leave. It changes nothing.
func (k *key) checkTeam(ctx context.Context, owner string, change admin.ChangeKeySharesRequest) ([]admin.ShareFinding, error) {
	team, isTeam := strings.CutPrefix(owner, "team ")
	if !isTeam {
		return nil, errors.New(owner + " is not a team")
	}
	change.KeyID = k.ARN
	change.Who = []admin.ShareHolder{{Kind: admin.HolderTeam, Name: team}}
	return k.client.CheckShares(ctx, &change)
}
