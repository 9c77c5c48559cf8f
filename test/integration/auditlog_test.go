package integration_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// TestOldRecords gives a node 100 days of audit log. The node compresses the old files, and deletes
// them once a retention period is set. The log can be verified throughout.
func TestOldRecords(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	m := f.members[0]
	for range 20 {
		_, err := f.kms(m).GenerateRandom(t.Context(), &kms.GenerateRandomInput{NumberOfBytes: aws.Int32(1)})
		must(t, "making a record", 0, err)
	}
	m.stopWithOldRecords()
	dir := filepath.Join(m.data, "audit")
	ageTrail(t, dir, 100, 60, 40, 20, 10, 0)
	verified := func() string {
		r := m.run("audit", "verify", dir)
		f.ok(r)
		return r.stdout
	}
	if shown := verified(); !strings.Contains(shown, "Records    1 to ") {
		t.Errorf("before anything was done, audit verify says\n%s", shown)
	}

	m.launch()
	poll(t, pollInterval, "the old files to be compressed", func() bool { return len(trailFiles(t, dir, ".gz")) == 4 && len(trailFiles(t, dir, ".jsonl")) == 2 })
	if shown := verified(); !strings.Contains(shown, "Records    1 to ") {
		t.Errorf("after compression, audit verify says\n%s", shown)
	}
	if err := m.Stop(); err != nil {
		t.Fatal(err)
	}

	m.env = append(m.env, "KMSD_AUDIT_KEEP=30d")
	m.launch()
	m.awaitReady()
	// A file's last record is as old as the next file: that of 40 days ago lasts until 20 days ago.
	poll(t, pollInterval, "files of more than 30 days to be deleted", func() bool { return len(trailFiles(t, dir, ".gz")) == 2 })
	if shown := verified(); !strings.Contains(shown, "Records    5 to ") {
		t.Errorf("after deletion, audit verify says\n%s", shown)
	}
	if got, want := m.recipients("DeleteAuditRecords"), []string{f.root.AccountID}; !slices.Equal(got, want) {
		t.Errorf("the deletion is recorded for %v, want %v", got, want)
	}
}

// stopWithOldRecords stops a cluster's only member, and dates its first four audit records 60 days ago.
func (m *member) stopWithOldRecords() {
	t := m.f.t
	t.Helper()
	if err := m.Stop(); err != nil {
		t.Fatal(err)
	}
	path := trailFiles(t, filepath.Join(m.data, "audit"), ".jsonl")[0]
	text, err := os.ReadFile(path)
	must(t, "reading the log", text, err)
	old := `"eventTime":"` + time.Now().UTC().AddDate(0, 0, -60).Format(time.RFC3339)
	hash := func(line string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(line))) }
	lines, was, is := strings.Split(string(text), "\n"), "", ""
	for i, line := range lines {
		if lines[i] = strings.Replace(line, was, is, 1); i < 4 { // each has the hash of the one before
			lines[i] = regexp.MustCompile(`"eventTime":"[^"]+`).ReplaceAllString(lines[i], old)
		}
		was, is = hash(line), hash(lines[i])
	}
	must(t, "writing the log", 0, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
}

// ageTrail splits an audit log's only file into files of two records, with the remainder in the
// last, and dates them the given numbers of days ago.
func ageTrail(t *testing.T, dir string, days ...int) {
	t.Helper()
	whole := trailFiles(t, dir, ".jsonl")
	if len(whole) != 1 {
		t.Fatalf("the log has the files %v, want one", whole)
	}
	text, err := os.ReadFile(whole[0])
	must(t, "reading the log", text, err)
	must(t, "removing the log", 0, os.Remove(whole[0]))
	must(t, "making the node forget that file", 0, os.RemoveAll(dir+"-state"))
	lines := bytes.SplitAfter(text, []byte("\n"))
	for i, ago := range days {
		part := lines[2*i:]
		if i < len(days)-1 {
			part = part[:2]
		}
		begun := time.Now().UTC().AddDate(0, 0, -ago).Format("20060102T150405Z")
		name := fmt.Sprintf("audit-%020d-%s.jsonl", 2*i+1, begun)
		must(t, "writing the log", 0, os.WriteFile(filepath.Join(dir, name), bytes.Join(part, nil), 0o600))
	}
}

// trailFiles returns the paths of an audit log's files of one kind, in order.
func trailFiles(t *testing.T, dir, kind string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "audit-*"+kind))
	must(t, "listing the log", files, err)
	return files
}

// copyEnd finds the last record of a copy in the output of "kmsd audit verify --members".
var copyEnd = regexp.MustCompile(` matches up to record (\d+)`)

// compareCopies lets the command compare a node's log, and one that was cut off, with the copies on
// the other nodes. The copies can be far behind the log, so the cut is made where they end.
func (c *cluster) compareCopies(t *testing.T, data string) {
	t.Helper()
	env := []string{"AWS_ACCESS_KEY_ID=" + c.accessKey, "AWS_SECRET_ACCESS_KEY=" + c.secretKey, "AWS_EC2_METADATA_DISABLED=true"}
	// compare repeats the command while it leaves out members that were too slow to report.
	compare := func(dir string) (r result) {
		poll(t, pollInterval, "the members to report their copies", func() bool {
			r = runCommand(t, env, "audit", "verify", dir, "--members", "--endpoint", c.nodes[0].endpoint)
			return !strings.Contains(r.stdout, "Not compared") && !strings.Contains(r.stderr, "no other member has reported")
		})
		return r
	}
	own := filepath.Join(data, "node0", "audit")
	whole := compare(own)
	ends := copyEnd.FindAllStringSubmatch(whole.stdout, -1)
	if whole.code != 0 || len(ends) != 2 {
		t.Fatalf("a whole log: %+v", whole)
	}
	copied, err := strconv.Atoi(ends[0][1])
	must(t, "reading the end of a copy", copied, err)
	cut := copyFirstRecords(t, own, copied-1)
	if r := compare(cut); r.code != 1 || !strings.Contains(r.stderr, "the newest records are missing") {
		t.Errorf("a log that lacks record %d: %+v", copied, r)
	}
}

// copyFirstRecords copies the first records of an audit log to a new directory, which it returns.
func copyFirstRecords(t *testing.T, dir string, records int) string {
	t.Helper()
	out := t.TempDir()
	for _, file := range trailFiles(t, dir, ".jsonl") {
		if records == 0 {
			break
		}
		text, err := os.ReadFile(file)
		must(t, "reading the log", text, err)
		lines := slices.Collect(bytes.Lines(text))
		lines = lines[:min(len(lines), records)]
		records -= len(lines)
		must(t, "copying the log", 0, os.WriteFile(filepath.Join(out, filepath.Base(file)), bytes.Join(lines, nil), 0o600))
	}
	return out
}
