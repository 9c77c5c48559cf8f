package encryptcmd

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/client/ageplugin"
	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

// Age is "kmsd age".
type Age struct {
	Recipient AgeRecipient `cmd:"" help:"Print the age recipient of a KMS key." example:"kmsd age recipient --key alias/app >recipient.txt"`
	Identity  AgeIdentity  `cmd:"" help:"Print an age identity that decrypts with KMS. It contains no secret." example:"kmsd age identity --account 123456789012 >identity.txt"`
	Plugin    AgePlugin    `cmd:"" effect:"reads" hidden:"" help:"Speak age's plugin protocol. age runs this through the link age-plugin-kmsd." example:"kmsd age plugin identity-v1"`
}

// Arguments returns the arguments to parse, given the program's name and arguments. Under the name
// age-plugin-kmsd, the program is "kmsd age".
func Arguments(argv []string) []string {
	if len(argv) == 0 {
		return nil
	}
	args := argv[1:]
	if filepath.Base(argv[0]) != "age-plugin-"+ageplugin.Name {
		return args
	}
	if len(args) == 0 {
		return []string{"age", "--help"}
	}
	if phase, found := strings.CutPrefix(args[0], "--age-plugin="); found {
		return append([]string{"age", "plugin", phase}, args[1:]...)
	}
	if args[0] == "--version" {
		return args
	}
	return append([]string{"age"}, args...)
}

// AgeRecipient is "kmsd age recipient".
type AgeRecipient struct {
	Key         string         `required:"" help:"The KMS key: its name, alias, ID or ARN."`
	Context     ContextEntries `placeholder:"KEY=VALUE" help:"Add an entry to the encryption context, which is authenticated but not secret. Repeatable."`
	PostQuantum *bool          `help:"With =false, the recipient combines with X25519, SSH and hardware keys instead of post-quantum ones."`
	cli.Format
}

// Run prints the recipient. It makes no KMS call.
func (c *AgeRecipient) Run(std *cli.Streams) error {
	recipient, err := ageplugin.Recipient(c.Key, c.Context, c.PostQuantum == nil || *c.PostQuantum)
	if err != nil {
		return &cli.ExitError{Code: cli.ExitUsage, Err: err}
	}
	return c.PrintValue(std, "recipient", recipient)
}

// AgeIdentity is "kmsd age identity".
type AgeIdentity struct {
	Restrictions
	cli.Format
}

// Run prints the identity. It makes no KMS call.
func (c *AgeIdentity) Run(std *cli.Streams) error {
	identity, err := ageplugin.Identity(c.policy())
	if err != nil {
		return &cli.ExitError{Code: cli.ExitUsage, Err: err}
	}
	return c.PrintValue(std, "identity", identity)
}

// AgePlugin is "kmsd age plugin".
type AgePlugin struct {
	Phase string `arg:"" enum:"recipient-v1,identity-v1" help:"The protocol's state machine."`
	target.KmsdOrAWS
}

// Run answers age on standard input and output.
func (c *AgePlugin) Run(ctx context.Context, std *cli.Streams, parsed *kong.Context) error {
	std.ReserveInput()
	connect := func() (envelope.KMS, error) {
		if c.Phase == "recipient-v1" {
			return c.ConnectToEncrypt(ctx, std)
		}
		return c.ConnectAsUser(ctx, std)
	}
	explain := func(err error) error { return c.ExplainForPlugin(ctx, std, parsed, err) }
	code, err := cli.Interruptible(ctx, func() (int, error) {
		return ageplugin.Serve(ctx, c.Phase, connect, explain, std.In, std.Raw, std.Err)
	})
	if err == nil && code != 0 {
		return fmt.Errorf("the age plugin failed with code %d", code)
	}
	return err
}
