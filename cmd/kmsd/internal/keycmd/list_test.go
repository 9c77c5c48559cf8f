package keycmd

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/wire/admin"
)

func TestEachBatchOfKeysCountsOnce(t *testing.T) {
	t.Parallel()
	all := &admin.ListKeyInventoryResponse{Unreadable: map[string]int{}}
	for _, p := range []struct {
		keys, total int
		next        string
	}{{2, 3, "a"}, {1, 3, "b"}, {0, 0, "c"}, {1, 1, ""}} {
		addKeyPage(all, &admin.ListKeyInventoryResponse{
			Keys: make([]admin.InventoryKey, p.keys), Total: p.total, Examined: 10, Partial: true, NextMarker: p.next,
			Unreadable: map[string]int{"kms:DescribeKey": 2},
		})
	}
	var notes strings.Builder
	if err := printKeyNotes(&notes, all, false); err != nil || all.Total != 4 || all.Examined != 30 ||
		!strings.HasPrefix(notes.String(), "kms:DescribeKey is denied on 6 keys") || !strings.Contains(notes.String(), "batches") {
		t.Errorf("got %+v with the notes %q, %v", all, notes.String(), err)
	}
}

func TestDeniedColumnsOfAKey(t *testing.T) {
	t.Parallel()
	row := keyRow(&admin.InventoryKey{KeyID: "id", Denied: []string{"kms:GetKeyLastUsage", "kms:ListResourceTags"}})
	if got, want := strings.Join(row, " "), "id - - - - (denied) - - - (denied) -"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
