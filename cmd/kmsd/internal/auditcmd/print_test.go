package auditcmd

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func recordOf(operation string) string {
	return fmt.Sprintf(`{"userIdentity":{"type":"IAMUser","userName":"bob"},"eventTime":"2026-12-01T10:00:00Z","eventName":%q,"readOnly":true}`, operation)
}

func TestColumnsAreMeasuredPastHiddenLookups(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	p := RecordPrinter{Out: &out, Table: true, hidesLookups: true, width: 100}
	for _, operation := range []string{"Sign", "GenerateDataKeyWithoutPlaintext"} {
		if err := p.Page([]string{recordOf("DescribeKey"), recordOf(operation)}); err != nil {
			t.Fatal(err)
		}
	}
	err := p.flush()
	lines := strings.Split(out.String(), "\n")
	if err != nil || len(lines) != 4 {
		t.Fatalf("got %v and:\n%s", err, &out)
	}
	for _, line := range lines[1:3] {
		if strings.Index(line, "ok") != strings.Index(lines[0], "ANSWER") {
			t.Errorf("the columns do not line up:\n%s", &out)
		}
	}
}

func TestOnlyTodaysDateMakesRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			age      time.Duration
			width    int
			hasDates bool
		}{{0, 100, true}, {0, 40, false}, {48 * time.Hour, 40, true}} {
			at := time.Now().Add(-c.age)
			record := strings.Replace(recordOf("Sign"), "2026-12-01T10:00:00Z", at.UTC().Format(time.RFC3339), 1)
			var out strings.Builder
			p := RecordPrinter{Out: &out, Table: true, width: c.width}
			if err := p.Page([]string{record}); err != nil || strings.Contains(out.String(), at.Format(time.DateOnly)) != c.hasDates {
				t.Errorf("%+v: got %v and:\n%s", c, err, &out)
			}
		}
	})
}

func TestTerminalsExplainAUserID(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	p := RecordPrinter{Out: &out, Table: true, width: 100}
	record := strings.Replace(recordOf("GetBackup"), `"userName":"bob"`, `"uid":"0"`, 1)
	if err := p.Page([]string{record}); err != nil || !strings.Contains(out.String(), "local user 0") {
		t.Errorf("got %v and:\n%s", err, &out)
	}
}
