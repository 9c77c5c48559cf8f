package config

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/crypto/seal/pkcs11"
)

// Seals are a node's seals: one, or two of which either can unseal the node.
type Seals []*Seal

// Seals returns the seals that the settings name.
func (c *Config) Seals() (Seals, error) {
	first, err := parseSeal("--seal", c.Seal)
	if err != nil {
		return nil, err
	}
	first.data, first.env = c.Data, c.env
	if c.SealSpare == "" {
		return Seals{first}, nil
	}
	spare, err := parseSeal("--seal-spare", c.SealSpare)
	if err != nil {
		return nil, err
	}
	spare.data, spare.env = c.Data, c.env
	return Seals{first, spare}, nil
}

// validateSeal validates the seal settings without opening any seal.
func (c *Config) validateSeal() error {
	seals, err := c.Seals()
	if err != nil {
		return err
	}
	return seals.Validate(c.Data)
}

// Validate checks that the seals differ, and that no key file is inside the data directory.
func (list Seals) Validate(data string) error {
	for i, s := range list {
		if err := s.validate(data); err != nil {
			return err
		}
		if i > 0 && s.String() == list[0].String() {
			return s.error("%s is already the first seal", s)
		}
		if i > 0 && s.Kind == sealShamir && list[0].Kind == sealShamir {
			return s.error("a node can have only one shamir seal")
		}
	}
	return nil
}

// SealOnDataDiskWarning is the node's warning if SealOnDataDisk reports true.
const SealOnDataDiskWarning = "the seal's key file is on the data directory's file system: anyone who gets that disk can decrypt every key"

// SealOnDataDisk reports whether a seal's key file is, or will be, on the data directory's file
// system.
func (c *Config) SealOnDataDisk() (bool, error) {
	seals, err := c.Seals()
	if err != nil {
		return false, err
	}
	on, err := seals.onDataDisk(c.Data)
	return on != nil, err
}

// onDataDisk returns the first seal whose key is on the data directory's file system.
func (list Seals) onDataDisk(data string) (*Seal, error) {
	for _, s := range list {
		if on, err := s.onDataDisk(data); on || err != nil {
			return s, err
		}
	}
	return nil, nil
}

// CheckOwnSealDisk applies CheckSealDisk to the configured seals.
func (c *Config) CheckOwnSealDisk() error {
	seals, err := c.Seals()
	if err != nil {
		return err
	}
	return c.checkSealDisk(seals)
}

// checkSealDisk rejects a key file on the data directory's file system, unless SealOnSameDisk allows
// it.
func (c *Config) checkSealDisk(seals Seals) error {
	on, err := seals.onDataDisk(c.Data)
	if err == nil && on != nil && !c.SealOnSameDisk {
		err = on.error("the key file is on the data directory's file system, so anyone who gets that disk can decrypt every key. Use a path on another device, or pass --seal-on-same-disk")
	}
	return err
}

// OpenSeal opens the node's seals. If create is set, it creates missing key files.
func (c *Config) OpenSeal(ctx context.Context, create bool) (*seal.Any, error) {
	seals, err := c.Seals()
	if err == nil {
		err = c.checkSealDisk(seals)
	}
	if err == nil && create {
		err = c.CheckNewKeyFiles(seals)
	}
	if err != nil {
		return nil, err
	}
	c.recordRejectedPINs()
	return seals.Open(ctx, create)
}

// recordRejectedPINs makes this process share the PINs that tokens have rejected with the node's
// other processes, past and future. It covers seals and custom key stores.
func (c *Config) recordRejectedPINs() { pkcs11.RecordRejectionsIn(cluster.SealDir(c.Data)) }

// Open opens all seals. Unless create is set, it succeeds if at least one can be used.
func (list Seals) Open(ctx context.Context, create bool) (*seal.Any, error) {
	out := new(seal.Any)
	var errs []error
	for _, s := range list {
		sealer, err := s.Open(ctx, create)
		if err != nil {
			sealer, errs = &seal.Absent{Named: s.Kind, Why: err}, append(errs, err)
		}
		out.Seals = append(out.Seals, sealer)
	}
	if len(errs) == len(list) || create && errs != nil {
		return nil, errors.Join(errs...)
	}
	return out, nil
}

// resolveContainment resolves the symbolic links in the existing parts of dir and path, and reports whether
// path is inside dir.
func resolveContainment(dir, path string) (realDir, realPath string, inside bool, err error) {
	if dir, err = filepath.Abs(dir); err != nil {
		return "", "", false, err
	}
	if realDir, err = realPathOf(dir); err != nil {
		return "", "", false, err
	}
	if realPath, err = realPathOf(path); err != nil {
		return "", "", false, err
	}
	rel, err := filepath.Rel(realDir, realPath)
	return realDir, realPath, err == nil && rel != ".." && !strings.HasPrefix(rel, ".."+string(filepath.Separator)), err
}

// realPathOf follows the symbolic links of the part of path that exists.
func realPathOf(path string) (string, error) {
	real, err := filepath.EvalSymlinks(path)
	if !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
		return real, err
	}
	parent, err := realPathOf(filepath.Dir(path))
	return filepath.Join(parent, filepath.Base(path)), err
}

// device returns the device ID of path, or of its nearest ancestor that exists.
func device(path string) (uint64, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) && path != filepath.Dir(path) {
		return device(filepath.Dir(path))
	}
	if err != nil {
		return 0, err
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, fmt.Errorf("%s: cannot determine its file system", path)
	}
	return uint64(stat.Dev), nil
}

// CheckEmptyDir returns an error unless dir is empty or does not exist.
func CheckEmptyDir(dir string) error {
	entries, err := os.ReadDir(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case len(entries) > 0:
		return fmt.Errorf("%s is not empty: a data directory can be initialized only once. "+
			"If a node has ever run here, keep the directory and run kmsd doctor. "+
			"If kmsd init was interrupted before that, delete the directory and run kmsd init again", dir)
	}
	return nil
}

// ParseSeals parses the new seals that kmsd seal change names.
func (c *Config) ParseSeals(names []string) (Seals, error) {
	if len(names) > 2 {
		return nil, errors.New("--to: a node can have at most two seals")
	}
	var out Seals
	for _, text := range names {
		s, err := parseSeal("--to", text)
		if err != nil {
			return nil, err
		}
		s.env = c.env
		out = append(out, s)
	}
	return out, nil
}
