package main

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kmsd/kmsd/wire/admin"
)

// deliveryLimit is how soon a record must be at the target and in searches.
const deliveryLimit = 15 * time.Second

// copyCheckLimit is how soon a node must warn of a gap in its copy of another node's log.
const copyCheckLimit = time.Minute

// An auditTrial follows the calls that one member answers while other programs change its audit directory.
type auditTrial struct {
	*clients
	member *machine
	calls  []*response
}

// disturbedAudit requires that every call is delivered unless the status warns, and that later calls are in any case.
func disturbedAudit(accident func(*auditTrial)) func(*world) {
	return func(w *world) {
		w.clients.pause()
		time.Sleep(auditSyncLimit)
		m := w.victim()
		t := &auditTrial{clients: w.clients, member: m}
		t.makeCalls()
		m.saveRecords()
		m.damaged = append(m.damaged, filepath.Join(m.String(), ownAuditFiles), filepath.Join(m.auditDir(), "nodes"))
		accident(t)
		m.disk.Flush()
		t.makeCalls()
		time.Sleep(deliveryLimit)
		if !m.warnsOf(targetWarning) {
			t.requireIn("the target", m.stdout.String())
		}
		if !m.warnsOf(searchWarning) {
			t.requireInSearches()
		}
		time.Sleep(copyCheckLimit)
		for _, other := range w.others(m) {
			if !other.warnsOf(copyWarning) {
				t.requireIn("a search through "+other.String(), t.search(other))
			}
		}
		t.acceptLoss()
		t.makeCalls()
		time.Sleep(deliveryLimit)
		t.requireIn("the target", m.stdout.String())
		t.requireInSearches()
		if m.warnsOf(targetWarning) || m.warnsOf(searchWarning) {
			w.fail("audit: the remedy has not ended the warnings of %v: %q", m, m.status().Warnings)
		}
	}
}

func (t *auditTrial) acceptLoss() {
	t.operator.did("acceptance of missing audit records", "%v", t.member)
	check(os.RemoveAll(filepath.Join(t.member.dataDir(), "audit-state", "missing")))
	t.member.disk.Flush()
	t.calls = nil
}

func (t *auditTrial) makeCalls() {
	for range 8 {
		time.Sleep(between(0, 500*time.Millisecond))
		if !becomes(outageLimit, t.tryCall) {
			t.fail("audit: %v has answered no call for %v", t.member, outageLimit)
		}
	}
}

func (t *auditTrial) tryCall() bool {
	r := t.attempt(t.member, kmsRequest("ListAliases", object{}), newUUID())
	if r.outcome == succeeded {
		t.calls = append(t.calls, r)
	}
	return r.outcome == succeeded
}

func (t *auditTrial) requireIn(place, records string) {
	for _, r := range t.calls {
		if !strings.Contains(records, r.requestID) {
			t.fail("audit: the call that %v answered at %.4f is not in %s, and no warning covers it", r.from, r.came.Seconds(), place)
		}
	}
}

func (t *auditTrial) requireInSearches() {
	for _, m := range t.members {
		t.requireIn("a search through "+m.String(), t.search(m))
	}
}

func (t *auditTrial) search(m *machine) (records string) {
	req := &admin.SearchAuditRequest{Operation: new("ListAliases")}
	for {
		page, err := t.operator.client(m).Do(background, admin.SearchAudit, req)
		if err != nil {
			t.fail("audit: a search through %v fails: %v", m, err)
		}
		records += strings.Join(page.Records, "\n")
		if page.NextMarker == "" {
			return records
		}
		req.Marker = &page.NextMarker
	}
}

func (t *auditTrial) plainFiles() []string {
	return must(filepath.Glob(filepath.Join(t.member.auditDir(), "*.jsonl")))
}

func rotateAndCreate(t *auditTrial) {
	for _, path := range t.plainFiles() {
		t.injected("logrotate", "%s is replaced by an empty file", path)
		check(os.Rename(path, path+".1"))
		check(os.WriteFile(path, nil, 0o600))
		if chance(0.5) { // as after compression
			check(os.Remove(path + ".1"))
		}
	}
}

func copyAndTruncate(t *auditTrial) {
	for _, path := range t.plainFiles() {
		t.injected("logrotate", "%s is copied and truncated", path)
		check(os.WriteFile(path+".1", must(os.ReadFile(path)), 0o600))
		check(os.Truncate(path, 0))
	}
}

func deleteAuditDir(t *auditTrial) {
	t.injected("deleted audit directory", "%v", t.member)
	check(os.RemoveAll(t.member.auditDir()))
}

// unmountAuditDir runs the node on an empty mount point for a while. The volume then hides what it has written there.
func unmountAuditDir(t *auditTrial) {
	m := t.member
	restartWith := func(next image) (previous image) {
		m.held = true
		if chance(0.5) {
			m.kill()
		}
		m.shutDown()
		previous = takeImage(m.auditDir())
		next.replace(m.auditDir())
		m.disk.Flush()
		m.startAfter(0)
		return previous
	}
	t.injected("missing audit volume", "%v", m)
	volume := restartWith(image{".": nil})
	t.makeCalls()
	t.operator.did("mount of the audit volume", "%v", m)
	restartWith(volume)
}
