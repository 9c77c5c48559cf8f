package nodecmd

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/pod"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

type kubernetesIdentity struct {
	File string `arg:"" help:"The file to create. Store it offline: anyone who has it and a backup can read every key."`
	cli.Format
}

// Run writes a new identity in the format of age-keygen.
func (c *kubernetesIdentity) Run(std *cli.Streams) error {
	identity, err := backupfile.NewIdentity()
	if err != nil {
		return fmt.Errorf("generating the recovery key pair: %w", err)
	}
	err = durable.CreateFile(c.File, fmt.Appendf(nil, "# public key: %s\n%s\n", identity.Recipient(), identity))
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists and is not overwritten: use the public key in it, or name another file", c.File)
	}
	if err != nil {
		return err
	}
	return c.PrintValue(std, "recoveryRecipient", identity.Recipient().String())
}

type kubernetesCredential struct {
	RecoveryIdentity string `required:"" placeholder:"FILE" help:"The file that kmsd kubernetes identity created."`
	cli.Format
}

// Run prints the credential.
func (c *kubernetesCredential) Run(std *cli.Streams) error {
	flags := backupfile.RecoveryFlags{RecoveryIdentity: []string{c.RecoveryIdentity}}
	keys, err := flags.Keys()
	if err != nil {
		return err
	}
	text, err := pod.DecryptCredential(std.In, keys.Identities)
	if err != nil {
		return fmt.Errorf("decrypting the key root-credential of the cluster's ConfigMap, from standard input: %w", err)
	}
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
