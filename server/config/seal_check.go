package config

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto/seal/pkcs11"
)

// CheckSeals tests the seals on the node's root key, and logs in to the tokens of custom key stores.
// It writes to notes what it cannot test. If the data directory has no node, it tests nothing: there
// is no root key, and nowhere to record a rejected PIN, so each check would use up a login attempt.
func (c *Config) CheckSeals(ctx context.Context, stores HSMs, notes io.Writer) error {
	exists, err := cluster.HasSealedRoot(c.Data)
	if errors.Is(err, fs.ErrPermission) {
		fmt.Fprintf(notes, "kmsd: the seal was not tried: this user cannot read %s\n", c.Data)
	}
	if err != nil || !exists {
		return nil
	}
	seals, err := c.Seals()
	if err != nil {
		return err
	}
	c.recordRejectedPINs()
	var errs []error
	for i, s := range seals {
		if why := s.whyNotChecked(i > 0); why != "" {
			fmt.Fprintf(notes, "kmsd: %s was not tried: %s\n", s.flag, why)
			continue
		}
		if err := s.Check(ctx); err != nil {
			errs = append(errs, fmt.Errorf("%s does not open this node: %w", s.flag, err))
		}
	}
	storesErr := c.env.AsService(func() error { return stores.check(ctx) })
	return errors.Join(append(errs, storesErr)...)
}

// Interactive reports whether the seal waits for input each time that it is used.
func (s *Seal) Interactive() bool {
	return s.Kind == sealShamir || s.Kind == SealPassphrase && !isRegularFile(s.value)
}

// whyNotChecked returns why kmsd config check cannot test the seal, or "" if it can.
func (s *Seal) whyNotChecked(spare bool) string {
	switch {
	case s.Interactive():
		return "it would wait for input"
	case s.Kind == SealCredential && !s.Decrypted() && s.env.orProcess().Getenv(credentialsDir) == "":
		return "systemd provides its credential only to the service, and only root can decrypt the file that the unit names"
	case s.Kind == SealFile && spare && !isRegularFile(s.value): // a spare key file is normally kept offline
		return "its key file is missing"
	}
	return ""
}

// Check returns nil if the seal decrypts the node's root key.
func (s *Seal) Check(ctx context.Context) error {
	sealer, err := s.Open(ctx, false)
	if err != nil {
		return err
	}
	return cluster.CheckSeal(ctx, s.data, sealer)
}

// Decrypted reports whether the seal is a credential that this process has decrypted itself.
func (s *Seal) Decrypted() bool {
	return s.Kind == SealCredential && s.env.orProcess().Credentials[s.value] != nil
}

// check logs in to each token.
func (all *HSMs) check(ctx context.Context) error {
	var errs []error
	for _, id := range slices.Sorted(maps.Keys(all.ByCluster)) {
		token := all.ByCluster[id].Token
		_, err := token.Do(ctx, pkcs11.Task{Op: pkcs11.Check})
		// A slow login continues after its caller has timed out. Wait for it, so that its outcome
		// is recorded.
		for retries := 0; errors.Is(err, pkcs11.ErrLate) && retries < slowLoginRetries; retries++ {
			_, err = token.Do(ctx, pkcs11.Task{Op: pkcs11.Check})
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("--hsm-clusters: %s: %w", id, err))
		}
	}
	return errors.Join(errs...)
}

// slowLoginRetries is how many 3-second calls it takes to outlast the 30-second login timeout.
const slowLoginRetries = 10
