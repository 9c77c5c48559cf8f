package auditcmd

import (
	"fmt"
	"regexp"
	"slices"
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

func TestOnlyTodaysDateIsLeftOut(t *testing.T) {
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

func TestRowsFitByLeavingOutTheLeast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		record := func(age time.Duration, role, operation, code string) string {
			return fmt.Sprintf(`{"userIdentity":{"type":"AssumedRole","accountId":"1","arn":"assumed-role/%[1]s/demo",`+
				`"sessionContext":{"sessionIssuer":{"arn":"role/%[1]s"}},"kmsdPerson":{"accountId":"1","userId":"AIDA","arn":"user/administrator"}},`+
				`"eventTime":%q,"eventName":%q,"errorCode":%q,"resources":[{"type":"AWS::KMS::Key","ARN":"key"}]}`,
				role, time.Now().Add(-age).UTC().Format(time.RFC3339), operation, code)
		}
		const day = 24 * time.Hour
		recent := record(0, "release-pipeline", "GetPublicKey", "AccessDenied")
		for name, c := range map[string]struct {
			records []string
			width   int
			want    string
		}{
			"wide":         {[]string{recent}, 120, `\n\S+ \S+  administrator as release-pipeline/demo .* alias/firmware-signing\n$`},
			"no date":      {[]string{recent}, 105, `ON\n\S+  administrator as release-pipeline/demo .* alias/firmware-signing\n$`},
			"short names":  {[]string{recent}, 95, `ON\n\S+  administrator as release-pipeline  .*  firmware-signing\n$`},
			"older":        {[]string{record(day, "reports", "Sign", "AccessDenied")}, 95, `ON\n\S+ \S+  administrator as reports  .*\n$`},
			"several days": {[]string{recent, record(day, "a", "Sign", "x"), record(day, "a", "Sign", "x")}, 95, `ON\n.*Get.*\n[\d-]{10}\n(\S+  adm.*\n){2}$`},
			"long cells":   {[]string{recent, record(0, "a", "GenerateDataKeyWithoutPlaintext", "DisabledException")}, 100, `ON\n(\S+  adm.*signing\n){2}$`},
		} {
			var out strings.Builder
			p := RecordPrinter{Out: &out, Table: true, width: c.width, Aliases: map[string]string{"key": "alias/firmware-signing"}}
			if err := p.Page(c.records); err != nil || !regexp.MustCompile(c.want).MatchString(out.String()) {
				t.Errorf("%s: got %v and:\n%s", name, err, &out)
			}
		}
	})
}

func TestOnlyARowsOwnLongCellMovesItsColumns(t *testing.T) {
	t.Parallel()
	record := func(who, operation, code, key string) string {
		text := fmt.Sprintf(`{"userIdentity":{"type":"IAMUser","userName":%q},"eventTime":"2026-12-01T10:00:00Z","eventName":%q,"errorCode":%q,`+
			`"resources":[{"type":"AWS::KMS::Key","ARN":%q}]}`, who, operation, code, key)
		return strings.Replace(text, `"errorCode":"",`, "", 1)
	}
	ordinary := []string{
		record("bob", "GetSecretValue", "", "prod/pay/orders"),
		record("bob", "GetSecretValue", "", "prod/pay/checkout/db"),
		record("checkout-in-the-second-datacenter", "GenerateDataKey", "", "aws/secretsmanager"),
	}
	for name, long := range map[string]string{
		"error code": record("bob", "GetSecretValue", "ResourceNotFoundException", "x"),
		"operation":  record("bob", "GenerateDataKeyPairWithoutPlaintext", "", "x"),
	} {
		var out strings.Builder
		p := RecordPrinter{Out: &out, Table: true, width: 100}
		for range 2 { // a later page must keep the columns
			if err := p.Page(append([]string{long}, ordinary...)); err != nil {
				t.Fatal(err)
			}
		}
		text := out.String()
		aligned := regexp.MustCompile(fmt.Sprintf(`(?m)^.{%d}ok +(prod|aws)/`, strings.Index(text, "ANSWER"))).FindAllString(text, -1)
		isMoved := func(start string) bool { return strings.LastIndexByte(start, ' ') != strings.Index(text, " ON\n") }
		if len(aligned) != 2*len(ordinary) || slices.ContainsFunc(aligned, isMoved) || strings.Contains(text, "\n ") {
			t.Errorf("with a long %s, got:\n%s", name, text)
		}
	}
}

func TestHeaderNamesTheZoneOfItsRows(t *testing.T) {
	t.Parallel()
	summer := time.Date(2026, 10, 25, 2, 59, 0, 0, time.FixedZone("CEST", 2*3600))
	winter := summer.Add(time.Minute).In(time.FixedZone("CET", 3600))
	for width, want := range map[int]string{
		100: `^TIME \(CET\) +WHO.*\n2026-10-25 02:00:00 .*\n.* 02:00:00 .*\nTIME \(CEST\) +WHO.*\n2026-10-25 02:59:00 .*\n$`,
		40:  `^CET +WHO.*\n(2026-10-25\n)?02:00:00 .*\n02:00:00 .*\nCEST +WHO.*\n02:59:00 .*\n$`,
	} {
		var out strings.Builder
		p := RecordPrinter{Out: &out, Table: true, width: width}
		for _, at := range []time.Time{winter, winter, summer} {
			p.pending = append(p.pending, row{time: at, who: "bob", shortWho: "bob", operation: "Sign", answer: "ok"})
		}
		if err := p.flush(); err != nil || !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("%d columns: got %v and:\n%s", width, err, &out)
		}
	}
}
