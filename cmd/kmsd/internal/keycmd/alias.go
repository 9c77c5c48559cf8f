package keycmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
)

var errInvalidName = errors.New("a key's name has up to 250 letters, digits and the characters /_-, is no key ID, and does not begin with aws/")

func validAlias(alias string) bool {
	return aliasName.MatchString(alias) && !strings.HasPrefix(alias, "alias/aws/")
}

type aliasCmd struct {
	oneKey
	Name string `arg:"" help:"The new name: letters, digits and the characters /_-."`
	Move bool   `help:"Take the name from the key that has it, which must keep another name. Rights and encrypted data stay with that key."`
	cli.Confirmation
}

// Run gives the key a name. It succeeds if the key already has it, and takes it from another key only with --move.
func (c *aliasCmd) Run(ctx context.Context, std *cli.Streams) error {
	alias := kmsclient.KeyID(c.Name)
	if !validAlias(alias) {
		return cli.Usagef("%w", errInvalidName)
	}
	k, err := c.open(ctx, std)
	if err != nil {
		return err
	}
	if c.Move {
		return c.move(ctx, std, k, alias)
	}
	err = k.client.Call(ctx, "kms:CreateAlias", input{"AliasName": alias, "TargetKeyId": k.ARN}, nil)
	if kmsclient.Code(err) == awstypes.CodeAlreadyExists {
		err = k.checkHasAlias(ctx, alias)
	}
	if err != nil {
		return err
	}
	k.readOwner(ctx).warn(std)
	return c.Report(std, k.metadata, "%s names the key %s.", alias, k.ARN)
}

// aliases lists the key's aliases. After an error, it returns those found so far.
func (k *key) aliases(ctx context.Context) ([]string, error) {
	names := []string{}
	for page, err := range kmsclient.Pages[struct{ Aliases []struct{ AliasName string } }](ctx, k.client, "kms:ListAliases", input{"KeyId": k.ARN}) {
		if err != nil {
			return names, err
		}
		for _, a := range page.Aliases {
			names = append(names, a.AliasName)
		}
	}
	return names, nil
}

// checkHasAlias returns an error unless an existing alias names this key.
func (k *key) checkHasAlias(ctx context.Context, alias string) error {
	named, err := describe(ctx, k.client, alias)
	if err != nil {
		return fmt.Errorf("%s already exists, and its key cannot be shown: %w", alias, err)
	}
	if named.ARN != k.ARN {
		return refusef("%s already names another key, %s, so nothing was changed: choose another name, or pass --move", alias, named.ARN)
	}
	return nil
}
