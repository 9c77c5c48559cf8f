package server_test

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/test/kit/testaudit"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestSearchByAliasFindsEveryKeyThatItHasNamed(t *testing.T) {
	t.Parallel()
	var records []*audit.Record
	for i, event := range []string{"CreateAlias", "UpdateAlias", "DeleteAlias", "RestoreBackup"} {
		key := fmt.Sprint(testaudit.Key, i)
		records = append(records, testaudit.Record(event, event, "ann", i, false, testaudit.Alias, key))
		records = append(records, testaudit.Record(fmt.Sprint(i), "Decrypt", "bob", i, false, key))
	}
	dir := t.TempDir()
	testaudit.WriteLog(t, dir, append(records, testaudit.Record("9", "Decrypt", "bob", 9, false, testaudit.Key))...)
	folder, err := search.OpenFolder(t.Context(), dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	q, err := server.AuditQuery(t.Context(), folder.Search, nil, &admin.SearchAuditRequest{Key: new("alias/orders"), Operation: new("Decrypt")})
	if err != nil {
		t.Fatal(err)
	}
	out, err := server.NextRecords(t.Context(), folder.Search, q)
	if err != nil {
		t.Fatal(err)
	}
	if got := testaudit.EventIDs(fmt.Sprint(out.Records)); got != "3 2 1 0" {
		t.Errorf("found the records %q, want 3 2 1 0", got)
	}
}
