package commandtest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/manual"
)

func TestAuditorCanRunTheManualsCommands(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("prod/pay/checkout/db", s.key)
		s.all(0, "team create pay --key shop --read-secrets prod/pay/", "app create billing --key shop", "key create idle",
			"key alias shop prod/pay/orders")
		s.as(s.kmsd(0, "user create bob --team pay"), func() {
			s.line(0, "x", "encrypt --key shop")
			s.kmsd(3, "key disable shop --yes")
		})
		answers := map[string]string{
			"kmsd key list":                                          "alias/shop",
			"kmsd key list --unused-since 90d":                       `"total": 0`, // all keys are newer
			"kmsd key list --rotation=false":                         "alias/shop",
			"kmsd key show prod/pay/orders":                          "bob",
			"kmsd explain --who PutKeyPolicy prod/pay/orders":        ":root",
			"kmsd secret list":                                       "prod/pay/checkout/db",
			"kmsd explain --who GetSecretValue prod/pay/checkout/db": "user/kmsd-user/bob",
			"kmsd user list":                                         `"lastUsed"`,
			"kmsd app list":                                          `"credentials"`,
			"kmsd team list":                                         "bob",
			"kmsd team show pay":                                     "secret:prod/pay/",
			"kmsd audit search --user bob":                           "GenerateDataKey",
			"kmsd audit search --key prod/pay/orders --since -30d":   "CreateAlias",
			"kmsd audit search --denied":                             "user/kmsd-user/bob",
		}
		table := manual.Section(t, manual.AccessReview, "An auditor's questions")
		s.as(s.kmsd(0, "user create eve --auditor"), func() {
			for _, match := range regexp.MustCompile("`(kmsd .*?)`").FindAllStringSubmatch(table, -1) {
				command := match[1]
				got := s.line(0, "", strings.TrimPrefix(command, "kmsd ")+" --json")
				if answers[command] == "" || !strings.Contains(got.out, answers[command]) || strings.Contains(got.err, "Warning") {
					t.Errorf("%s: got %+v, want %q", command, got, answers[command])
				}
				delete(answers, command)
			}
			mustWork(t, s.api().Call(t.Context(), "iam:GetCredentialReport", appInput{}, nil))
		})
		if len(answers) > 0 {
			t.Errorf("the manual lacks %v", answers)
		}
	})
}

func TestSearchFailsIfThePeriodsRecordsAreGone(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		auditor := s.kmsd(0, "user create eve --auditor")
		time.Sleep(time.Minute)
		early := " --until " + time.Now().Format(time.RFC3339)
		s.wantEvents("--operation CreateKey"+early, "CreateKey ")
		s.stop()
		files, _ := filepath.Glob(filepath.Join(s.data, "audit", "audit-*"))
		for _, file := range files {
			mustWork(t, os.Remove(file))
		}
		time.Sleep(time.Minute)
		s.serve()
		s.env["AWS_ENDPOINT_URL"] = "https://" + s.testNode.api
		check := func() {
			s.line(1, "", "audit search"+early, "no record of that period.*An operator can search the other nodes")
			s.wantEvents("--operation Sign --until now", "", "Not searched")
		}
		check()
		s.line(1, "", "audit search "+filepath.Join(s.data, "audit")+early, "no record of that period")
		auditor.out += "AWS_ENDPOINT_URL=" + s.env["AWS_ENDPOINT_URL"] + "\n"
		s.as(auditor, check)
	})
}
