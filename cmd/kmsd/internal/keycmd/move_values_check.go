package keycmd

import (
	"context"
	"errors"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/client/callers"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// confirm shows who would lose or gain access to the values, and asks. After a failed lookup, anything may break.
func (c *keyMoveValuesCmd) confirm(ctx context.Context, std *cli.Streams, region string) error {
	effect := "Whoever reads or writes the values under " + c.Key + " needs " + *c.To + " from now on."
	from, to, err := c.describeKeys(ctx, std, region)
	var lookup gap
	switch {
	case kmsclient.Code(err) == awstypes.CodeNotFound, err == nil && from.ARN == to.ARN:
		return nil // the move says what is wrong
	case lookup.failed(err):
		t := new(table)
		t.skip("who loses access", lookup.failure)
		return confirmChange(std, &c.Confirmation, t, effect, true)
	}
	checked := sayIfSlow(std, "who would lose access to the values under "+c.Key)
	d := from.details(ctx, callers.Timeout)
	ctx, cancel := context.WithTimeout(ctx, callers.Timeout)
	defer cancel()
	uses := d.narrowUses(ctx, true)
	uses.all = slices.DeleteFunc(uses.all, func(u use) bool { return !u.storesValues() })
	lost := d.compare(ctx, uses, to.ARN, nil)
	gained := d.findGains(ctx, to, nil, true)
	checked()

	t := from.newTable(std.ErrOnTerminal())
	t.add("Old key", from.ARN)
	d.addUse(t)
	t.add("New key", to.ARN)
	lost.addTo(t, "access", shareAdvice(to.ARN))
	gained.addTo(t, &lost)
	return confirmChange(std, &c.Confirmation, t, effect, d.mayHaveValues() && (lost.any() || gained.mayHaveItems()))
}

var errOnSocket = errors.New("that needs --endpoint instead of the admin socket")

func (c *keyMoveValuesCmd) describeKeys(ctx context.Context, std *cli.Streams, region string) (from, to *key, err error) {
	if !c.HasEndpoint() { // the AWS configuration may be that of another cluster
		return nil, nil, errOnSocket
	}
	client, err := c.Resolve(std)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, callers.Timeout)
	defer cancel()
	from, err = describe(ctx, client.InRegion(region), c.Key)
	if err != nil {
		return nil, nil, err
	}
	to, err = describe(ctx, client.InRegion(region), *c.To)
	return from, to, err
}
