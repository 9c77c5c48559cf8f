// Package testaudit writes and receives audit logs for tests. It is not part of the product.
package testaudit

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// The resources in the records of WriteSearchableLogs.
const (
	Key   = "arn:aws:kms:us-east-1:111111111111:key/1234abcd-12ab-34cd-56ef-1234567890ab"
	Alias = "arn:aws:kms:us-east-1:111111111111:alias/orders"
)

// WriteLog writes an audit log with the given records.
func WriteLog(t *testing.T, dir string, records ...*audit.Record) {
	t.Helper()
	l, err := store.Open(store.Config{Dir: dir})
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

// Record returns the audit record of a call by user at the given minute.
func Record(id, name, user string, minute int, refused bool, on ...string) *audit.Record {
	r := &audit.Record{
		EventID: id, EventName: name, EventSource: audit.SourceKMS, Region: "us-east-1", Time: time.Date(2026, 12, 1, 10, minute, 0, 0, time.Local).UnixMilli(),
		Principal: awstypes.Principal{Type: awstypes.PrincipalUser, Account: "111111111111", ARN: "arn:aws:iam::111111111111:user/" + user, AccessKeyID: "AKIA" + user},
	}
	for _, arn := range on {
		r.Resources = append(r.Resources, audit.Resource{Account: "111111111111", ARN: arn})
	}
	if refused {
		r.Err = &awstypes.Error{Code: awstypes.CodeAccessDenied}
	}
	return r
}

// WriteSearchableLogs creates a node's audit directory that includes a copy of another node's log.
func WriteSearchableLogs(t *testing.T) (dir string) {
	dir = t.TempDir()
	WriteLog(t, dir, Record("1", "CreateAlias", "ann", 1, false, Alias, Key), Record("2", "Decrypt", "bob", 3, false, Key))
	WriteLog(t, filepath.Join(dir, "nodes", "b"), Record("3", "Encrypt", "ann\x1b[2J", 2, true, Key), Record("4", "ListKeys", "ann", 4, false))
	return dir
}

var printedIDs = regexp.MustCompile(`"eventID":"(\d+)"`)

// EventIDs returns the IDs of printed records, separated by spaces.
func EventIDs(out string) string {
	var ids []string
	for _, m := range printedIDs.FindAllStringSubmatch(out, -1) {
		ids = append(ids, m[1])
	}
	return strings.Join(ids, " ")
}
