package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/failpoint"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/wire/admin"
)

// RotateRecovery is "kmsd rotate-recovery".
type RotateRecovery struct {
	target.Custody
	RootChoice
	backupfile.SplitFlags
}

// Validate checks the flags that split the identity.
func (c *RotateRecovery) Validate() error { return c.ValidateSplit() }

// Reach implements target.Command.
func (*RotateRecovery) Reach() target.Reach { return target.Cluster | target.Changes }

// recoveryPrinted is hit after the new identity is printed and before it takes effect.
var recoveryPrinted = failpoint.New("recovery identity printed")

// Run prints the new identity, or writes its shares, before the cluster uses it: in the other order,
// a crash or a failed write would leave backups encrypted to an identity that nobody has.
func (c *RotateRecovery) Run(ctx context.Context, std *cli.Streams) error {
	if err := c.checkDestination(std); err != nil {
		return err
	}
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	if err := c.confirm(ctx, std); err != nil {
		return err
	}
	if err := c.checkPermission(ctx, client); err != nil {
		return err
	}
	if err := c.CheckRotation(ctx, client, c.HasEndpoint()); err != nil {
		return err
	}
	if err := c.checkReplacesOne(ctx, std, client); err != nil {
		return err
	}
	out, err := c.generate(ctx, std, client)
	if err != nil {
		return err
	}
	if err := c.announce(std, out); err != nil {
		return cli.NotShown(err, "the recovery identity", c.discardAdvice()+". Then repeat the command")
	}
	recoveryPrinted.Hit("")
	if _, err := client.Do(ctx, admin.SetRecoveryRecipient, &admin.SetRecoveryRecipientRequest{Recipient: out.RecoveryRecipient}); err != nil {
		return fmt.Errorf("%w\n%s", err, c.adviseAfter(err))
	}
	defer c.reportOtherRecipients(ctx, std, client, out.RecoveryRecipient)
	if err := c.FinishRotation(ctx, std, client, &c.Admin); err != nil {
		return fmt.Errorf("%w\nNew backups are encrypted to the new identity, so keep it or its shares", err)
	}
	return c.reportResult(std)
}

// confirm asks about the root key, unless a flag has decided. Then scripts need no confirmation.
func (c *RotateRecovery) confirm(ctx context.Context, std *cli.Streams) error {
	const change = "Future backups will be encrypted to a new recovery identity, instead of the current one."
	if !c.Splits() { // the cluster does not know whether its identity is split
		fmt.Fprintln(std.Err, "Warning: the new identity will be shown whole, which ends any split into shares. To split it, pass --holder.")
	}
	if !c.HasChosen() {
		return c.Choose(ctx, std, change)
	}
	return c.AskOnTerminal(std, c.WithEffect(change))
}

// checkReplacesOne refuses to report a stolen identity as locked out if the change would only add a recipient.
// That is so after kmsd backup recipients has put the operator's own keys in the recovery identity's place.
func (c *RotateRecovery) checkReplacesOne(ctx context.Context, std *cli.Streams, client *adminclient.Client) error {
	if !c.RotateRoot {
		return nil
	}
	s, err := client.Do(ctx, admin.GetStatus, nil)
	if err != nil || s.RecoveryRecipient == "" || slices.Contains(s.BackupRecipients, s.RecoveryRecipient) {
		return err
	}
	return &cli.ExitError{Code: cli.ExitRefused, Err: fmt.Errorf(
		"nothing was done, because this command would remove none of the recipients, which were all set with kmsd backup recipients.\n"+
			"Create an identity with kmsd kubernetes identity FILE, or with its --holder flags for shares. Then pass its public key:\n%s",
		c.recipientsCommand(std, s.Name, "PUBLIC-KEY"))}
}

// recipientsCommand returns the command that removes all recipients but one. Without --rotate-root, it asks.
func (c *RotateRecovery) recipientsCommand(std *cli.Streams, nodeName, recipient string) string {
	args := "backup recipients " + recipient
	if c.RotateRoot {
		args += " --rotate-root"
	}
	if c.HasEndpoint() {
		return "kmsd " + args + c.Flags(std)
	}
	return hostOf(std, &c.Admin, nodeName).AsCustodian(args)
}

func (c *RotateRecovery) reportResult(std *cli.Streams) error {
	if c.JSON {
		return nil
	}
	lines := append([]string{"New backups are encrypted to this identity. Keep the old one for as long as you keep its backups."}, c.Outcome()...)
	_, err := io.WriteString(std.Out, strings.Join(lines, "\n")+"\n")
	if c.Splits() {
		return cli.NotShown(err, "the result", "New backups are encrypted to the new shares, so keep them")
	}
	// A reader that has gone away may have dropped the identity too.
	return cli.NotShown(err, "the result", "New backups are encrypted to the new identity. Unless you have saved it, repeat the command now")
}

// checkDestination checks that somebody will have the new identity: the holders, or the reader of the output.
func (c *RotateRecovery) checkDestination(std *cli.Streams) error {
	if c.Splits() {
		return c.ReadHolders()
	}
	return std.RefuseDiscardedOutput()
}

// generate keeps the type of the cluster's recipients, unless the flag chooses one.
func (c *RotateRecovery) generate(ctx context.Context, std *cli.Streams, client *adminclient.Client) (*backupfile.Recovery, error) {
	if c.PostQuantum == nil {
		s, err := client.Do(ctx, admin.GetStatus, nil)
		if err != nil {
			return nil, fmt.Errorf("%w\nNothing was changed, because the type of the cluster's recipients is unknown. "+
				"To choose one, pass --post-quantum or --post-quantum=false", err)
		}
		c.PostQuantum = new(len(s.BackupRecipients) == 0 || slices.ContainsFunc(s.BackupRecipients, backupfile.IsHybrid))
	}
	return c.NewRecovery(std.Getenv)
}

func (c *RotateRecovery) announce(std *cli.Streams, out *backupfile.Recovery) error {
	if !c.Splits() {
		std.ProtectOutput()
	}
	if c.JSON {
		return std.JSON(out)
	}
	_, err := io.WriteString(std.Out, c.Describe(out))
	return err
}

// adviseAfter says what to keep when the cluster has not confirmed the new identity.
func (c *RotateRecovery) adviseAfter(err error) string {
	failure, ok := errors.AsType[*adminclient.Error](err)
	switch {
	case ok && failure.Code == awstypes.CodeValidation:
		return c.discardAdvice() + "\nIf the cluster has other recipients, the identity needs their type. To replace them all, use kmsd backup recipients"
	case ok && failure.Outcome == adminclient.Refused:
		return c.discardAdvice()
	case c.Splits():
		return "Keep the old recovery identity as well as these shares, and try again with another --shares-dir"
	}
	return "Keep the old recovery identity as well as this one, and try again"
}

// discardAdvice is for a new identity that has not taken effect.
func (c *RotateRecovery) discardAdvice() string {
	if c.Splits() {
		return "Delete the new shares: backups are still encrypted to the old identity"
	}
	return "Discard the identity that was printed: backups are still encrypted to the old one"
}

// reportOtherRecipients names the recipients that the rotation has kept. The caller need not be allowed to read them.
func (c *RotateRecovery) reportOtherRecipients(ctx context.Context, std *cli.Streams, client *adminclient.Client, recovery string) {
	s, err := client.Do(ctx, admin.GetStatus, nil)
	if err != nil || !slices.Contains(s.BackupRecipients, recovery) { // or the node has not applied the change yet
		_ = safetext.Fprintf(std.Err, "Any other backup recipients stay. To list them, run: kmsd status%s\n", c.Flags(std))
		return
	}
	others := slices.DeleteFunc(s.BackupRecipients, func(r string) bool { return r == recovery })
	if len(others) == 0 {
		return
	}
	_ = safetext.Fprintf(std.Err, "Warning: these other recipients stay, and still open new backups: %s\nOne may be an earlier recovery identity. To remove them all, run: %s\n",
		backup.Abbreviate(", ", others...), c.recipientsCommand(std, s.Name, recovery))
}

// ProbeRecipient is not a public key. The audit log shows it as the parameter of a refused call.
const ProbeRecipient = "permission-check"

// checkPermission returns the error with which the cluster would refuse the change, so that no useless
// identity is printed. The admin API has no dry run, but the leader validates a recipient only after it
// has authenticated and authorized the caller. So it sends one that can never be accepted.
func (c *RotateRecovery) checkPermission(ctx context.Context, client *adminclient.Client) error {
	_, err := client.Do(ctx, admin.SetRecoveryRecipient, &admin.SetRecoveryRecipientRequest{Recipient: ProbeRecipient})
	if e, ok := errors.AsType[*adminclient.Error](err); ok {
		if e.Code == awstypes.CodeValidation {
			return nil
		}
		if e.Outcome == adminclient.Unknown {
			e.Outcome = adminclient.Failed // this call cannot have changed anything
		}
	}
	return err
}
