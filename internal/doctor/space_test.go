package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/audit"
)

// The state and the automatic backups keep growing after the operator has applied the fix.
func TestSuggestedAuditLimitLasts(t *testing.T) {
	t.Parallel()
	const available = 24 << 30
	var keep audit.Keep
	_, suggestion, _ := strings.Cut(judgeLimit(keep, 3, available)[0].Fix, "400d, ")
	if _, err := fmt.Sscanf(suggestion, "%dMiB]", &keep.Bytes); err != nil {
		t.Fatal(err)
	}
	keep.Bytes <<= 20
	if got := judgeLimit(keep, 3, available*0.9); len(got) > 0 {
		t.Errorf("with a tenth less space: %v", got)
	}
}
