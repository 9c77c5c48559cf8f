package admincmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/crypto/seal/shamir"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/wire/admin"
)

// Unseal is "kmsd unseal". It sends shares only to the node on this machine.
type Unseal struct {
	target.Local
	Reset bool `help:"Discard the shares that the node has received so far, instead of submitting one."`
	cli.Format
}

// Run submits one share to the node.
func (c *Unseal) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	in := &admin.UnsealRequest{}
	if c.Reset {
		in.Reset = &c.Reset
	}
	out, err := client.Unseal(ctx, in)
	if err == nil && !c.Reset {
		var share string
		if share, err = askShare(ctx, std, describeSets(out)); err != nil {
			return err
		}
		out, err = client.Unseal(ctx, &admin.UnsealRequest{Share: &share})
	}
	if e, ok := errors.AsType[*adminclient.Error](err); ok && e.Code == awstypes.CodeUnknownOperation {
		return &cli.ExitError{Code: cli.ExitRefused, Err: errors.New("the node is already unsealed and needs no shares")}
	}
	if err != nil {
		return err
	}
	if c.JSON {
		return c.Answer(std, out)
	}
	_, err = fmt.Fprintln(std.Out, describeSets(out))
	return err
}

// askShare finds the share in the input.
func askShare(ctx context.Context, std *cli.Streams, why string) (string, error) {
	reader := &config.ShareReader{In: std.In}
	share, err := reader.Ask(ctx, why)
	if reader.AtTerminal() {
		std.DiscardPasted(ctx)
	}
	if errors.Is(err, shamir.ErrNoShare) {
		return "", &cli.ExitError{Code: cli.ExitRefused, Err: err}
	}
	return share, err
}

// describeSets says how many shares are missing.
func describeSets(r *admin.UnsealResponse) string {
	var text strings.Builder
	for i, set := range r.Sets {
		if set.Open {
			return "The node has enough shares of set " + set.Set + " and is unsealing."
		}
		if i > 0 {
			text.WriteString(", or ")
		}
		text.WriteString(shamir.Progress(set).String())
	}
	return text.String() + "."
}
