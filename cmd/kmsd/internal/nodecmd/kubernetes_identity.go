package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/pod"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

type kubernetesIdentity struct {
	File string `arg:"" optional:"" help:"The file to create, unless you pass --holder. Store it offline: anyone who has it and a backup can read every key."`
	backupfile.SplitFlags
	cli.Format
}

// Validate requires either a file or holders.
func (c *kubernetesIdentity) Validate() error {
	if err := c.ValidateSplit(); err != nil {
		return err
	}
	if c.Splits() && c.File != "" {
		return errors.New("with --holder, omit the file: the whole identity is never written")
	}
	if !c.Splits() && c.File == "" {
		return errors.New("name the file to create, or pass --holder")
	}
	return nil
}

// Run writes a new identity in the format of age-keygen, or its shares.
func (c *kubernetesIdentity) Run(std *cli.Streams) error {
	recovery, err := c.NewRecovery(std.Getenv)
	if err != nil {
		return err
	}
	if c.Splits() {
		fmt.Fprint(std.Err, c.Describe(recovery))
		return c.Report(std, recovery, "%s", recovery.RecoveryRecipient)
	}
	err = durable.CreateFile(c.File, fmt.Appendf(nil, "# public key: %s\n%s\n", recovery.RecoveryRecipient, recovery.RecoveryIdentity))
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists and is not overwritten: use the public key in it, or name another file", c.File)
	}
	if err != nil {
		return err
	}
	return c.PrintValue(std, "recoveryRecipient", recovery.RecoveryRecipient)
}

type kubernetesCredential struct {
	RecoveryIdentity []string `required:"" sep:"none" placeholder:"FILE" help:"The file that kmsd kubernetes identity created, or one with decrypted shares. Repeat the flag for several files."`
	cli.Format
}

// Run prints the credential.
func (c *kubernetesCredential) Run(ctx context.Context, std *cli.Streams) error {
	flags := backupfile.RecoveryFlags{RecoveryIdentity: c.RecoveryIdentity}
	keys, err := flags.Keys()
	if err != nil {
		return err
	}
	text, err := cli.Interruptible(ctx, func() ([]byte, error) { return pod.DecryptCredential(std.In, keys.Identities) })
	if err != nil {
		return fmt.Errorf("decrypting the key root-credential of the cluster's ConfigMap, from standard input: %w", err)
	}
	std.ProtectOutput()
	if c.JSON {
		return printCredentialJSON(std, string(text))
	}
	_, err = std.Out.Write(text)
	return err
}

func printCredentialJSON(std *cli.Streams, text string) error {
	var account, id, secret string
	if _, err := fmt.Sscanf(text, pod.CredentialFormat, &account, &id, &secret); err != nil {
		return errors.New("the input is not a root credential")
	}
	return std.JSON(CredentialResult{account, id, secret})
}

// CredentialResult is what "kmsd kubernetes credential --json" prints.
type CredentialResult struct {
	AccountID       string `json:"accountId"`
	AccessKeyID     string `json:"accessKeyId"`
	SecretAccessKey string `json:"secretAccessKey"`
}
