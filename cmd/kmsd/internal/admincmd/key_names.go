package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/client/adminclient"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/wire/admin"
)

// bareName matches a key's name or alias.
var bareName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\w/-]{1,256}$`) })

// resolveKeys replaces names and aliases in the caller's account and Region with key ARNs. Unlike
// DescribeKey, the inventory is also on the admin socket, and has keys whose policy locks everyone out.
func (o *operator) resolveKeys(ctx context.Context, std *cli.Streams, names ...*string) error {
	for _, name := range names {
		alias := kmsclient.KeyID(*name)
		if !bareName().MatchString(alias) || !strings.HasPrefix(alias, "alias/") {
			continue
		}
		regional := *o
		regional.region = o.ownRegion(std)
		client, err := regional.client(std)
		if err != nil {
			return err
		}
		if *name, err = findAlias(ctx, client, alias); err != nil {
			return o.outcome(err)
		}
		if *name == "" {
			return &cli.ExitError{Code: cli.ExitRefused, Err: fmt.Errorf("you see no %s in %s: name the key by its ARN", alias, regional.region)}
		}
	}
	return nil
}

func (o *operator) ownRegion(std *cli.Streams) string {
	if client, err := o.resolve(std); err == nil {
		return client.Region()
	}
	return cmp.Or(std.Getenv("AWS_REGION"), kmsclient.DefaultRegion)
}

func findAlias(ctx context.Context, client *adminclient.Client, alias string) (keyARN string, err error) {
	for in := (admin.ListKeyInventoryRequest{Search: &alias}); in.Marker == nil || *in.Marker != ""; {
		page, err := client.KeyInventory(ctx, &in)
		if err != nil {
			return "", err
		}
		for _, key := range page.Keys {
			if slices.Contains(key.Aliases, alias) {
				return key.KeyARN, nil
			}
		}
		in.Marker = &page.NextMarker
	}
	return "", nil
}
