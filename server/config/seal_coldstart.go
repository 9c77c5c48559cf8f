package config

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/crypto/seal/pkcs11"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/doctor"
)

// Path returns the file that holds the seal's key or passphrase, or "" for other kinds.
func (s *Seal) Path() string {
	if s.Kind != SealFile && s.Kind != SealPassphrase {
		return ""
	}
	return s.value
}

// Files returns the paths from which the seals may read their secrets. Not all of them need to exist.
func (list Seals) Files() (paths []string) {
	for _, s := range list {
		getenv := s.env.orProcess().Getenv
		switch s.Kind {
		case SealFile, SealPassphrase:
			paths = append(paths, s.value)
		case SealCredential:
			paths = append(paths, getenv(credentialsDir))
		case SealPKCS11:
			_, pinFile, _ := pkcs11.ParseURI(s.value) // parseSeal has checked it
			paths = append(paths, pinFile)
		case SealAWSKMS:
			paths = append(paths,
				cmp.Or(getenv("AWS_CONFIG_FILE"), getenv("HOME")+"/.aws/config"),
				cmp.Or(getenv("AWS_SHARED_CREDENTIALS_FILE"), getenv("HOME")+"/.aws/credentials"))
		}
	}
	return paths
}

// inMemory reports whether path is, or will be, on a file system that a reboot empties.
func inMemory(path string) bool {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) && path != filepath.Dir(path) {
		return inMemory(filepath.Dir(path))
	}
	return doctor.InMemory(path)
}

// outlivedByData reports whether a reboot would erase a file but not the data, unless the settings allow that.
func (c *Config) outlivedByData(path string) bool {
	return !c.SealInMemory && inMemory(path) && !inMemory(c.Data)
}

// CheckNewKeyFiles rejects a key file that would be created in RAM, for data that outlives it. An existing
// file is accepted, because whatever has put it there may do so after a reboot.
func (c *Config) CheckNewKeyFiles(seals Seals) error {
	for _, s := range seals {
		if s.Kind != SealFile {
			continue
		}
		if _, err := os.Lstat(s.value); errors.Is(err, fs.ErrNotExist) && c.outlivedByData(s.value) {
			return s.error("the key file %s would be in RAM, so the node could not start after a reboot. "+
				"Use a path on a disk, or set --seal-in-memory if you will provide the file at each boot", s.value)
		}
	}
	return nil
}

// providedPaths are where systemd, container runtimes and the parent process put secrets at each start.
var providedPaths = []string{"/run/credentials/", "/run/secrets/", "/var/run/secrets/", "/dev/fd/", "/dev/stdin", "/proc/self/fd/"}

// LostAtReboot reports whether the seal is a file in RAM that nothing is known to provide again.
func (c *Config) LostAtReboot(s *Seal) bool {
	env := c.env.orProcess()
	below := func(dir string) bool { return dir != "" && strings.HasPrefix(s.value, dir) }
	inPod := env.Getenv("KUBERNETES_SERVICE_HOST") != ""
	provided := inPod || below(env.Getenv(credentialsDir)) || slices.ContainsFunc(providedPaths, below)
	return !provided && isRegularFile(s.Path()) && c.outlivedByData(s.value)
}

// noteKey records the key that a KMS has used for the seal, if its ciphertext is that of a kmsd cluster.
// The setting would not do, because an alias or an endpoint can stand for any cluster.
func (s *Seal) noteKey(keyARN string, wrapped []byte) {
	arn, ok := awstypes.ParseARN(keyARN)
	if _, err := kmscrypto.ParseBlob(wrapped); ok && err == nil {
		s.clusterKey.Store(&arn)
	}
}

// A kmsSealer is an open KMS seal, with the setting that notes its key.
type kmsSealer struct {
	seal.Sealer
	setting *Seal
}

// ClusterKeysOf returns the ARNs of the keys that open seals have last used, or nil unless all are in kmsd clusters.
func ClusterKeysOf(sealer seal.Sealer) (arns []string) {
	all, ok := sealer.(*seal.Any)
	if !ok {
		return nil
	}
	for _, one := range all.Seals {
		s, ok := one.(*kmsSealer)
		if !ok || s.setting.clusterKey.Load() == nil {
			return nil
		}
		arns = append(arns, s.setting.clusterKey.Load().String())
	}
	return arns
}

// NeedsKeyOf reports whether the seal, when it was last used, needed a key of this state.
func (s *Seal) NeedsKeyOf(state *fsm.View) bool {
	arn := s.clusterKey.Load()
	if arn == nil {
		return false
	}
	_, found := state.Key(arn.Region, strings.TrimPrefix(arn.Resource, "key/"))
	return found
}

// TPMCredentialFile returns where kmsd setup stores the encrypted credential of TPMSeal.
func TPMCredentialFile(configFile string) string {
	return filepath.Join(filepath.Dir(cmp.Or(configFile, "/etc/kmsd/kmsd.yaml")), "seal.cred")
}
