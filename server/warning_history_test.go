package server

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cluster"
)

func TestOnlyContainedCopiesWithoutAnAuditLogMayBeDeleted(t *testing.T) {
	t.Parallel()
	for kept, want := range map[cluster.KeptCopy]bool{
		{Path: "/volume/node/before-recovery", Contained: true}: true,
		{Path: "/volume/node/before-recovery"}:                  false,
		{Path: "/volume/removed-1", Contained: true}:            false,
		{Path: "/volume/removed-1"}:                             false,
	} {
		fix := keptCopyWarning(kept, "/volume/removed-*").Command
		if strings.Contains(fix, "rm -r") != want {
			t.Errorf("%+v: the fix is %s", kept, fix)
		}
	}
}
