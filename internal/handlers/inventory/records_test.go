package inventory

import (
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/trail"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestLaterCallersDoNotHideAUser(t *testing.T) {
	t.Parallel()
	out := &admin.GetKeyActivityResponse{Interval: "hour"}
	s := newSummary(out)
	add := func(time int64, g trail.CallGroup) { s.add(&trail.CallerRow{Group: &g, Calls: 1, LastTime: time}) }
	add(1, trail.CallGroup{Name: "Decrypt", ARN: "payments-app"})
	for i := range maxCallers {
		add(2, trail.CallGroup{Name: "Decrypt", ARN: fmt.Sprint("refused-", i), ErrorCode: "AccessDenied"})
		add(3, trail.CallGroup{Name: "DescribeKey", ARN: fmt.Sprint("scanner-", i)})
	}
	s.finish()
	if out.Callers[0].Principal != "payments-app" || out.Callers[1].Principal != "scanner-0" || len(out.Callers) != 1000 || !out.MoreCallers {
		t.Errorf("got %+v", out.Callers[:2])
	}
}

func TestOmittedDetailsAreReported(t *testing.T) {
	t.Parallel()
	for arn, isSecret := range map[string]bool{"arn:aws:kms:r:1:key/k": false, "arn:aws:secretsmanager:r:1:secret:s": true} {
		out := &admin.GetKeyActivityResponse{KeyARN: arn, Interval: "hour"}
		s := newSummary(out)
		s.add(&trail.CallerRow{Group: &trail.CallGroup{ARN: "role"}, Detail: trail.DetailOthers, Calls: 1})
		s.finish()
		if len(out.Callers) != 1 || out.MoreCallers != isSecret || out.MoreWorkloads == isSecret {
			t.Errorf("got %+v", out)
		}
	}
}
