package encryptcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

// Decrypt is "kmsd decrypt".
type Decrypt struct {
	Restrictions
	Format1
	RawFormat
	FileStreams
	target.KmsdOrAWS
}

// Validate checks the command line.
func (c *Decrypt) Validate() error {
	if c.Raw && (len(c.Account) > 0 || c.AllowFormat1) {
		return errors.New("--account and --allow-format-1 do not apply to --raw: use --key to restrict the key")
	}
	return errors.Join(c.FileStreams.check(), c.RawFormat.check(c.Key), c.policy().Check())
}

// Run decrypts the input.
func (c *Decrypt) Run(ctx context.Context, std *cli.Streams) error {
	ctx, stop := std.UntilHangup(ctx)
	defer stop()
	in, err := openFileInput(ctx, std, c.Input)
	if err != nil {
		return err
	}
	defer in.close()
	out, err := c.openOutput(ctx, std, in)
	if err != nil {
		return err
	}
	defer out.close()
	if c.Raw {
		return convertRaw(ctx, std, &c.KmsdOrAWS, in, out, c.decryptRaw)
	}
	message, err := in.openMessage(ctx)
	if err != nil {
		return err
	}
	client, err := c.ConnectAsUser(ctx, std)
	if err != nil {
		return err
	}
	policy := c.policy()
	policy.Format1 = c.AllowFormat1
	if err := message.Unlock(ctx, client, policy); err != nil {
		if needsAWS(message.Keys) && !client.Target().IsAWS() {
			return in.blame(adviseAWS(err, awsFileAdvice))
		}
		if kmsclient.CauseOf(err) == kmsclient.InvalidCiphertext || kmsclient.CauseOf(err) == kmsclient.AccessDenied {
			err = SuggestMovedAlias(err, c.Key...)
		}
		return in.blame(err)
	}
	if err := c.transfer(ctx, std, in, func() error { return message.Decrypt(out) }); err != nil {
		return in.blame(err)
	}
	return out.commit(ctx)
}

// SuggestMovedAlias adds a hint to a failure to decrypt or verify, if one of the keys was named by an alias.
func SuggestMovedAlias(err error, keys ...string) error {
	if !slices.ContainsFunc(keys, envelope.IsAlias) {
		return err
	}
	return fmt.Errorf("%w\nThe alias may have moved to a new key. If so, name the earlier key with --key", err)
}
