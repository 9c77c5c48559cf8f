package keycmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/encryptcmd"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// printKeySet writes the enabled keys as a JWK set. It writes even an empty set, so that verifiers stop trusting the last key once it is disabled.
func (c *publicCmd) printKeySet(ctx context.Context, std *cli.Streams, client *kmsclient.Client) error {
	set := jose.JSONWebKeySet{Keys: []jose.JSONWebKey{}}
	for _, name := range c.Keys {
		k, err := describe(ctx, client, name) // GetPublicKey also answers for a disabled key
		switch {
		case err != nil:
			return err
		case k.Usage != awstypes.SignVerify:
			return refusef("%q is for %s, and signs no tokens\n%s", name, k.Usage, createSigningKey)
		case k.State != string(awstypes.Enabled) && k.State != string(awstypes.Updating):
			fmt.Fprintf(std.Err, "kmsd: warning: %q is in the state %q, and is left out\n", name, k.State)
		case len(set.Key(k.ID)) == 0:
			key, err := newSigner(ctx, client, k.ARN)
			if err != nil {
				return fmt.Errorf("%q: %w", name, err)
			}
			set.Keys = append(set.Keys, jose.JSONWebKey{Key: key.public, KeyID: k.ID, Use: "sig"})
		}
	}
	text, err := json.MarshalIndent(set, "", "  ")
	if err != nil {
		return err
	}
	text = append(text, '\n')
	if c.toFile() {
		err = encryptcmd.WritePublic(ctx, std, c.Output, text)
	}
	if err == nil && (c.JSON || !c.toFile()) {
		_, err = std.Out.Write(text)
	}
	if err == nil && len(set.Keys) == 0 {
		return errors.New("none of the keys is enabled, so the set is empty and no token verifies with it")
	}
	return err
}

// checkNoPrefix lets a key whose name ends in a slash be named with alias/, as the commands on many keys do.
func checkNoPrefix(names []string) error {
	isPrefix := func(name string) bool {
		return strings.HasSuffix(name, "/") && !strings.Contains(name, awstypes.AliasPrefix)
	}
	if slices.ContainsFunc(names, isPrefix) {
		return errors.New("--jwks takes no prefix, because whoever may create keys there could then issue tokens: name each key")
	}
	return nil
}
