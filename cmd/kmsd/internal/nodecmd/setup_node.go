package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
)

func usageError(err error) error { return &cli.ExitError{Code: cli.ExitUsage, Err: err} }

// writableDirs returns the directories in which the server writes.
func (s *setupRun) writableDirs() []string {
	dirs := []string{s.Config.Data}
	if !strings.HasPrefix(s.Config.Audit.Dir, s.Config.Data+"/") {
		dirs = append(dirs, s.Config.Audit.Dir)
	}
	if dir := s.Config.Backup.Dir; dir != "" && !strings.Contains(dir, "://") {
		dirs = append(dirs, dir)
	}
	return dirs
}

// makeDirectories creates the directories of a new node. For an existing node, a missing directory
// probably is a volume that is not mounted.
func (s *setupRun) makeDirectories(context.Context) error {
	if s.clusterID != "" {
		return nil
	}
	for _, dir := range s.writableDirs() {
		if err := s.user.MakeDir(dir); err != nil {
			return err
		}
	}
	return nil
}

// checkSettings tries the settings of a new node or a new file, as the service's user.
func (s *setupRun) checkSettings(ctx context.Context) error {
	if s.clusterID != "" && machine.Exists(s.ConfigPath) {
		return nil
	}
	return s.user.Do(func() error {
		err := server.CheckStart(ctx, &s.Config, wallTime(s.std)).Err(server.StartInvalid)
		if err == nil && s.clusterID != "" {
			err = s.Config.CheckSeals(ctx, config.HSMs{}, io.Discard)
		} else if err == nil {
			_, err = s.Config.OpenSeal(ctx, true)
		}
		if backupErr := s.Config.Backup.Check(ctx); backupErr != nil {
			err = errors.Join(err, fmt.Errorf("cannot write backups to %s: %w", s.Config.Backup.Dir, backupErr))
		}
		if err != nil {
			return fmt.Errorf("checking the settings as the user %s: %w", s.user.Name, err)
		}
		return nil
	})
}

const lostFirstSecrets = "If you lost the secrets of the first run, replace them with sudo kmsd root-credential reset and sudo kmsd rotate-recovery --keep-root,\n" +
	"which needs --holder to split the new identity."

// createNode creates or joins a cluster unless the data directory has a node, and records the cluster's ID.
func (s *setupRun) createNode(ctx context.Context) (err error) {
	if s.clusterID != "" {
		s.say("This machine already is a node of cluster %s.", s.clusterID)
		if s.Init {
			s.say(lostFirstSecrets)
		}
		if s.Splits() {
			s.say("This run wrote no shares. To replace the recovery identity with new shares, pass --holder to sudo kmsd rotate-recovery.")
		}
		return s.recordCluster()
	}
	if s.printsSecrets() { // now, because they are printed as the service's user, who does not own the file
		s.std.ProtectOutput()
	}
	var recovery *backupfile.Recovery
	if s.Init && s.backup == nil {
		// The service's user may be unable to write to --shares-dir, and must not own the shares.
		if recovery, err = s.NewRecovery(s.std.Getenv); err != nil {
			return err
		}
	}
	var founded *InitResult
	var sealer seal.Sealer
	err = s.user.Do(func() (err error) {
		var passphrase string
		if s.needsSparePassphrase() {
			passphrase = newSparePassphrase()
		}
		if sealer, err = s.openSeals(ctx, passphrase); err != nil {
			return err
		}
		if s.Init {
			founded, err = s.initCluster(ctx, sealer, recovery, describeSpare(passphrase))
			return err
		}
		return s.joinCluster(ctx, sealer, describeSpare(passphrase))
	})
	if err != nil {
		if id, _ := cluster.IDOf(s.Config.Data); id != "" { // the cluster exists, so any shares are valid
			return err
		}
		return s.initCommand().withUnusedShares(err)
	}
	if s.clusterID, err = cluster.IDOf(s.Config.Data); err != nil {
		return err
	}
	if err := s.recordCluster(); err != nil || founded == nil {
		return err
	}
	return s.user.Do(func() error { return s.invite(ctx, sealer, founded) })
}

// printsSecrets reports whether a new node comes with a root credential, a spare passphrase or the shares of a seal.
func (s *setupRun) printsSecrets() bool {
	seals, _ := s.Config.Seals() // checked by plan
	return s.Init || s.needsSparePassphrase() || slices.ContainsFunc(seals, (*config.Seal).Interactive)
}

func (s *setupRun) recordCluster() error {
	path := machine.ClusterIDFile(s.ConfigPath)
	if text, err := bounded.ReadFile(path, bounded.DefaultLimit); err == nil && strings.TrimSpace(string(text)) == s.clusterID {
		return nil
	}
	return durable.WriteFile(path, []byte(s.clusterID+"\n"))
}

func (s *setupRun) initCommand() *Init {
	return &Init{Config: s.Config, Account: s.Account, Regions: s.Regions, restoreFlags: s.restoreFlags, SplitFlags: s.SplitFlags}
}

// initCluster creates the cluster. It becomes valid only after its secrets have been handed over, so
// that a repeated run either finds a cluster whose secrets were shown, or replaces one that never ran.
func (s *setupRun) initCluster(ctx context.Context, sealer seal.Sealer, recovery *backupfile.Recovery, spare string) (founded *InitResult, err error) {
	if config.CheckEmptyDir(s.Config.Data) != nil {
		if err := cluster.DiscardInterruptedInit(s.Config.Data, caFileName); err != nil {
			return nil, fmt.Errorf("creating the cluster: %w", err)
		}
		s.say("An earlier attempt was interrupted. Discard any credentials that it printed, and any shares that it wrote.")
	}
	c := s.initCommand()
	if err := c.Validate(); err != nil {
		return nil, err
	}
	if s.backup != nil {
		return nil, s.restoreCluster(ctx, c, sealer, spare)
	}
	err = c.createWith(ctx, sealer, recovery, func(out *InitResult) error {
		founded = out
		err := s.handOver(ctx, c.describeSecrets(s.std, out)+spare)
		credentialsPrinted.Hit("")
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("creating the cluster: %w. Run the command again; any credential that was printed is invalid", err)
	}
	return founded, nil
}

func (s *setupRun) restoreCluster(ctx context.Context, c *Init, sealer seal.Sealer, spare string) error {
	out, err := c.restoreWith(ctx, s.backup, sealer, func() error { return s.handOver(ctx, s.describeShares(sealer)+spare) })
	if err != nil {
		return fmt.Errorf("restoring the cluster: %w", err)
	}
	s.say("Cluster %s is restored as of %s: %s.", out.ClusterID, out.Backup.Created.Format(time.RFC3339), describeKeys(out.Backup.Keys, out.Backup.Accounts))
	s.say("All credentials come from the backup. %s", s.describeAPICA(out.CAFile, s.Rehearsal))
	s.say("Deletion, expiration and rotation are suspended until you run kmsd resume.")
	s.say("WARNING: %s.", restoreWarning(s.backup))
	return nil
}

func (s *setupRun) describeShares(sealer seal.Sealer) string {
	seals, _ := s.Config.Seals() // checked by plan
	return seals.DescribeShares(config.TakeShares(sealer), s.Config.Cluster.Advertise)
}

func (s *setupRun) joinCluster(ctx context.Context, sealer seal.Sealer, spare string) error {
	if err := s.handOver(ctx, spare); err != nil {
		return err
	}
	// This undoes an --init that was cancelled. The join continues or reports any other contents.
	_ = cluster.DiscardInterruptedInit(s.Config.Data, caFileName)
	c := &Join{Config: s.Config, Token: s.Token, Wait: s.Wait, Addrs: s.Join, NonVoter: s.NonVoter}
	if err := c.joinWith(ctx, s.std, sealer); err != nil {
		return err
	}
	s.say("Joined the cluster.")
	return nil
}

// handOver prints secrets that are stored nowhere else, before they take effect. An operator who is answering
// questions also confirms that they are saved.
func (s *setupRun) handOver(ctx context.Context, secrets string) error {
	if secrets == "" {
		return nil
	}
	if err := s.std.RefuseDiscardedOutput(); err != nil {
		return err
	}
	if _, err := io.WriteString(s.std.Out, "\n"+secrets); err != nil {
		return cli.NotShown(err, "the secrets", "They have not taken effect, and the next run prints others")
	}
	if f, ok := s.std.Raw.(*os.File); ok {
		_ = f.Sync() // fails for terminals and pipes
	}
	for answer := ""; s.asked && answer != "yes"; {
		var err error
		if answer, err = s.ask(ctx, "Type yes when you have saved the above", ""); err != nil {
			return err
		}
	}
	return nil
}
