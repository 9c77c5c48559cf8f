package commandtest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/test/sweep"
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
		for _, actions := range []string{`["cloudtrail:*"]`, `["kms:ListKeys"]`, `["kms:GetKeyPolicy","kmsd:ExplainAccess"]`} {
			records := s.recordsOf(func() {
				s.asUserDenied(actions, func() {
					s.wantAbsent(s.line(0, "", show, none), s.key)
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
		s.behindOlderRelease("/v1/people/report")
		s.line(0, "", show, none)
	})
}
