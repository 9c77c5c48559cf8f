package inventory

import (
	"fmt"
	"testing"
	"time"

	"github.com/kmsd/kmsd/trail"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestWriteInTwoLogsCountsOnce(t *testing.T) {
	t.Parallel()
	c := &collector{regions: map[string]bool{"": true}, writes: map[string]bool{}, texts: map[string]string{}}
	for _, id := range []string{"a", "b", "a"} {
		c.add(&trail.Event{ID: []byte(id)})
	}
	if len(c.calls) != 2 {
		t.Errorf("got %d calls", len(c.calls))
	}
}

// A truncated scan may have visited calls from before the time from which it is complete.
func TestSummaryKeepsThePeriodAndTheLatestCallers(t *testing.T) {
	t.Parallel()
	var calls []call
	for i := range 2000 {
		calls = append(calls, call{time: int64(i), operation: "Sign", principal: fmt.Sprint(i)})
	}
	out := &admin.GetKeyActivityResponse{Since: time.Unix(50, 0), Interval: "hour"}
	summarize(out, calls)
	if out.Operations[0].Calls != 1950 || len(out.Callers) != 1000 || out.Callers[999].Principal != "1000" || !out.MoreCallers {
		t.Errorf("got %+v and %d callers", out.Operations, len(out.Callers))
	}
}

func TestLaterCallersDoNotHideAUser(t *testing.T) {
	t.Parallel()
	calls := []call{{time: 1, operation: "Decrypt", principal: "payments-app"}}
	for i := range maxCallers {
		calls = append(calls, call{time: 2, operation: "Decrypt", principal: fmt.Sprint("refused-", i), failed: true},
			call{time: 3, operation: "DescribeKey", principal: fmt.Sprint("scanner-", i)})
	}
	out := &admin.GetKeyActivityResponse{Interval: "hour"}
	summarize(out, calls)
	if out.Callers[0].Principal != "payments-app" || out.Callers[1].Principal != "scanner-0" || !out.MoreCallers {
		t.Errorf("got %+v", out.Callers[:2])
	}
}
