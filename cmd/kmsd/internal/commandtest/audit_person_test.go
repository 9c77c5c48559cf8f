package commandtest

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/auditcmd"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestSearchByPersonAndRegion(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", s.key)
		s.newSecret("scheduled", s.key)
		s.line(0, "v", "parameter put /far --region eu-north-1")
		s.asUserWith("bob", []string{"*"}, func() {
			s.line(0, "", "secret get db")
			s.line(0, "", "parameter get /far --region eu-north-1")
			if err := s.api().Call(t.Context(), "secretsmanager:RotateSecret", appInput{
				"SecretId": "scheduled", "ClientRequestToken": strings.Repeat("7", 32), "RotationRules": appInput{"AutomaticallyAfterDays": 30},
				"RotationLambdaARN": "arn:aws:lambda:" + testRegion + ":" + s.account + ":function:kmsd-random-password",
			}, nil); err != nil {
				t.Fatal(err)
			}
		})
		time.Sleep(10 * time.Second)
		const inRegion = " --user bob --region eu-north-1"
		s.inEachSearch(func(where string) {
			s.wantEvents(where+inRegion, "Decrypt GetParameter ")
			s.wantEvents(where+" --subject bob", "", `No audit record mentions the subject "bob"`)
			s.wantEvents(where+" --email bob", "", "verified email address")
		})

		const read = "audit search --values-read --user bob"
		s.wantEvents("--user bob --secret scheduled --operation GetSecretValue", "(GetSecretValue )+")
		got := s.line(0, "", read, "secret +db .* unchanged", "parameter +/far +eu-north-1 .* unchanged", "reaches back to 2")
		if strings.Contains(got.out, "scheduled") || strings.Contains(got.out, "Not searched") {
			t.Errorf("got %s", got.out)
		}
		s.line(0, "new", "secret put db")
		s.line(0, "new", "parameter put /far --region eu-north-1")
		s.line(0, "", read, "no read of a version that is still current", "secret +db .* changed", "parameter +/far .* changed")
		s.line(0, "", "secret rollback db")
		s.line(0, "", read+" --json", `"state": "unchanged"`)
		s.line(0, "", read+"b", `No audit record mentions the user "bobb"`)
		s.line(2, "", read+" --since today", "no filter")
		s.line(2, "", "audit search --values-read --principal bob", "needs --user")
		s.asUserWith("ann", nil, func() { s.line(3, "", read, "LookupEvents") })

		s.line(0, "", "explain bob GetSecretValue db", "also needs its key")
		if got := s.line(0, "", "explain ann GetSecretValue db", "denied"); strings.Count(got.out, "Decision") != 1 {
			t.Errorf("a second decision follows a denial:\n%s", got.out)
		}
	})
}

func TestAuditTableShowsAliases(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		next := s.newKey("deleted", appInput{})
		s.do("kms:UpdateAlias", appInput{"AliasName": "alias/shop", "TargetKeyId": next}, nil)
		s.do("kms:DeleteAlias", appInput{"AliasName": "alias/deleted"}, nil)
		page, err := s.root.Do(t.Context(), admin.SearchAudit, &admin.SearchAuditRequest{Operation: new("CreateKey")})
		if err != nil {
			t.Fatal(err)
		}
		folder, err := search.OpenFolder(t.Context(), filepath.Join(s.data, "audit"), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		recorded, err := server.RecordedAliases(t.Context(), folder.Search)
		if err != nil {
			t.Fatal(err)
		}
		for _, aliases := range []map[string]string{page.Aliases, recorded} {
			var table strings.Builder
			err := (&auditcmd.RecordPrinter{Out: &table, Table: true, Aliases: aliases}).Page(page.Records)
			if rows := strings.Split(table.String(), "\n"); err != nil || !strings.HasSuffix(rows[1], "alias/shop") || !strings.Contains(rows[2], " key/") {
				t.Errorf("got %v:\n%s", err, &table)
			}
		}
	})
}
