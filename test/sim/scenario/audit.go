package main

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/kmsd/kmsd/audit"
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

// excuseRecords is called for a power failure, which may lose records unless audit.durability is sync.
func (c *clients) excuseRecords() {
	if !c.auditSync {
		c.excusedUntil = c.now()
	}
}

// records sums up the audit logs of all machines.
type records struct {
	requestIDs map[string]bool
	createKey  []byte // the lines of that operation
}

// checkAuditLogs verifies the chains, and looks for the records of all answered calls. Each of the keys
// must have the record of its creation, even if that call was never answered.
func (w *world) checkAuditLogs(keys []string) {
	all := records{requestIDs: map[string]bool{}}
	for _, m := range w.machines {
		if _, err := os.Stat(m.auditDir()); err != nil {
			continue // its node never started
		}
		w.verifyChains(m)
		if err := all.add(m.auditDir()); err != nil && slices.Contains(w.members, m) {
			w.fail("reading the audit log of %v: %v", m, err)
		}
	}
	for _, r := range w.clients.receipts {
		if !all.requestIDs[r.requestID] && r.sent > w.clients.excusedUntil {
			w.result.FailedAt = r.came
			w.fail("audit: no log has a record of %s, which %v answered at %.4f", r.what, r.from, r.came.Seconds())
		}
	}
	for _, key := range keys {
		if w.auditSync && !bytes.Contains(all.createKey, []byte(key)) {
			w.fail("audit: no log has a record of the creation of %s", key)
		}
	}
}

// verifyChains verifies a member's log, and its copies of the other members' logs. A former member may
// have had no chance to repair its log after a power failure.
func (w *world) verifyChains(m *machine) {
	if !slices.Contains(w.members, m) {
		return
	}
	dirs := []string{m.auditDir()}
	for _, other := range w.others(m) {
		dirs = append(dirs, must(filepath.Glob(filepath.Join(m.auditDir(), "nodes", other.id)))...)
	}
	for _, dir := range dirs {
		if _, err := audit.Verify(dir); err != nil {
			w.fail("audit: the chain in %s is broken: %v", dir, err)
		}
	}
}

func (all *records) add(dir string) error {
	r := audit.NewReader(dir, 0)
	defer r.Close()
	for {
		line, _, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		_, rest, _ := bytes.Cut(line, []byte(`"requestID":"`))
		id, _, _ := bytes.Cut(rest, []byte(`"`))
		all.requestIDs[string(id)] = true
		if bytes.Contains(line, []byte(`"eventName":"CreateKey"`)) {
			all.createKey = append(all.createKey, line...)
		}
	}
}
