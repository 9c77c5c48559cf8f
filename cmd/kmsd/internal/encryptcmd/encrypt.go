package encryptcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// Encrypt is "kmsd encrypt".
type Encrypt struct {
	Key     []string       `required:"" sep:"none" placeholder:"KEY" help:"The KMS key: its name, alias, ID or ARN. Repeat the flag to let any one of several keys decrypt the file."`
	Context ContextEntries `placeholder:"KEY=VALUE" help:"Add an entry to the encryption context, which is authenticated but not secret. Repeatable."`
	RawFormat
	FileStreams
	target.KmsdOrAWS
}

// Validate checks the command line.
func (c *Encrypt) Validate() error {
	if len(c.Key) == 0 {
		return nil // kong reports the missing flag
	}
	return errors.Join(c.FileStreams.check(), c.RawFormat.check(c.Key), envelope.CheckKeys(c.Key), envelope.CheckContext(c.Context))
}

// Run encrypts the input.
func (c *Encrypt) Run(ctx context.Context, std *cli.Streams) error {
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
	if _, terminal := out.(*terminalOutput); terminal {
		return &cli.ExitError{Code: cli.ExitUsage, Err: errors.New("encrypted output is binary, so it is not written to a terminal: use -o FILE, or redirect it")}
	}
	if c.Raw {
		return convertRaw(ctx, std, &c.KmsdOrAWS, in, out, func(ctx context.Context, client *kmsclient.Client, plaintext []byte) ([]byte, error) {
			if err := c.checkSecondLayer(std, in, plaintext); err != nil {
				return nil, err
			}
			return c.encryptRaw(ctx, client, plaintext)
		})
	}
	client, err := c.ConnectToEncrypt(ctx, std)
	if err != nil {
		return err
	}
	encrypter, err := envelope.NewEncrypter(ctx, client, c.Key, c.Context)
	if kmsclient.Code(err) == awstypes.CodeInvalidKeyUsage {
		return fmt.Errorf("%w\nTo encrypt a short message with an RSA key, pass --raw", err)
	}
	if err != nil {
		return err
	}
	in.promptOnTerminal(std)
	err = c.transfer(ctx, std, in, func() error {
		plaintext, err := c.checkedInput(std, in)
		if err != nil {
			return err
		}
		return encrypter.Encrypt(out, plaintext)
	})
	if err == nil {
		err = out.commit(ctx)
	}
	if err == nil && in.isEmptyStream() {
		fmt.Fprintf(std.Err, "kmsd: warning: %s was empty, so the output contains no data\n", in.name)
	}
	return err
}
