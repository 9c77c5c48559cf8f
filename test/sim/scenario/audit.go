package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kmsd/kmsd/audit/store"
)

// A receipt is an answered call, which must have an audit record.
type receipt struct {
	what string
	*response
}

func (c *clients) expectRecord(req request, r *response) {
	if r.code != "UnrecognizedClientException" { // there is no caller to record
		c.receipts = append(c.receipts, receipt{req.operation + " " + req.about, r})
	}
}

type period struct{ from, to time.Duration }

// auditSyncLimit is how soon a healthy node must have synced a record with audit.durability=second.
const auditSyncLimit = 2 * time.Second

// trackAuditSyncs notes for each machine up to which time its records must be on the disk.
func (w *world) trackAuditSyncs() {
	for range time.Tick(500 * time.Millisecond) {
		for _, m := range w.machines {
			if m.isHealthyFor(auditSyncLimit) {
				m.auditSynced = w.now() - auditSyncLimit
			}
		}
	}
}

func (m *machine) isHealthyFor(d time.Duration) bool {
	return m.node() != nil && !m.process.suspended && m.disk.Faults == healthyDisk &&
		time.Since(m.process.opened) > d && time.Since(m.troubled) > d
}

// excuseRecords is called for a power failure, which may lose the machine's newest records unless
// audit.durability is sync.
func (c *clients) excuseRecords(m *machine) {
	if !c.auditSync {
		c.excused = append(c.excused, period{m.auditSynced, c.now()})
	}
	m.auditSynced = c.now()
}

func (c *clients) isExcused(r receipt) bool {
	return slices.ContainsFunc(c.excused, func(p period) bool { return r.came >= p.from && r.sent <= p.to })
}

// records sums up the audit logs of all machines.
type records struct {
	requestIDs map[string]bool
	stale      map[string]bool // the IDs of the records that are marked as stale
	createKey  []byte          // the lines of that operation
}

// checkAuditLogs verifies the chains, and looks for the records of all answered calls. Each of the keys
// must have the record of its creation, even if that call was never answered.
func (w *world) checkAuditLogs(keys []string) {
	all := w.records
	for _, m := range w.machines {
		if _, err := os.Stat(m.auditDir()); err != nil && !slices.Contains(w.members, m) {
			continue // its node never started
		}
		w.verifyChains(m)
		if err := all.add(m.auditDir()); err != nil && slices.Contains(w.members, m) {
			w.fail("reading the audit log of %v: %v", m, err)
		}
	}
	for _, r := range w.clients.receipts {
		if all.requestIDs[r.requestID] && all.stale[r.requestID] != r.stale {
			w.fail("audit: the record and the response of %s at %.4f disagree on whether it is stale", r.what, r.came.Seconds())
		}
		if !all.requestIDs[r.requestID] && !w.clients.isExcused(r) {
			w.result.FailedAt = r.came
			w.fail("audit: no log has a record of %s, which %v answered at %.4f", r.what, r.from, r.came.Seconds())
		}
	}
	for _, key := range keys {
		if (w.auditSync || !w.lostState) && !bytes.Contains(all.createKey, []byte(key)) {
			w.fail("audit: no log has a record of the creation of %s", key)
		}
	}
}

// verifyChains verifies a member's log, and its copies of the other members' logs. A former member may
// have had no chance to repair its log after a power failure, and a flipped bit stays as evidence.
func (w *world) verifyChains(m *machine) {
	if !slices.Contains(w.members, m) {
		return
	}
	var dirs []string
	if !m.isDamaged(ownAuditFiles) {
		dirs = append(dirs, m.auditDir())
	}
	for _, other := range w.others(m) {
		if !other.isDamaged(ownAuditFiles) && !m.isDamaged("audit/nodes/"+other.id) {
			dirs = append(dirs, m.copyDir(other))
		}
	}
	for _, dir := range dirs {
		if _, err := store.Verify(dir); err != nil {
			w.fail("audit: the chain in %s is broken: %v", dir, err)
		}
	}
}

func (m *machine) copyDir(of *machine) string { return filepath.Join(m.auditDir(), "nodes", of.id) }

// awaitCopies waits until each member has copied what the other members' logs hold now.
func (w *world) awaitCopies() {
	for _, m := range w.members {
		last, _ := readLog(m.auditDir(), func([]byte) {}) // checkAuditLogs reports errors
		for _, other := range w.others(m) {
			w.await(healLimit, "a copy of an audit log is behind", func() error {
				if copied, err := readLog(other.copyDir(m), func([]byte) {}); copied < last {
					return fmt.Errorf("%v has %d of the %d records of %v (error: %w)", other, copied, last, m, err)
				}
				return nil
			})
		}
	}
}

// saveRecords reads the machine's log before retention or a flipped bit takes records from it.
func (m *machine) saveRecords() {
	if all := m.world.records; all != nil {
		_ = all.add(m.auditDir()) // checkAuditLogs reports errors and missing records
	}
}

func (all *records) add(dir string) error {
	_, err := readLog(dir, func(line []byte) {
		_, rest, _ := bytes.Cut(line, []byte(`"requestID":"`))
		id, _, _ := bytes.Cut(rest, []byte(`"`))
		all.requestIDs[string(id)] = true
		if bytes.Contains(line, []byte(`"staleRead":`)) {
			all.stale[string(id)] = true
		}
		if bytes.Contains(line, []byte(`"eventName":"CreateKey"`)) {
			all.createKey = append(all.createKey, line...)
		}
	})
	return err
}

// readLog visits all readable records, and returns the number of the last one. It leaves gaps to verifyChains.
func readLog(dir string, visit func(line []byte)) (last uint64, err error) {
	r := store.NewReader(dir, 0)
	defer r.Close()
	for {
		switch line, seq, err := r.Next(); {
		case err == nil:
			last = seq
			visit(line)
		case errors.Is(err, io.EOF):
			return last, nil
		case !errors.As(err, new(*store.GapError)):
			return last, err
		}
	}
}
