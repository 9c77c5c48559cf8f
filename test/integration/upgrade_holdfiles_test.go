//go:build upgrade

package integration_test

import (
	"encoding/json"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kmsd/kmsd/test/kit/archives"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// indexedCalls is more than the 65,536 records that fill one file of the audit index.
const indexedCalls = 66_000

// workWhileHeld makes the nodes write every kind of local file again.
func (f *deployment) workWhileHeld(backups string) {
	t := f.t
	t.Helper()
	busy := f.members[2]
	snapshots := map[*member][]string{}
	for _, m := range f.members {
		snapshots[m] = m.files("raft/snapshots/*")
	}
	f.rotateRoot() // the nodes then erase the old key, with new snapshots and a new raft.db
	f.ok(busy.local("rotate-ca"))
	for _, cert := range busy.bundle() {
		f.trusted.AddCert(cert)
	}
	must(t, "distributing the CA bundle", 0, os.WriteFile(f.root.APICAFile, []byte(busy.local("ca").stdout), 0o600))
	f.ok(busy.local("rotate-ca", "--finish", "--yes"))
	busy.callMany(indexedCalls, "GenerateRandom", fields{"NumberOfBytes": 1})
	busy.finishAuditFile()

	moved := f.members[0] // it has old records
	moved.crash()
	ageTrail(t, filepath.Join(moved.data, "audit"), 100, 60, 40, 20, 10, 0)
	moved.env = append(moved.env, "KMSD_AUDIT_KEEP=30d")
	moved.cluster = testport.Addr(f.ports) // the others write peers.json
	moved.configure()
	moved.launch()
	moved.awaitReady()
	must(t, "stopping "+busy.name, 0, busy.Stop())

	busy.seal += ".new"
	f.ok(busy.run("seal", "change", "--to", "file:"+busy.seal))
	busy.configure()
	busy.launch()
	busy.awaitReady()

	for _, m := range f.members {
		poll(t, pollInterval, "a new snapshot on "+m.name, func() bool {
			return slices.ContainsFunc(m.files("raft/snapshots/*"), func(s string) bool { return !slices.Contains(snapshots[m], s) })
		})
		poll(t, pollInterval, "an index file on "+m.name, func() bool { return len(m.files("audit/index/*/*.idx")) > 0 })
	}
	poll(t, pollInterval, "audit files to be compressed and deleted", func() bool {
		return len(moved.files("audit/*.gz")) == 2 && len(moved.files("audit/*.jsonl")) == 2
	})
	poll(t, pollInterval, "an automatic backup", func() bool {
		found, _ := filepath.Glob(filepath.Join(backups, "*.backup")) // the pattern is valid
		return len(found) > 0
	})
}

// finishAuditFile makes calls with large records until the member begins another audit file.
func (m *member) finishAuditFile() {
	m.f.t.Helper()
	key, _ := create(m.f.t, m.f.kms(m))
	large := fields{"KeyId": key, "NumberOfBytes": 1, "EncryptionContext": fields{"filler": strings.Repeat("x", 4000)}}
	for len(m.files("audit/audit-*")) < 2 && !m.f.t.Failed() {
		m.callMany(500, "GenerateDataKey", large)
	}
}

// callMany makes at least n calls that succeed.
func (m *member) callMany(n int, operation string, body fields) {
	const callers = 8
	c := m.values()
	x := c.exchange("kms", operation, body)
	var all sync.WaitGroup
	deadline := time.Now().Add(10 * waitTimeout)
	for range callers {
		all.Go(func() {
			for done := 0; done*callers < n; {
				status, answer, err := x.Ask(m.f.t.Context(), c.web, "https://"+m.api, time.Now())
				if status == http.StatusOK {
					done++
				} else if time.Now().After(deadline) {
					m.f.t.Errorf("after %d calls: %d %s, %v", done*callers, status, answer, err)
					return
				}
			}
		})
	}
	all.Wait()
}

// heldRecords is what the nodes derive from their audit logs.
type heldRecords struct {
	region   string
	created  archives.Events // the CreateKey events of the Region
	requests int             // in the usage report
}

// records returns what all members agree on, once they do.
func (f *deployment) records() (all heldRecords) {
	f.t.Helper()
	poll(f.t, 5*pollInterval, "the members to agree on their records", func() bool {
		all = f.members[0].records(f.region)
		return !slices.ContainsFunc(f.members[1:], func(m *member) bool { return m.records(f.region) != all })
	})
	if all.created.Count == 0 || all.requests < indexedCalls {
		f.t.Fatalf("the members have the records %+v", all)
	}
	return all
}

func (m *member) records(region string) heldRecords {
	t := m.f.t
	t.Helper()
	r := m.local("audit", "search", filepath.Join(m.data, "audit"), "--operation", "CreateKey", "--json", "--limit=0")
	m.f.ok(r)
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(r.stdout)), func(line string) bool {
		return !strings.Contains(line, `"`+region+`"`)
	})
	out := heldRecords{region: region, created: archives.EventsIn(t, strings.Join(lines, ""))}
	var usage archives.Usage
	m.f.json(m.local("usage", "--json"), &usage)
	for _, line := range usage.Usage {
		out.requests += line.Requests.Plain
	}
	return out
}

// wantRecords checks that every member's program verifies all audit logs and finds the earlier events,
// and that it has neither lost the many calls nor counted them again.
func (f *deployment) wantRecords(before heldRecords) {
	t := f.t
	t.Helper()
	for _, m := range f.members {
		for _, dir := range append(m.files("audit"), m.files("audit/nodes/*")...) {
			f.ok(m.local("audit", "verify", dir))
		}
		got := m.records(before.region)
		if got.created != before.created || got.requests < before.requests || got.requests >= before.requests+indexedCalls {
			t.Errorf("%s has the records %+v, earlier %+v", m.name, got, before)
		}
		m.wantLookup(before)
	}
}

// wantLookup searches through the running node, which uses its index.
func (m *member) wantLookup(before heldRecords) {
	m.f.t.Helper()
	c, found := m.values(), map[string]bool{}
	body := fields{"LookupAttributes": []fields{{"AttributeKey": "EventName", "AttributeValue": "CreateKey"}}}
	for more := true; more; {
		x := c.exchange("cloudtrail", "LookupEvents", body)
		x.Region = before.region
		var page struct {
			Events    []struct{ EventID string }
			NextToken string
		}
		poll(m.f.t, pollInterval, "LookupEvents", func() bool {
			status, answer, err := x.Ask(m.f.t.Context(), c.web, "https://"+m.api, time.Now())
			return err == nil && status == http.StatusOK && json.Unmarshal([]byte(answer), &page) == nil
		})
		for _, e := range page.Events {
			found[e.EventID] = true
		}
		body["NextToken"], more = page.NextToken, page.NextToken != ""
	}
	if len(found) != before.created.Count {
		m.f.t.Errorf("LookupEvents on %s finds %d events, want %d", m.name, len(found), before.created.Count)
	}
}

// wantNoDamage checks that no running program has reported a file as damaged or moved one aside.
func (f *deployment) wantNoDamage() {
	t := f.t
	t.Helper()
	for _, m := range f.members {
		for line := range strings.Lines(m.Stderr.String()) {
			if strings.Contains(line, "damaged") || strings.Contains(line, "unknown field") {
				t.Errorf("%s logs: %s", m.name, line)
			}
		}
		_ = filepath.WalkDir(m.data, func(path string, _ fs.DirEntry, _ error) error { // files come and go
			if strings.Contains(filepath.Base(path), ".damaged") {
				t.Errorf("%s has moved a file aside: %s", m.name, path)
			}
			return nil
		})
	}
}
