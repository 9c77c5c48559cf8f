package main

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/kms"
)

const (
	searchedKey   = "arn:aws:kms:us-east-1:111111111111:key/1234abcd-12ab-34cd-56ef-1234567890ab"
	searchedAlias = "arn:aws:kms:us-east-1:111111111111:alias/orders"
)

// writeLog writes an audit log with the given records.
func writeLog(t *testing.T, dir string, records ...*audit.Record) {
	t.Helper()
	l, err := audit.Open(audit.Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range records {
		if err := l.Append(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

// recordOf returns the audit record of a call by user at the given minute.
func recordOf(id, name, user string, minute int, refused bool, on ...string) *audit.Record {
	r := &audit.Record{
		EventID: id, EventName: name, EventSource: audit.SourceKMS, Region: "us-east-1", Time: time.Date(2026, 12, 1, 10, minute, 0, 0, time.Local).UnixMilli(),
		Principal: kms.Principal{Type: kms.PrincipalUser, Account: "111111111111", ARN: "arn:aws:iam::111111111111:user/" + user, AccessKeyID: "AKIA" + user},
	}
	for _, arn := range on {
		r.Resources = append(r.Resources, audit.Resource{Account: "111111111111", ARN: arn})
	}
	if refused {
		r.Err = &kms.Error{Code: kms.CodeAccessDenied}
	}
	return r
}

// writeSearchableLogs creates a node's audit directory that includes a copy of another node's log.
func writeSearchableLogs(t *testing.T) (dir string) {
	dir = t.TempDir()
	writeLog(t, dir, recordOf("1", "CreateAlias", "ann", 1, false, searchedAlias, searchedKey), recordOf("2", "Decrypt", "bob", 3, false, searchedKey))
	writeLog(t, filepath.Join(dir, "nodes", "b"), recordOf("3", "Encrypt", "ann\x1b[2J", 2, true, searchedKey), recordOf("4", "ListKeys", "ann", 4, false))
	return dir
}

var printedIDs = regexp.MustCompile(`"eventID":"(\d+)"`)

func idsOf(out string) string {
	var ids []string
	for _, m := range printedIDs.FindAllStringSubmatch(out, -1) {
		ids = append(ids, m[1])
	}
	return strings.Join(ids, " ")
}

func TestAuditSearch(t *testing.T) {
	t.Parallel()
	dir := writeSearchableLogs(t)
	for flags, want := range map[string]string{
		"":                       "4 2 3 1",
		"--limit=0":              "4 2 3 1",
		"--key=alias/orders":     "2 3 1",
		"--key=" + searchedAlias: "2 3 1",
		"--key=1234abcd-12ab-34cd-56ef-1234567890ab --refused": "3",
		"--principal=ann":      "4 1",
		"--principal=user/bob": "2",
		"--principal=AKIAbob":  "2",
		"--principal=111111111111 --operation=kms:decrypt": "2",
		"--account=111111111111":                           "4 2 3 1",
		"--since=2026-12-01 --until=2026-12-01":            "4 2 3 1",
		"--since=2026-12-01T10:03:00Z --until=1999-01-01":  "",
		"--since -2h":        "",
		"--since=2026-12-02": "",
		"--until=2026-11-30": "",
	} {
		got := runCLI(t, slices.Concat([]string{"audit", "search", dir}, strings.Fields(flags))...)
		if got.code != cli.ExitOK || got.err != "" || idsOf(got.out) != want {
			t.Errorf("%s: got %s, code %d, %s, want %s", flags, idsOf(got.out), got.code, got.err, want)
		}
	}
	if got := runCLI(t, "audit", "search", dir, "--limit=2"); got.code != cli.ExitOK || idsOf(got.out) != "4 2" || !strings.Contains(got.err, "--limit=0 shows all") {
		t.Errorf("a truncated list: got %+v", got)
	}
	for _, wrong := range []string{"--since=soon", "--until=-x"} {
		if got := runCLI(t, "audit", "search", dir, wrong); got.code != cli.ExitUsage {
			t.Errorf("%s: got %+v", wrong, got)
		}
	}
	if got := runCLI(t, "audit", "search", filepath.Join(dir, "nothing")); got.code != cli.ExitFailed {
		t.Errorf("a missing directory: got %+v", got)
	}
}
