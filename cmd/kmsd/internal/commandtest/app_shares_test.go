package commandtest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestShowListsSharedKeys(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create pay --no-rights", "user create bob --team pay", "app create courier --no-rights", "app create idle --no-rights",
			"app create deploy --no-rights --github shop/api --branch main",
			"key share shop --app courier", "key share shop --app deploy --only encrypt", "key share shop --team pay", "key share shop --user bob --admin")
		for line, label := range map[string]string{
			"app show courier": `Shared key`, "app show deploy": `Shared key \(encrypt\)`, "team show pay": `Shared key`, "user show bob": `Shared key \(admin\)`,
		} {
			got := s.line(0, "", line, label+` +`+s.key+`\n`)
			if strings.Count(got.out, "Shared key") != 1 || strings.Contains(got.out, "Not listed") {
				t.Errorf("%s: got %+v", line, got)
			}
			s.line(0, "", line+" --json", `"key": ?"`+s.key, `"alias": ?"alias/shop"`, `"notListed": ?""`)
			s.onTerminal(line, label+` +(alias/)?shop\r?\n`)
		}
		s.wantAbsent(s.kmsd(0, "app show idle"), "Shared key", "Not listed")
	})
}

func TestShowSaysWhenSharesAreMissing(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "app create courier --no-rights", "key share shop --app courier")
		const show, none, some = "app show courier", `Not listed +shares of keys`, `Shared key .*\nNot listed +any other shares`
		for actions, reason := range map[string]string{
			`["cloudtrail:*"]`:                          `You lack cloudtrail:LookupEvents\.`,
			`["kms:ListKeys"]`:                          `You lack kms:ListKeys\.`,
			`["cloudtrail:*","kms:ListKeys"]`:           `You lack cloudtrail:LookupEvents and kms:ListKeys\.`,
			`["kms:GetKeyPolicy","kmsd:ExplainAccess"]`: `More keys may be shared`,
		} {
			records := s.recordsOf(func() {
				s.asUserDenied(actions, func() {
					s.wantAbsent(s.line(0, "", show, none), s.key, "Reason")
					s.onTerminal(show, none+`.*\nReason +`+reason)
					s.line(0, "", show+" --json", `"shares": ?\[\]`, `"notListed": ?"shares of keys`)
				})
			})
			if strings.Contains(records, "AccessDenied") {
				t.Errorf("without %s, the audit log has a denial:\n%s", actions, records)
			}
		}

		share := []appInput{{"key": s.key, "level": "use"}}
		for _, partial := range []appInput{{"shares": share, "notChecked": []string{"A key is hidden."}}, {"shares": share, "nextMarker": "invalid"}} {
			s.line(0, "", show+s.replacingResponses("/v1/people/report", partial), some)
		}
		hanging := s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/people/report" {
				<-r.Context().Done()
				return
			}
			node.ServeHTTP(w, r)
		})
		s.line(0, "", show+" --endpoint "+hanging, none)
		s.withoutRoute("/v1/people/report")
		s.line(0, "", show, none)
	})
}

func TestTerminalsGetSharesSortedByName(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "app create courier --no-rights")
		for name := range strings.FieldsSeq("f e d c b a") {
			s.all(0, "key create "+name, "key share "+name+" --app courier")
		}
		s.onTerminal("app show courier", `key +a\s+Shared key +b\s+Shared key +c\s+Shared key +d\s+Shared key +e\s+Shared key +f\s`)
	})
}

func TestJSONKeepsNotListedWhenSharesAreComplete(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create ops --no-rights", "user create bob --team ops", "app create courier --no-rights")
		for _, line := range []string{"team create pay --no-rights", "team update pay --key shop", "app update courier --key shop", "user update bob --auditor"} {
			s.line(0, "", line+" --json", `"notListed": ?""`)
		}
	})
}
