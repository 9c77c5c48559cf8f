package doctorcmd

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestQuorumFixes(t *testing.T) {
	t.Parallel()
	leader, blocked := admin.Member{Role: admin.RoleLeader, Healthy: true}, admin.Member{}
	one := &admin.Quorum{Voters: 1, Healthy: 1, Needed: 1}
	for name, c := range map[string]struct {
		quorum  *admin.Quorum
		members []admin.Member
		want    string
	}{
		"no leader":                   {nil, nil, fixQuorum},
		"this node is blocked":        {nil, []admin.Member{leader, blocked}, fixIncoming},
		"a joined node is blocked":    {one, []admin.Member{leader, blocked}, doctor.RunOnNode},
		"there is no other node":      {one, []admin.Member{leader}, doctor.FixAddNode},
		"a voter is stopped, or full": {&admin.Quorum{Voters: 3, Healthy: 2}, nil, doctor.RunOnNode},
	} {
		if got := quorumResult(c.quorum, c.members).Fix; got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestForksAndLostStateHaveTheirOwnAdvice(t *testing.T) {
	t.Parallel()
	leader := []admin.Member{{Role: admin.RoleLeader, Healthy: true}}
	for _, c := range []struct {
		warning admin.Fix
		members []admin.Member
		want    string
	}{
		{doctor.WarnForkedNode.New("any words"), leader, doctor.WarnForkedNode.Fix},
		{doctor.WarnStateLost.New("any words"), nil, doctor.WarnStateLost.Fix},
		{doctor.WarnStalled.New("any words"), nil, fixQuorum},
	} {
		if got := clusterResult(&admin.GetStatusResponse{Warnings: []string{c.warning.Warning}, Fixes: []admin.Fix{c.warning}}, c.members).Fix; got != c.want {
			t.Errorf("%s: got %q, want %q", c.warning, got, c.want)
		}
	}
}

// A file that the operator creates by following a fix would replace the one that kmsd setup writes.
func TestNoSettingsAreBlamedBeforeSetup(t *testing.T) {
	t.Parallel()
	e := &examination{Doctor: new(Doctor), std: cli.NewStreams(cli.Process{})}
	e.Config.Data = t.TempDir()
	e.checkHost(t.Context(), nil)
	for _, f := range e.report.Findings {
		if strings.Contains(f.Fix, doctor.FixSettings) || strings.Contains(f.Fix, "--config") {
			t.Errorf("%s: the fix is %s", f.Text, f.Fix)
		}
	}
}

func TestBundleBelongsToCaller(t *testing.T) {
	t.Parallel()
	want := os.Geteuid()
	if want == 0 {
		want = 4321
	}
	c := &Doctor{Bundle: filepath.Join(t.TempDir(), "bundle.json")}
	f, err := c.createBundle(cli.NewStreams(cli.Process{Getenv: func(string) string { return "4321" }}))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var stat syscall.Stat_t
	if err := syscall.Stat(c.Bundle, &stat); err != nil || int(stat.Uid) != want {
		t.Errorf("the owner is %d (%v), want %d", stat.Uid, err, want)
	}
}

func TestReadOnlyNodeIsNotToldToStart(t *testing.T) {
	t.Parallel()
	if got := stoppedResult(new(cluster.Stored), "/data", syscall.EROFS); got.Level != doctor.Failed || !strings.Contains(got.Fix, "findmnt") {
		t.Errorf("got %+v", got)
	}
	if got := stoppedResult(new(cluster.Stored), "/data", nil); got.Level != doctor.Warning || got.Fix != doctor.FixStart {
		t.Errorf("got %+v", got)
	}
}
