package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/wire/admin"
)

// Backup groups the commands on backups.
type Backup struct {
	Create     backupCreateCmd     `cmd:"" effect:"changes" default:"withargs" help:"Write the cluster's complete state to a file, encrypted to the recovery identity. The cluster keeps serving requests." example:"kmsd backup create -o kmsd-2026-12-24.backup"`
	Recipients backupRecipientsCmd `cmd:"" effect:"destroys" help:"Replace the list of age public keys that future backups are encrypted to. Include the public key of the recovery identity if it should still open them. Removing one needs --rotate-root or --keep-root." example:"kmsd backup recipients YOUR-PUBLIC-KEY --rotate-root"`
	Compare    backupCompareCmd    `cmd:"" effect:"reads" help:"List the keys, values and revocations that a backup or a stopped node has and the running cluster lacks. This changes nothing. The exit code is 0 only if the source can be discarded." example:"kmsd backup compare kmsd-2026-12-24.backup --recovery-identity recovery.txt"`
	Verify     backupVerifyCmd     `cmd:"" help:"Verify that a backup is complete and that every key, secret and parameter in it can be decrypted. This changes nothing and does not need a cluster." example:"kmsd backup verify kmsd-2026-12-24.backup --recovery-identity recovery.txt"`
}

// backupCreateCmd is "kmsd backup".
type backupCreateCmd struct {
	target.Admin
	Output string `short:"o" required:"" placeholder:"FILE" help:"The file to write, which must not exist, or - for standard output. Only a file counts as a backup in kmsd status."`
}

// Validate keeps JSON out of a backup on standard output.
func (c *backupCreateCmd) Validate() error {
	if c.Output == "-" && c.JSON {
		return errors.New("--json cannot be combined with -o -, which writes only the backup to standard output")
	}
	return nil
}

func (*backupCreateCmd) Reach() target.Reach {
	return target.Cluster | target.Changes | target.Unsigned
}

const unconfirmedWarning = "WARNING: %s is saved, but kmsd status may not count it. Run kmsd backup create again. The confirmation failed: %v"

// Run fetches a backup. The file gets its name only when it is complete, and is confirmed after that.
func (c *backupCreateCmd) Run(ctx context.Context, std *cli.Streams) error {
	if c.Output == "-" {
		return c.stream(ctx, std)
	}
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	if _, err := os.Lstat(c.Output); err == nil {
		return &cli.ExitError{Code: cli.ExitUsage, Err: fmt.Errorf("%s already exists: choose another file name", c.Output)}
	}
	f, err := durable.Create(c.Output)
	if err != nil {
		return err
	}
	defer f.Abort()
	if err := client.Backup(ctx, &admin.GetBackupRequest{Confirm: new(true)}, f); err != nil {
		return err
	}
	header, err := readHeader(f.Name())
	if err == nil {
		err = f.CommitNew()
	}
	if err != nil {
		return fmt.Errorf("writing %s: %w", c.Output, err)
	}
	if header.Receipt != "" {
		if _, err := client.Do(ctx, admin.ConfirmBackup, &admin.ConfirmBackupRequest{Receipt: header.Receipt}); err != nil {
			fmt.Fprintln(std.Err, safetext.Line(fmt.Sprintf(unconfirmedWarning, c.Output, err)))
		}
	}
	if c.JSON {
		return std.JSON(header)
	}
	_, err = fmt.Fprintf(std.Out, "%s contains %s in %s, as of %s.\n", c.Output,
		describeContents(header), plural.Counted(header.Accounts, "account"), header.Created.Format(time.RFC3339))
	return err
}

// stream writes a backup to standard output, without a temporary file. The cluster does not count it, because
// nothing tells whether it arrives.
func (c *backupCreateCmd) stream(ctx context.Context, std *cli.Streams) error {
	if std.OnTerminal() {
		return &cli.ExitError{Code: cli.ExitUsage, Err: errors.New("a backup is binary, so it is not written to a terminal: " +
			"redirect it, and leave out -t if you use kubectl exec or ssh")}
	}
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	r, w := io.Pipe()
	checked := make(chan error, 1)
	go func() { checked <- backup.CheckSum(r) }()
	out := &recordingWriter{w: std.Raw}
	err = client.Export(ctx, io.MultiWriter(out, w))
	w.Close()
	damage := <-checked
	switch {
	case out.err != nil: // the client would blame the node
		return fmt.Errorf("writing the backup to standard output: %w", out.err)
	case err != nil:
		return err
	case damage != nil:
		return fmt.Errorf("discard the output: %w", damage)
	}
	fmt.Fprintln(std.Err, "Wrote the backup to standard output. kmsd status does not count it. Check your copy with kmsd backup verify.")
	return nil
}

// A recordingWriter keeps the error of its last write.
type recordingWriter struct {
	w   io.Writer
	err error
}

func (r *recordingWriter) Write(p []byte) (n int, err error) {
	n, r.err = r.w.Write(p)
	return n, r.err
}

func describeContents(h *backup.Header) string {
	keys := plural.Counted(h.Keys, "key")
	if h.KMIPObjects > 0 {
		keys += ", " + plural.Counted(h.KMIPObjects, "KMIP object")
	}
	if h.Secrets+h.Parameters == 0 {
		return keys
	}
	return keys + ", " + plural.Counted(h.Secrets, "secret") + " and " + plural.Counted(h.Parameters, "parameter")
}

func readHeader(path string) (*backup.Header, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := backup.Read(f)
	if err != nil {
		return nil, err
	}
	return &b.Header, nil
}

// backupVerifyCmd is "kmsd backup verify".
type backupVerifyCmd struct {
	backupfile.RecoveryFlags
	File string `arg:"" help:"The backup file."`
	List bool   `help:"Also list the backup's accounts, keys, secrets, parameters and KMIP objects."`
	JSON bool   `help:"Print JSON."`
}

// Validate requires the recovery identity, without which the backup cannot be verified.
func (c *backupVerifyCmd) Validate() error {
	if len(c.RecoveryIdentity) == 0 {
		return errors.New("--recovery-identity is required to verify that the backup can be decrypted")
	}
	return nil
}

// Run decrypts every secret in the backup and prints a summary.
func (c *backupVerifyCmd) Run(_ context.Context, std *cli.Streams) error {
	keys, err := c.Keys()
	if err != nil {
		return err
	}
	b, err := keys.Open(c.File)
	if err != nil {
		return err
	}
	found, err := b.Check()
	if err == nil {
		found.Values, err = b.CheckValues()
	}
	if err != nil {
		return fmt.Errorf("%s: %w", c.File, err)
	}
	for _, set := range keys.Sets {
		if slices.Contains(found.Recipients, set.Recipient) {
			found.Shares = append(found.Shares, set.Numbers)
		} else {
			fmt.Fprintf(std.Err, "Warning: the shares of %s do NOT open this backup. Another identity that you gave does.\n", backup.Abbreviate("", set.Recipient))
		}
	}
	if c.List {
		found.List = backupfile.List(b.Machine.Snapshot())
	}
	if c.JSON {
		return std.JSON(found)
	}
	rows := [][]string{
		{"Cluster", found.ClusterID}, {"Created", found.Created.Format(time.RFC3339)}, {"Release", found.Release},
		{"Accounts", fmt.Sprint(found.Accounts)}, {"Keys", fmt.Sprint(found.Keys)},
	}
	for _, state := range []awstypes.KeyState{awstypes.Enabled, awstypes.Disabled, awstypes.PendingDeletion, awstypes.PendingImport} {
		if n := found.KeysByState[state]; n > 0 {
			rows = append(rows, []string{"  " + string(state), fmt.Sprint(n)})
		}
	}
	materials, accessKeys := plural.Counted(found.Materials, "key material"), plural.Counted(found.AccessKeys, "access key")
	rows = append(rows, []string{"Decrypted", fmt.Sprintf("all secrets (%s, %s)", materials, accessKeys)})
	rows = append(rows, valueRows(found)...)
	for _, shares := range found.Shares {
		rows = append(rows, []string{"Shares checked", shares})
	}
	if err := std.Table(rows...); err != nil || found.List == nil {
		return err
	}
	return found.List.Print(std)
}

// valueRows describes a backup's secrets, parameters and KMIP objects, if it has any.
func valueRows(found *backupfile.Contents) [][]string {
	if found.Secrets+found.Parameters+found.KMIPObjects == 0 {
		return nil
	}
	rows := [][]string{{"Secrets", fmt.Sprint(found.Secrets)}, {"Parameters", fmt.Sprint(found.Parameters)}}
	if found.KMIPObjects > 0 {
		rows = append(rows, []string{"KMIP objects", fmt.Sprint(found.KMIPObjects)})
	}
	rows = append(rows, []string{"Readable", plural.Counted(found.Values.Readable, "value")})
	if n := found.Values.Unchecked; n > 0 {
		why := " whose key material was deleted or is in a custom key store (--json names them)"
		rows = append(rows, []string{"Not checked", plural.Counted(n, "value") + why})
	}
	return rows
}
