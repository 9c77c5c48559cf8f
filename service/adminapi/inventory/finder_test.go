package inventory_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/service/adminapi/inventory"
)

func TestAppendLowerAgreesWithToLower(t *testing.T) {
	t.Parallel()
	for _, s := range []string{"", "@AZ[`az{", "ÜBERWEISUNG", "İ\u212a ΣȺ", "A\xffB\xc3"} {
		if got := string(inventory.AppendLower(nil, s)); got != strings.ToLower(s) {
			t.Errorf("%q becomes %q", s, got)
		}
	}
}

func TestFinderDoesNotAllocate(t *testing.T) {
	f := inventory.NewFinder("tenant 7")
	if n := testing.AllocsPerRun(10, func() { f.In("Records of Tenant 7") }); n != 0 {
		t.Errorf("got %v allocations", n)
	}
}
