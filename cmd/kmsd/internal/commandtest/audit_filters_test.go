package commandtest

import (
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/auditcmd"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

var eventName = regexp.MustCompile(`"eventName":"(\w+)"`)

// wantEvents matches the names of a search's events, each followed by a space, and further patterns against its output.
func (s *appSite) wantEvents(flags, want string, patterns ...string) result {
	s.t.Helper()
	got := s.line(0, "", "audit search "+flags, patterns...)
	names := ""
	for _, match := range eventName.FindAllStringSubmatch(got.out, -1) {
		names += match[1] + " "
	}
	if !regexp.MustCompile("^" + want + "$").MatchString(names) {
		s.t.Errorf("%s: got %q, want %q", flags, names, want)
	}
	return got
}

// inEachSearch runs check with the arguments that search a directory, all accounts, and an auditor's own account.
func (s *appSite) inEachSearch(check func(where string)) {
	check(filepath.Join(s.data, "audit"))
	check("--all-accounts")
	s.asUserWith("auditor", []string{"cloudtrail:LookupEvents"}, func() { check("") })
}

// withoutRoute makes the node refuse the calls of one route.
func (s *appSite) withoutRoute(route string) {
	s.env["AWS_ENDPOINT_URL"] = s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == route {
			r.URL.Path += "-unknown"
		}
		node.ServeHTTP(w, r)
	})
}

func TestSearchByValueFindsMoves(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", s.key)
		s.putParameter("db", s.key)
		s.do("iam:CreateUser", appInput{"UserName": "db"}, nil)
		next := s.newKey("next", appInput{})
		s.line(0, "", "key move-values shop --to next")
		s.inEachSearch(func(where string) {
			s.wantEvents(where+" --secret db", "MoveSecrets CreateSecret ")
			s.wantEvents(where+" --parameter db", "MoveParameters PutParameter ")
			s.wantEvents(where+" --secret db --operation kms:encrypt --key "+next, "Encrypt ")
			s.wantEvents(where+" --secret bd", "", `No audit record mentions the secret "bd"`)
		})
	})
}

func TestSearchByOutcome(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(3, "", "key show absent")
		s.asUserWith("ann", nil, func() { s.line(3, "", "secret list") })
		// The built-in function cannot rotate a binary value.
		s.do("secretsmanager:CreateSecret", appInput{"Name": "seed", "SecretBinary": []byte{0}}, nil)
		s.do("secretsmanager:RotateSecret", appInput{
			"SecretId": "seed", "ClientRequestToken": strings.Repeat("7", 32), "RotationRules": appInput{"AutomaticallyAfterDays": 30},
			"RotationLambdaARN": "arn:aws:lambda:" + testRegion + ":" + s.account + ":function:kmsd-random-password",
		}, nil)
		time.Sleep(10 * time.Second)
		const denied = "(RotationFailed )+ListSecrets "
		s.inEachSearch(func(where string) {
			s.wantEvents(where+" --refused", denied+"DescribeKey ")
			s.wantEvents(where+" --denied", denied)
		})

		var table strings.Builder
		printer := auditcmd.RecordPrinter{Out: &table, Table: true}
		if err := printer.Page(strings.Split(s.line(0, "", "audit search --secret seed").out, "\n")); err != nil {
			t.Fatal(err)
		}
		for _, row := range []string{"RotationFailed +failed", "root via Secrets Manager +GetSecretValue +ok", "root +RotateSecret +ok"} {
			if !regexp.MustCompile(row).MatchString(table.String()) {
				t.Errorf("no row matches %q:\n%s", row, &table)
			}
		}
	})
}

func TestAuditorsSearchRunsOnTheNode(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for range 510 {
			s.do("kms:Encrypt", appInput{"KeyId": s.key, "Plaintext": []byte("x")}, nil)
		}
		s.asUserWith("auditor", []string{"cloudtrail:LookupEvents"}, func() {
			s.wantEvents("--key shop --limit 0", "(Encrypt ){510}CreateAlias CreateKey ", "Not searched: other keys")
			s.wantEvents("--principal user/auditor", "((CheckAccess|GetCallerIdentity) )+(SearchEvents ){2}((CheckAccess|GetCallerIdentity) )+")
			if got := s.wantEvents("--limit 1 --key "+s.key, "Encrypt "); strings.Contains(got.err, "Not searched") {
				t.Errorf("a search by key is marked as partial: %s", got.err)
			}
			s.line(3, "", "audit search --until -100d", "nothing was searched.*An operator with kmsd:SearchAudit")
			s.wantEvents("--since -100d --until -89d", "")
			s.line(3, "", "audit search --operation Decrpt", "no operation")
			s.line(3, "", "audit search --key alias/shpo", "shpo")
		})
	})
}

func TestAuditSearchRefusesWhatCannotFindAnything(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("prod/db", s.key)
		s.newSecret("odd/", s.key)
		s.inEachSearch(func(where string) {
			search := "audit search " + where
			for _, filter := range []string{"--secret prod/", "--secret prod/*/db", "--parameter /prod/", "--key prod/", "--principal team/"} {
				s.line(2, "", search+" "+filter, "takes no prefix")
			}
			s.wantEvents(where+" --secret odd/ --operation CreateSecret", "CreateSecret ")
			s.wantEvents(where+" --secret odd/ --operation DeleteSecret", "")
			s.wantEvents(where+" --secret typo", "", "No audit record mentions")

			s.line(2, "", search+" --since -1h --until -2h", "is after --until")
			s.line(2, "", search+" --since 2999-01-01", "is in the future")
			s.line(2, "", search+" --since 2999-01-01 --invalid-credentials", "is in the future")
			s.wantEvents(where+" --secret prod/db --operation CreateSecret --since yesterday --until 2999-01-01", "CreateSecret ")
			s.wantEvents(where+" --secret prod/db --since -2h --until -2h", "")
			s.wantEvents(where+" --secret prod/db --since "+time.Now().Add(time.Minute).Format(time.RFC3339), "")
		})
	})
}
