package target

import (
	"context"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/keylist"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// BareName matches a key's name or alias.
var BareName = lazyre.New(`^[\w/-]{1,256}$`)

// ResolveKeys replaces names and aliases in the caller's account and Region with key ARNs. Unlike
// DescribeKey, the inventory is also on the admin socket, and has keys whose policy locks everyone out.
func (a *Admin) ResolveKeys(ctx context.Context, std *cli.Streams, names ...*string) error {
	for _, name := range names {
		alias := kmsclient.KeyID(*name)
		if !BareName.MatchString(alias) || !strings.HasPrefix(alias, "alias/") {
			continue
		}
		region := a.ResolveRegion(std, "")
		client, err := a.ClientIn(std, region)
		if err != nil {
			return err
		}
		if *name, err = keylist.FindAlias(ctx, client.Do, alias); err != nil {
			return err
		}
		if *name == "" {
			return &cli.ExitError{Code: cli.ExitRefused, Err: fmt.Errorf("you see no %s in %s: name the key by its ARN", alias, region)}
		}
	}
	return nil
}
