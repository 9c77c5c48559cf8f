//go:build drill

package integration_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/testaudit"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

const missingAuditRecords = "audit records are missing"

// An auditDrill is a cluster whose nodes answer a call only once a syslog server has its record.
type auditDrill struct {
	*deployment
	syslog testtext.Buffer
	ledger []drillEntry
}

func startAuditDrill(t *testing.T) *auditDrill {
	d := &auditDrill{}
	ca, cert, key := testkit.WriteServerCertificate(t, t.TempDir())
	server := testaudit.ServeSyslog(t, cert, key, func(text string) { _, _ = d.syslog.Write([]byte(text)) })
	d.deployment = startDrill(t)
	// Like the service's user, the nodes cannot open other users' files.
	d.wrapper = []string{"/usr/bin/setpriv", "--bounding-set=-dac_override,-dac_read_search"}
	for _, m := range d.members {
		m.env = append(m.env, "KMSD_AUDIT_SYSLOG="+server, "KMSD_AUDIT_SYSLOG_ROOTS="+ca, "KMSD_AUDIT_AWAIT=syslog", "KMSD_AUDIT_UNSENT=refuse")
		m.replace(m.program)
	}
	d.ledger = d.leader().write(2)
	return d
}

// callAudited makes calls on members, and returns their IDs once syslog and every member's search have them.
func (d *auditDrill) callAudited(members ...*member) (ids []string) {
	t := d.t
	t.Helper()
	for _, m := range members {
		for range 5 {
			id := m.auditedCall()
			poll(t, pollInterval, "syslog to have a call of "+m.name, func() bool { return bytes.Contains(d.syslog.Bytes(), []byte(id)) })
			ids = append(ids, id)
		}
	}
	d.wantFound(ids, d.members...)
	return ids
}

// wantFound waits until searches of the members' directories and through their APIs find calls.
func (d *auditDrill) wantFound(ids []string, members ...*member) {
	d.t.Helper()
	for _, m := range members {
		m.awaitCalls(ids, filepath.Join(m.data, "audit"))
		m.awaitCalls(ids, "--endpoint", "https://"+m.api, "--ca-bundle", d.root.APICAFile)
	}
}

// acceptLosses checks that all members report missing records, and follows the remedy.
func (d *auditDrill) acceptLosses() {
	d.t.Helper()
	for _, m := range d.members {
		file := filepath.Join(m.data, "audit-state", "missing")
		m.awaitWarnings(missingAuditRecords, file)
		m.wantReported(missingAuditRecords)
		must(d.t, "accepting the loss", 0, os.Remove(file))
	}
	d.wantNoAuditWarning()
}

func (d *auditDrill) wantNoAuditWarning() {
	d.t.Helper()
	supervise("the audit warnings to end", func(m *member) bool { return m.isReady() && !warns("audit records")(m) }, d.members...)
}

func (d *auditDrill) logrotate(directives ...string) {
	t := d.t
	t.Helper()
	config := filepath.Join(d.dir, "logrotate.conf")
	text := fmt.Sprintf("%s/*/data/audit/*.jsonl {\nrotate 9\nmissingok\n%s\n}\n", d.dir, strings.Join(directives, "\n"))
	must(t, "configuring logrotate", 0, os.WriteFile(config, []byte(text), 0o600))
	if out, err := exec.Command("logrotate", "--force", "--state", config+".state", config).CombinedOutput(); err != nil {
		t.Fatalf("logrotate with %q: %v\n%s", directives, err, out)
	}
	time.Sleep(pollInterval) // a node checks its file at most every 10 ms, and writes to the rotated one until then
}

func TestDrillLogrotate(t *testing.T) {
	t.Parallel()
	d := startAuditDrill(t)
	m := d.members[0]
	ids := d.callAudited(m)
	d.callAudited(d.members...)
	foreign := []string{"create 0640 nobody adm", "compress"}
	for _, directives := range [][]string{{"create", "compress"}, {"create"}, {"nocreate"}, {"copytruncate"}, foreign} {
		t.Log("logrotate with", directives)
		d.logrotate(directives...)
		d.callAudited(d.members...)
		d.acceptLosses()
	}
	for _, m := range d.members {
		m.stop()
	}
	d.logrotate(foreign...)
	startAll(d.members...)
	d.callAudited(d.members...)
	d.acceptLosses()
	d.wantFound(ids, d.members[1:]...)
	d.wantRecovered(d.ledger)
}

func TestDrillDeletedAuditDirectory(t *testing.T) {
	t.Parallel()
	d := startAuditDrill(t)
	d.callAudited(d.members...)
	for _, m := range d.members {
		poll(t, pollInterval, "the directory to be deleted", func() bool { return os.RemoveAll(filepath.Join(m.data, "audit")) == nil })
	}
	d.callAudited(d.members...)
	d.acceptLosses()
	d.wantRecovered(d.ledger)
}

// Renaming directories stands in for mounting.
func TestDrillUnmountedAuditVolume(t *testing.T) {
	t.Parallel()
	d := startAuditDrill(t)
	m := d.members[0]
	dir, volume, hidden := filepath.Join(m.data, "audit"), filepath.Join(m.dir, "volume"), filepath.Join(m.dir, "hidden")
	ids := d.callAudited(m)

	m.stop()
	must(t, "unmounting", 0, errors.Join(os.Rename(dir, volume), os.Mkdir(dir, 0o700)))
	startAll(m)
	m.wantReported(missingAuditRecords)
	ids = append(ids, d.callAudited(m)...)

	m.stop()
	must(t, "mounting", 0, errors.Join(os.Rename(dir, hidden), os.Rename(volume, dir)))
	startAll(m)
	m.wantReported(missingAuditRecords)
	ids = append(ids, d.callAudited(m)...)
	d.wantFound(ids, d.members[1:]...)
	wantText(t, m.admin("audit", "verify", dir, "--members").stderr, "a file is missing")

	m.stop()
	for _, path := range trailFiles(t, hidden, ".jsonl") {
		must(t, "putting a file back", 0, os.Rename(path, filepath.Join(dir, filepath.Base(path))))
	}
	d.wantNoAuditWarning()
	d.wantFound(ids, m)
	m.awaitOutput("matches up to record", "audit", "verify", dir, "--members")
	d.wantRecovered(d.ledger)
}

func TestDrillNoInodes(t *testing.T) {
	t.Parallel()
	volume := t.TempDir()
	must(t, "mounting a disk", 0, syscall.Mount("kmsd-inodes", volume, "tmpfs", 0, "mode=0700,size=1g,nr_inodes=200"))
	t.Cleanup(func() { _ = syscall.Unmount(volume, syscall.MNT_DETACH) })
	f := newDeployment(t)
	m := f.newMember()
	m.data = filepath.Join(volume, "data")
	m.configure()
	f.readInit(m.run("init", "--json"))
	startAll(m)
	f.startApplication()
	ledger := m.write(2)
	clutter := filepath.Join(volume, "clutter")
	err := os.Mkdir(clutter, 0o700)
	for i := 0; err == nil; i++ {
		err = os.WriteFile(filepath.Join(clutter, fmt.Sprint(i)), nil, 0o600)
	}
	m.wantReported("no free inodes")
	must(t, "deleting the files", 0, os.RemoveAll(clutter))
	supervise("the warning to end", func(m *member) bool { return m.isReady() && !warns("free inodes")(m) }, m)
	f.wantRecovered(ledger, m.write(1))
}

// A node loses its copies while the originals are away.
func TestDrillRestoredAuditFilesAreCopied(t *testing.T) {
	t.Parallel()
	d := startAuditDrill(t)
	m, peer := d.members[0], d.members[2]
	ids := d.callAudited(m)
	paths, _ := filepath.Glob(filepath.Join(m.data, "audit", "*.jsonl"))
	d.logrotate("create")
	d.callAudited(d.members...)
	poll(t, pollInterval, "the directory to be deleted", func() bool { return os.RemoveAll(filepath.Join(peer.data, "audit")) == nil })
	d.callAudited(d.members...)

	m.stop()
	for _, path := range paths {
		must(t, "putting a file back", 0, os.Rename(path+".1", path))
	}
	startAll(m)
	d.wantFound(ids, d.members...)
	for _, other := range d.members[1:] {
		must(t, "accepting the loss", 0, os.Remove(filepath.Join(other.data, "audit-state", "missing")))
	}
	d.wantNoAuditWarning()
	d.wantRecovered(d.ledger)
}
