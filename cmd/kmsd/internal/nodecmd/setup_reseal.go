package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/server/config"
)

// reseal seals the root key under the TPM and a spare seal again, using whichever of them still works.
// That one keeps working at every point, so an interrupted run can be repeated.
func (s *setupRun) reseal(ctx context.Context) error {
	s.std.ProtectOutput() // as in createNode
	why := s.unsealWithTPM(ctx)
	if why == nil {
		return s.replaceSpare(ctx)
	}
	s.say("The TPM does not unseal this node: %s", why.Error())
	if s.restores() {
		return s.resealFromBackup(ctx)
	}
	passphrase, err := s.readSparePassphrase(ctx)
	if err != nil {
		return err
	}
	var from seal.Sealer
	err = s.user.Do(func() (err error) {
		if from, err = s.openSpare(ctx, passphrase); err != nil {
			return err
		}
		return cluster.CheckSeal(ctx, s.Config.Data, from)
	})
	if err != nil {
		return fmt.Errorf("the spare seal does not unseal this node: %w\nIf it is lost too, add --from-backup and --recovery-identity", err)
	}
	if s.env.Credentials == nil {
		if err := s.createCredential(ctx); err != nil {
			return err
		}
	}
	if err := s.changeSeal(ctx, from, passphrase); err != nil {
		return err
	}
	s.say("If the node is running, restart it now. Until then, it uses the previous credential.")
	return nil
}

// resealFromBackup gives a stopped node whose TPM and spare seal are both lost a new one of each.
func (s *setupRun) resealFromBackup(ctx context.Context) error {
	roots, err := readRootKeys(ctx, s.std, s.service, &s.RecoveryFlags, s.FromBackup, s.Config.Data)
	if err == nil && s.env.Credentials == nil {
		err = s.createCredential(ctx)
	}
	if err != nil {
		return err
	}
	passphrase := ""
	if s.needsSparePassphrase() {
		passphrase = newSparePassphrase()
	}
	var to *seal.Any
	err = s.user.Do(func() error {
		_, err := cluster.ReplaceSeal(ctx, s.Config.Data, roots, func() (_ seal.Sealer, err error) {
			if err := s.handOver(ctx, describeSpare(passphrase)); err != nil {
				return nil, err
			}
			to, err = s.openSeals(ctx, passphrase)
			return to, err
		})
		return err
	})
	if err != nil {
		return fmt.Errorf("replacing the seal: %w", err)
	}
	s.say("Resealed the root key under the TPM and the spare seal.")
	return s.handOver(ctx, s.describeShares(to))
}

// replaceSpare adds a new spare passphrase, which is necessary after the root key has been rotated.
func (s *setupRun) replaceSpare(ctx context.Context) error {
	if !s.needsSparePassphrase() {
		s.say("The TPM unseals this node, and its spare seal is in the configuration. There is nothing to reseal.")
		return nil
	}
	from, err := s.Config.OpenSeal(ctx, false)
	if err != nil {
		return err
	}
	passphrase := newSparePassphrase()
	if err := s.handOver(ctx, describeSpare(passphrase)); err != nil {
		return err
	}
	if err := s.changeSeal(ctx, from, passphrase); err != nil {
		return err
	}
	s.say("If the node is running, restart it to invalidate the previous passphrase.")
	return nil
}

// readSparePassphrase returns "" if the node has a configured spare seal instead.
func (s *setupRun) readSparePassphrase(ctx context.Context) (string, error) {
	switch {
	case !s.needsSparePassphrase():
		return "", nil
	case s.SparePassphrase == "" && !s.atTerminal():
		return "", usageError(errors.New("pass --spare-passphrase with the file that contains the spare passphrase"))
	case s.SparePassphrase == "" || s.SparePassphrase == "-":
		return config.AskSecret(ctx, s.std.In, "passphrase", "Spare passphrase: ")
	}
	f, err := os.Open(s.SparePassphrase)
	if err != nil { // the value may be the passphrase itself
		return "", usageError(fmt.Errorf("--spare-passphrase must name a file: %w", errors.Unwrap(err)))
	}
	defer f.Close()
	return config.ReadLine(ctx, f, "passphrase")
}

func (s *setupRun) openSpare(ctx context.Context, passphrase string) (seal.Sealer, error) {
	if passphrase != "" {
		return &seal.Any{Seals: []seal.Sealer{passphraseSeal(passphrase)}}, nil
	}
	seals, _ := s.Config.Seals() // checked by plan
	return seals[1:].Open(ctx, false)
}

func (s *setupRun) changeSeal(ctx context.Context, from seal.Sealer, passphrase string) error {
	var to *seal.Any
	err := s.user.Do(func() error {
		_, err := cluster.ChangeSeal(ctx, s.Config.Data, from, func() (_ seal.Sealer, err error) {
			to, err = s.openSeals(ctx, passphrase)
			return to, err
		})
		return err
	})
	if err != nil {
		return fmt.Errorf("changing the seal: %w", err)
	}
	s.say("Resealed the root key under the TPM and the spare seal.")
	return s.handOver(ctx, s.describeShares(to))
}
