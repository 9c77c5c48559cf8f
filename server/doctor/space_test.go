package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/audit/store"
)

// The state and the automatic backups keep growing after the operator has applied the fix.
func TestSuggestedAuditLimitLasts(t *testing.T) {
	t.Parallel()
	const available = 24 << 30
	var keep store.Retention
	_, suggestion, _ := strings.Cut(judgeLimit(keep, 3, available)[0].Fix, "400d, ")
	if _, err := fmt.Sscanf(suggestion, "%dMiB]", &keep.Bytes); err != nil {
		t.Fatal(err)
	}
	keep.Bytes <<= 20
	if got := judgeLimit(keep, 3, available*0.9); len(got) > 0 {
		t.Errorf("with a tenth less space: %v", got)
	}
}

func TestGrowthOnFullDisk(t *testing.T) {
	t.Parallel()
	logs := []store.Forecast{{PerDay: 2000, Final: 1 << 30}}
	for usable, want := range map[float64]string{0: "while the volume is full", 1000: "KiB a day"} {
		if got := judgeGrowth(logs, usable).Text; !strings.Contains(got, want) {
			t.Errorf("with %v bytes: got %q, want %q", usable, got, want)
		}
	}
}
