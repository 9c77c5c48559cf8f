package server

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func (n *backupNode) propose(args fsm.Args) {
	n.t.Helper()
	cmd, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: n.clock.Wall().UnixMilli()}, args)
	if err != nil {
		n.t.Fatal(err)
	}
	if result, _, err := n.cluster.Propose(n.t.Context(), cmd); err != nil || result.Err != nil || result.Conflict {
		n.t.Fatalf("%T: %+v, %v", args, result, err)
	}
}

func (n *backupNode) backupStatus() (s admin.GetStatusResponse) {
	n.addBackupStatus(&s)
	return s
}

func TestExtraBackupOfValues(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		n := startBackupNode(t, dir)
		n.pass(4 * time.Minute)
		id := fsm.ParameterID{Account: n.cluster.Status().OperatorAccount, Region: testkit.Region, Path: "db"}
		n.propose(fsm.PutParameter{Name: "db", Version: fsm.ParameterVersion{ParameterID: id, Number: 1, Value: []byte("v")}})
		s := n.backupStatus()
		if *s.Unbacked != (admin.KeyCount{Values: 1}) || !strings.Contains(strings.Join(s.Warnings, ""), "1 secret, parameter or KMIP value "+onOwnDisks) {
			t.Errorf("with a new value: %+v, %q", s.Unbacked, s.Warnings)
		}
		n.pass(3 * time.Minute)
		_, extra := n.wantFiles("three minutes later", 1, 1)
		if h, s := readBackup(t, filepath.Join(dir, extra[0])).Header, n.backupStatus(); h.Parameters != 1 || s.Unbacked.Values != 0 {
			t.Errorf("three minutes later: %+v, %+v", h, s.Unbacked)
		}
		n.propose(fsm.DeleteParameters{IDs: []fsm.ParameterID{id}})
		if n.backupStatus().DestroyedInBackups == nil {
			t.Error("the status does not say that the backups hold a deleted value")
		}
	})
}
