package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/wire/admin"
)

// findService creates the service's user if it is missing, and reads the service's variables.
func (s *setupRun) findService(ctx context.Context) (err error) {
	if s.user, err = s.host.EnsureUser(ctx, s.User, s.Config.Data); err != nil {
		return err
	}
	s.service = s.user.Service(s.std, s.ConfigPath, machine.Checker)
	s.env = s.service.Environment()
	return s.service.FileError()
}

// writeDropIns adapts the unit to the configuration. It leaves existing drop-ins as they are.
func (s *setupRun) writeDropIns(context.Context) error {
	if s.unit != machine.UnitInstalled && s.unit != machine.NoUnit {
		return nil
	}
	var errs []error
	write := func(name string, lines ...string) {
		text := strings.ReplaceAll(strings.Join(lines, "\n"), "%", "%%") + "\n"
		errs = append(errs, machine.CreatePublicFile(filepath.Join(s.UnitDir, machine.UnitName+".service.d", name), []byte(text)))
	}
	if s.Config.Seal == config.TPMSeal {
		write("seal.conf", "[Service]", "LoadCredentialEncrypted="+config.TPMCredential+":"+config.TPMCredentialFile(s.ConfigPath))
	}
	if path := machine.EnvironmentFile(s.ConfigPath); machine.Exists(path) {
		write("environment.conf", "[Service]", "EnvironmentFile="+path)
	}
	if s.User != "kmsd" {
		write("user.conf", "[Service]", "User="+s.User, "Group=")
	}
	var paths []string
	for _, dir := range s.writableDirs() {
		if dir != defaultDataDir && dir != defaultBackupDir {
			paths = append(paths, "ReadWritePaths="+strconv.Quote("-"+dir))
		}
	}
	if len(paths) > 0 {
		write("paths.conf", "[Service]", strings.Join(paths, "\n"))
	}
	if s.Config.Data != defaultDataDir || s.Config.Audit.Dir != filepath.Join(defaultDataDir, "audit") {
		write("mounts.conf", "[Unit]", "RequiresMountsFor="+strconv.Quote(s.Config.Data)+" "+strconv.Quote(s.Config.Audit.Dir))
	}
	return errors.Join(errs...)
}

// start starts the service if it can, and reports on the node.
func (s *setupRun) start(ctx context.Context) error {
	if s.unit != machine.UnitInstalled || s.NoStart {
		state, err := s.observe(ctx)
		if err != nil {
			s.explainStart()
		}
		s.report(state)
		return nil
	}
	if err := s.host.StartUnit(ctx); err != nil {
		return fmt.Errorf("starting the service: %w", err)
	}
	if seals, _ := s.Config.Seals(); seals[0].Interactive() { // checked by plan
		state, err := s.observe(ctx)
		if err != nil {
			s.say("Started the service. It is not ready until its seal has been entered; for shares, run sudo kmsd unseal.")
		}
		s.report(state)
		return nil
	}
	state, err := s.awaitNode(ctx)
	if err != nil {
		return fmt.Errorf("the node is not ready: %w\nSee journalctl -u kmsd and sudo kmsd doctor, then run %s again", err, s.again())
	}
	s.report(state)
	return nil
}

func (s *setupRun) explainStart() {
	switch s.unit {
	case machine.UnitInstalled:
		s.say("Start the node with:\n\n  sudo systemctl daemon-reload && sudo systemctl enable --now kmsd")
		return
	case machine.NoUnit:
		s.say("The node was not started, because systemd has no kmsd.service. Copy deploy/systemd/kmsd.service\n"+
			"to %s and run %s again.", s.UnitDir, s.again())
		return
	case machine.OtherUnit:
		s.say("The node was not started, because kmsd.service does not use %s.", s.ConfigPath)
	case machine.NoSystemd:
		s.say("The node was not started, because systemd is not running.")
	}
	s.say("Have your service manager run this command. It stays in the foreground and logs to standard error:\n\n"+
		"  sudo -u %s kmsd server --config %s", safetext.ShellWord(s.User), safetext.ShellWord(s.ConfigPath))
	if s.service.HasFile() {
		s.say("\nThe command needs the variables in %s, which it does not read itself.", machine.EnvironmentFile(s.ConfigPath))
	}
}

// nodeState is what a ready node reports.
type nodeState struct {
	status  *admin.GetStatusResponse
	members *admin.ListMembersResponse
}

// observe returns the node's state, or the reason why it is not ready.
func (s *setupRun) observe(ctx context.Context) (*nodeState, error) {
	client, err := socketClient(s.std, s.Config.Data)
	if err != nil {
		return nil, err
	}
	status, err := client.Do(ctx, admin.GetStatus, nil)
	if err != nil {
		return nil, err
	}
	if !status.Ready {
		return nil, errors.New(strings.Join(status.NotReady, "; "))
	}
	members, err := client.Do(ctx, admin.ListMembers, nil)
	if err != nil {
		return nil, err
	}
	return &nodeState{status, members}, nil
}

// promotionDue reports whether the leader is going to promote a member.
func (n *nodeState) promotionDue() bool {
	var voters, candidates []cluster.MemberStatus
	for _, m := range n.members.Members {
		as := cluster.MemberStatus{ID: m.MemberID, Site: m.Site, Role: cluster.RoleVoter, Healthy: true}
		if m.Role == cluster.RoleVoter || m.Role == cluster.RoleLeader {
			voters = append(voters, as)
		} else if !m.NonVoter && (m.Healthy || m.MemberID == n.status.NodeID) {
			candidates = append(candidates, as)
		}
	}
	return cluster.NextVoter(voters, candidates) != ""
}

// awaitNode waits until the node is ready, and until it votes if the number of members allows that.
func (s *setupRun) awaitNode(ctx context.Context) (state *nodeState, why error) {
	ctx, cancel := context.WithTimeout(ctx, s.Wait)
	defer cancel()
	s.say("Started the service. Waiting for the node.")
	for why = context.DeadlineExceeded; ; {
		next, err := s.observe(ctx)
		if ctx.Err() == nil {
			state, why = next, err
		}
		switch {
		case why == nil && !state.promotionDue():
			return state, nil
		case why != nil && s.host.UnitFailed(ctx):
			return nil, errors.New("the service has failed")
		case !pause(ctx):
			return state, why
		}
	}
}
