package config

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/crypto/seal/awskms"
	"github.com/kmsd/kmsd/crypto/seal/pkcs11"
	"github.com/kmsd/kmsd/crypto/seal/shamir"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// The kinds of seals.
const (
	SealFile       = "file"
	SealCredential = "credential"
	SealAWSKMS     = awskms.Kind
	SealPKCS11     = pkcs11.Kind
	SealPassphrase = "passphrase"
	sealShamir     = shamir.Kind
)

// TPMCredential names the credential that kmsd setup encrypts to the TPM, and TPMSeal is its seal.
const (
	TPMCredential = "kmsd-seal"
	TPMSeal       = SealCredential + ":" + TPMCredential
)

var sealKinds = []string{SealFile, SealCredential, SealAWSKMS, SealPKCS11, SealPassphrase, sealShamir}

// credentialsDir is the environment variable that names the directory of a service's credentials
// (systemd.exec(5)).
const credentialsDir = "CREDENTIALS_DIRECTORY"

// Seal is a parsed seal setting, KIND:VALUE.
type Seal struct {
	flag        string // "--seal"
	Kind, value string
	data        string // the node's data directory; empty for the target of a seal change
	env         *Environment
	// clusterKey is the key of a kmsd cluster that the seal has last used, if any.
	clusterKey atomic.Pointer[awstypes.ARN]
}

// parseSeal parses a seal setting. The text after an unknown kind may be a secret, so errors never
// include it.
func parseSeal(flag, text string) (*Seal, error) {
	if text == "" {
		return nil, fmt.Errorf("%s is required, for example %s file:/media/kmsd-seal/seal.key", flag, flag)
	}
	kind, rest, named := strings.Cut(text, ":")
	s := &Seal{flag: flag, Kind: kind, value: rest}
	switch {
	case !named:
		return nil, s.error("it must start with a seal type, for example file:/media/kmsd-seal/seal.key")
	case kind == SealFile && rest == "":
		return nil, s.error("file: needs a path")
	case kind == SealCredential && (rest != filepath.Base(rest) || strings.Trim(rest, ".") == ""):
		return nil, s.error("credential: needs the name of a systemd credential")
	case kind == SealPassphrase && !filepath.IsAbs(rest): // the value may be the passphrase itself
		return nil, s.error("passphrase: needs an absolute path to read the passphrase from, such as /dev/tty. Do not put the passphrase itself in the configuration")
	case !slices.Contains(sealKinds, kind):
		return nil, s.error("unknown seal type %q: this version supports file:PATH, credential:NAME, awskms:KEY, pkcs11:URI, shamir:NUMBERofNUMBER and passphrase:PATH", kind)
	}
	var err error
	switch kind {
	case SealFile:
		s.value, err = filepath.Abs(rest)
	case SealAWSKMS:
		if _, _, err = awskms.ParseName(rest); err != nil {
			return nil, s.error("awskms: %w", err)
		}
	case SealPKCS11:
		if _, _, err = pkcs11.ParseURI(rest); err != nil {
			return nil, s.error("pkcs11: %w", err)
		}
	case sealShamir:
		if _, err = parseSharing(rest); err != nil {
			return nil, s.error("shamir: %w", err)
		}
	}
	return s, err
}

// String returns the seal in the format of the setting.
func (s *Seal) String() string { return s.Kind + ":" + s.value }

func (s *Seal) error(format string, args ...any) error {
	return fmt.Errorf(s.flag+": "+format, args...)
}

// validate checks that a key file is not inside the data directory that it protects.
func (s *Seal) validate(data string) error {
	if s.Path() == "" {
		return nil
	}
	_, _, inside, err := resolveContainment(data, s.value)
	if err == nil && inside {
		err = s.error("the key file must be outside the data directory: together they expose every key")
	}
	return err
}

// onDataDisk reports whether the seal is a key file that is, or will be, on the data directory's
// file system.
func (s *Seal) onDataDisk(data string) (bool, error) {
	if s.Path() == "" {
		return false, nil
	}
	dir, file, _, err := resolveContainment(data, s.value)
	if err != nil {
		return false, err
	}
	a, err := device(dir)
	if err != nil {
		return false, err
	}
	b, err := device(file)
	return a == b, err
}

// Open opens the seal without contacting any service. If create is set, it creates a missing key file.
func (s *Seal) Open(ctx context.Context, create bool) (seal.Sealer, error) {
	env := s.env.orProcess()
	switch s.Kind {
	case SealAWSKMS:
		return s.openKMS(ctx, env)
	case SealPKCS11:
		return s.openHSM(env, create)
	case SealPassphrase:
		return s.openPassphrase(create)
	case sealShamir:
		cfg, err := parseSharing(s.value)
		if err != nil {
			return nil, err
		}
		cfg.Create = create
		cfg.Ask = (&ShareReader{In: env.Stdin}).askUntilIntact
		return shamir.New(cfg)
	case SealCredential:
		if key, ok := env.Credentials[s.value]; ok {
			return seal.ReadCredential(bytes.NewReader(key), s.value)
		}
		dir := env.Getenv(credentialsDir)
		if dir == "" {
			return nil, s.error("systemd passed no credentials to this process: $%s is not set. The unit needs LoadCredentialEncrypted=%s:FILE. "+
				"Run other commands with sudo and the unit's --config, or through systemd-run with the same property", credentialsDir, s.value)
		}
		return seal.OpenCredential(filepath.Join(dir, s.value))
	}
	if _, err := os.Lstat(s.value); create && errors.Is(err, fs.ErrNotExist) {
		return seal.CreateFile(s.value)
	}
	return seal.OpenFile(s.value)
}

func (s *Seal) openKMS(ctx context.Context, env *Environment) (seal.Sealer, error) {
	var sealer seal.Sealer
	err := env.AsService(func() (err error) {
		sealer, err = awskms.Open(ctx, s.value, env.LoadAWSConfig, s.noteKey)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &kmsSealer{Around(sealer, env.AsService), s}, nil
}

func (s *Seal) openHSM(env *Environment, create bool) (seal.Sealer, error) {
	program, err := pkcs11HelperPath()
	if err != nil {
		return nil, s.error("%w", err)
	}
	sealer, err := pkcs11.Open(s.value, program, create)
	if err != nil {
		return nil, err
	}
	if env.Service == nil {
		return sealer, nil
	}
	_, pinFile, _ := pkcs11.ParseURI(s.value) // parseSeal has checked it
	return Around(sealer, env.Service.ForPIN(pinFile).Do), nil
}

// Advice tells the operator what the new node needs at each start.
func (list Seals) Advice() string {
	s := list[0]
	if len(list) > 1 {
		return fmt.Sprintf("This node's seals are %s and %s; it starts with either.", s, list[1])
	}
	if s.Kind == SealFile {
		return fmt.Sprintf("The key file of this node's seal is %s; without it the node does not start.", s.value)
	}
	if s.Kind == sealShamir {
		return "Each time that this node starts, it waits for its shares."
	}
	return fmt.Sprintf("This node's seal is %s; without it the node does not start.", s)
}
