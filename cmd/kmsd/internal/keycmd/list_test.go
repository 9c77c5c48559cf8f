package keycmd

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/wire/admin"
)

func TestDeniedColumnsOfAKey(t *testing.T) {
	t.Parallel()
	row := keyRow(&admin.InventoryKey{KeyID: "id", Denied: []string{"kms:GetKeyLastUsage", "kms:ListResourceTags"}})
	if got, want := strings.Join(row, " "), "id - - - - (denied) - - - (denied) -"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
