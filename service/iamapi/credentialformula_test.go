package iamapi_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// No name and no path becomes a formula when a spreadsheet opens the report.
func TestCredentialReportHasNoFormulas(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	for _, name := range []string{"=1+1", "+1+1", "-1+1", "@A1"} {
		ask(t, s, testkit.Root, "CreateUser", "UserName", name)
	}
	ask(t, s, testkit.Root, "CreateUser", "UserName", "ann", "Path", "/;=1+1;/")
	report, arn := strings.Join(credentialReport(t, s), "\n"), ",arn:aws:iam::"+testkit.Account+":user/"
	for _, want := range []string{"'=1+1" + arn + "=1+1,", "'+1+1" + arn, "'-1+1" + arn, "'@A1" + arn, "ann" + arn + ";'=1+1;/ann,"} {
		if !strings.Contains(report, "\n"+want) {
			t.Errorf("no line begins with %s:\n%s", want, report)
		}
	}
}
