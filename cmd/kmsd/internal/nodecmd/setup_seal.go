package nodecmd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/server/config"
)

const (
	tpmChoice   = "tpm" // the value of --seal that stands for config.TPMSeal
	sealKeySize = 32
)

func newSealKey() []byte {
	key := make([]byte, sealKeySize)
	_, _ = rand.Read(key) // never returns an error
	return key
}

// checkTPM rejects a new TPM seal on a machine that cannot use one.
func (s *setupRun) checkTPM() error {
	if s.Config.Seal != config.TPMSeal || machine.Exists(config.TPMCredentialFile(s.ConfigPath)) || s.hasTPM {
		return nil
	}
	return errors.New("--seal tpm needs a running systemd 251 or newer and a TPM 2.0, which systemd-creds has-tpm2 reports: pass another --seal")
}

func (s *setupRun) checkNewKeyFiles() error {
	seals, err := s.Config.Seals()
	if err != nil {
		return err
	}
	return s.Config.CheckNewKeyFiles(seals)
}

// prepareSeal creates the seal's key if there is neither a key nor a node, and makes it available to this process.
func (s *setupRun) prepareSeal(ctx context.Context) error {
	s.Config.SetEnvironment(s.env)
	for _, name := range []string{s.Config.Seal, s.Config.SealSpare} {
		if path, ok := strings.CutPrefix(name, config.SealFile+":"); ok && s.clusterID == "" {
			if err := s.user.CreatePrivate(path, newSealKey()); err != nil {
				return fmt.Errorf("creating the seal's key file: %w", err)
			}
		}
	}
	switch {
	case s.Config.Seal != config.TPMSeal:
		return nil
	case s.Reseal:
		return s.reseal(ctx)
	case s.clusterID != "":
		if err := s.unsealWithTPM(ctx); err != nil {
			return fmt.Errorf("the TPM does not unseal this node: %w\nTo use the spare seal, run %s --reseal", err, s.again())
		}
		return nil
	case !machine.Exists(config.TPMCredentialFile(s.ConfigPath)):
		return s.createCredential(ctx)
	}
	return s.loadCredential(ctx)
}

// createCredential encrypts a new key to the TPM. It keeps a former credential under another name.
func (s *setupRun) createCredential(ctx context.Context) error {
	credential, err := s.host.Encrypt(ctx, config.TPMCredential, newSealKey())
	if err != nil {
		return fmt.Errorf("creating the seal with the TPM: %w\n"+
			"Install the libtss2 libraries, for example with the package tpm2-tools, or pass another --seal", err)
	}
	path := config.TPMCredentialFile(s.ConfigPath)
	if machine.Exists(path) {
		if err := durable.Rename(path, path+".old-"+rand.Text()[:8]); err != nil {
			return err
		}
	}
	if err := machine.CreateRootFile(path, credential); err != nil {
		return err
	}
	s.say("Created the seal %s, which only this machine's TPM can decrypt.", path)
	return s.loadCredential(ctx)
}

// loadCredential decrypts the credential, as systemd will for the server.
func (s *setupRun) loadCredential(ctx context.Context) error {
	key, err := s.host.DecryptFile(ctx, config.TPMCredential, config.TPMCredentialFile(s.ConfigPath))
	if err != nil {
		return err
	}
	s.env.Credentials = map[string][]byte{config.TPMCredential: key}
	return nil
}

// unsealWithTPM returns nil if the credential unseals the existing node.
func (s *setupRun) unsealWithTPM(ctx context.Context) error {
	if err := s.loadCredential(ctx); err != nil {
		return err
	}
	seals, _ := s.Config.Seals() // checked by plan
	sealer, err := seals[0].Open(ctx, false)
	if err != nil {
		return err
	}
	return cluster.CheckSeal(ctx, s.Config.Data, sealer)
}

// needsSparePassphrase reports whether the TPM would be the node's only seal.
func (s *setupRun) needsSparePassphrase() bool {
	return s.Config.Seal == config.TPMSeal && s.Config.SealSpare == ""
}

// newSparePassphrase returns 120 random bits, in groups that are easy to type.
func newSparePassphrase() string {
	var groups []string
	for group := range slices.Chunk([]byte(rand.Text()[:24]), 4) {
		groups = append(groups, string(group))
	}
	return strings.Join(groups, "-")
}

func describeSpare(passphrase string) string {
	if passphrase == "" {
		return ""
	}
	return "Save this node's spare passphrase offline. It is shown only once, and replaces any that was shown before.\n" +
		"If the TPM is cleared or replaced, kmsd setup --reseal asks for it.\n\n  spare passphrase    " + passphrase + "\n\n"
}

func passphraseSeal(text string) seal.Sealer {
	return seal.NewPassphrase(func(context.Context) (seal.Passphrase, error) { return seal.Passphrase{Text: []byte(text)}, nil })
}

// openSeals opens the configured seals for sealing, and adds the spare passphrase unless it is empty.
func (s *setupRun) openSeals(ctx context.Context, passphrase string) (*seal.Any, error) {
	sealer, err := s.Config.OpenSeal(ctx, true)
	if err == nil && passphrase != "" {
		sealer.Seals = append(sealer.Seals, passphraseSeal(passphrase))
	}
	return sealer, err
}
