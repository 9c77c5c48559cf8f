package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
)

// plan completes and validates the flags, and asks for what is missing. It changes nothing, except
// that it creates the service's user to read a bucket.
func (s *setupRun) plan(ctx context.Context) error {
	if err := normalizeSettings(&s.Config); err != nil {
		return err
	}
	s.unit = s.host.FindUnit(ctx, s.ConfigPath)
	s.hasTPM = s.unit != machine.NoSystemd && s.host.HasTPM(ctx)
	steps := []func(context.Context) error{s.chooseAction, s.chooseSettings, s.checkAction}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// chooseAction looks for a node, and decides how to create one if there is none.
func (s *setupRun) chooseAction(ctx context.Context) (err error) {
	s.clusterID, err = cluster.IDOf(s.Config.Data)
	joining := errors.Is(err, cluster.ErrJoining)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: use sudo", err)
	case !joining && !errors.Is(err, cluster.ErrNoNode):
		return fmt.Errorf("%s: %w", s.Config.Data, err)
	case s.Reseal:
		return fmt.Errorf("--reseal: %s contains no node", s.Config.Data)
	}
	if err := server.CheckFIPSMode(); err != nil {
		return err
	}
	if !s.Init && len(s.Join) == 0 {
		if err := s.askAction(ctx); err != nil {
			return err
		}
	}
	switch marker := machine.ClusterIDFile(s.ConfigPath); {
	case s.Init && joining:
		return fmt.Errorf("--init: %s contains an interrupted join: continue it with --join, or empty the directory", s.Config.Data)
	case s.Init && machine.Exists(marker):
		return fmt.Errorf("--init: this machine was a node of the cluster in %s, but %s contains no node. Mount its volume, or join that "+
			"cluster again with --join. To create a separate cluster, remove %[1]s", marker, s.Config.Data)
	}
	return nil
}

// checkAction validates the flags of the chosen action.
func (s *setupRun) checkAction(ctx context.Context) (err error) {
	if s.Rehearsal {
		s.Config.IsolateRehearsal()
	}
	switch {
	case s.Rehearsal && s.clusterID != "" && !cluster.IsRehearsal(s.Config.Data):
		return fmt.Errorf("--rehearsal: %s contains a node of a real cluster", s.Config.Data)
	case s.Reseal && s.Config.Seal != config.TPMSeal:
		return errors.New("--reseal is for nodes that were set up with --seal tpm: use kmsd seal change")
	case len(s.Join) > 0:
		return s.checkToken(ctx)
	case s.clusterID != "":
		return nil
	case s.restores():
		var env *config.Environment
		if slices.ContainsFunc(s.FromBackup, isBucket) { // only the service's user may read it
			if err := s.findService(ctx); err != nil {
				return err
			}
			env = s.service.ForRestore().Environment()
		}
		s.backup, err = s.openBackup(ctx, s.std, env, s.Config.Cluster.HoldVersion)
		return err
	}
	if err := s.initCommand().Validate(); err != nil {
		return err
	}
	return s.ReadHolders()
}

// checkToken reads the token. A machine that already is a node needs none, but must not seem to
// have joined the token's cluster if it belongs to another.
func (s *setupRun) checkToken(ctx context.Context) (err error) {
	switch {
	case s.Token == "" && s.clusterID != "":
		return nil
	case s.Token == "" && !s.atTerminal():
		return errors.New("--join needs the join token: pass --token, or set KMSD_TOKEN")
	case s.Token == "" || s.Token == "-":
		if s.Token, err = config.AskSecret(ctx, s.std.In, "token", "Join token: "); err != nil {
			return fmt.Errorf("--token: %w", err)
		}
	}
	token, err := trust.ParseToken(s.Token)
	if err != nil {
		return fmt.Errorf("--token: %w", err)
	}
	if s.clusterID == "" {
		if cluster.JoinsRehearsal(token) {
			s.Config.IsolateRehearsal()
		}
		return nil
	}
	if err = cluster.CheckToken(s.Config.Data, token); errors.Is(err, cluster.ErrOtherCluster) {
		return fmt.Errorf("this machine already is a node of cluster %s, and the token is outdated or belongs to another cluster. "+
			"To keep the node, run %s. To join the other cluster, stop the node and empty %s", s.clusterID, s.again(), s.Config.Data)
	}
	return err
}
