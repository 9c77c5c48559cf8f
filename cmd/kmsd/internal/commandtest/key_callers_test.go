package commandtest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestKeyShowDoesNotCountLookups(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "", "key show shop", `Callers, 35 days +none`)
		s.line(0, "x", "encrypt --key shop")
		s.line(0, "", "key show shop", `Callers, 35 days +\S+:root \(calls: 1, last use`)
	})
}

func TestKeyDeleteNamesEveryUserAndItsPeriod(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		out := admin.GetKeyActivityResponse{Since: time.Now(), Incomplete: true, Expired: true}
		for i := range 30 {
			op := admin.OperationCalls{Operation: "Decrypt", Cryptographic: true, Calls: 1, Errors: i / 26}
			out.Callers = append(out.Callers, admin.KeyCaller{Principal: fmt.Sprint("app-", i), Operations: []admin.OperationCalls{op}})
		}
		s.line(2, "no", "key delete shop"+s.replacingResponses("/v1/key-activity", out),
			`Callers +app-0 `, `app-25 .*\n +and 4 more`, `reaches back to 2000-01-01.*audit\.keep`)
	})
}

func TestKeyDisableDoesNotWaitForCallers(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		hanging := s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/key-activity" {
				node.ServeHTTP(w, r)
				return
			}
			s.line(0, "", "key show shop", "State +Disabled")
			<-r.Context().Done()
		})
		s.line(0, "", "key disable shop --yes --endpoint "+hanging, `Not checked +callers .* within 3s`, "shop is disabled")
		s.withoutRoute("/v1/key-activity")
		s.line(0, "", "key disable shop --yes", `Not checked +callers`, "shop is disabled")
	})
}

func TestKeyPolicyShowsTheReplay(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		set := s.setPolicyLine(s.line(0, "", "key policy shop").out)
		app := s.app(0, "create nightly --no-rights")
		s.line(0, "", "key share shop --app nightly")
		s.as(app, func() { s.line(0, "x", "encrypt --key shop") })
		const refused = `Would be refused +\S+/nightly: kms:GenerateDataKey \(calls: 1,(?s:.*)Continue`
		s.line(2, "no", set, `Replayed +the calls since 1999-11-27T00:00:00Z`, refused)
		s.asUserDenied(`["cloudtrail:*"]`, func() { s.line(2, "no", set, `Not replayed .*cloudtrail:LookupEvents`) })

		const route = "/v1/access/policy-replay"
		busy := admin.ReplayKeyPolicyResponse{UncheckedCalls: 12, Unchecked: []admin.UncheckedCaller{{Principal: "web", Operation: "Sign", Checked: 1, Calls: 9}}}
		s.line(2, "no", set+s.replacingResponses(route, busy), `Not checked +web: Sign \(calls: 8 of 9\)\nNot checked +others \(calls: 4\)\nWARNING +12 calls`)
		partial := admin.ReplayKeyPolicyResponse{Incomplete: true}
		s.line(2, "no", set+s.replacingResponses(route, partial), `Replayed +only the calls since`, `WARNING +Some calls are missing`)
		firstPage := admin.ReplayKeyPolicyResponse{NextMarker: "more", Oldest: new(time.Now())}
		s.line(2, "no", set+s.replacingResponses(route, firstPage), `Replayed +only the calls since 2000`)

		if r := s.line(0, "", set+" --yes"); strings.Contains(r.err, "Replayed") {
			t.Errorf("--yes waited for a replay: %s", r.err)
		}
	})
}

func TestKeyShowSaysWhyCallersMayBeMissing(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for _, c := range []struct {
			out  admin.GetKeyActivityResponse
			want string
		}{
			{admin.GetKeyActivityResponse{Incomplete: true, TimedOut: true}, "not all calls before 2000"},
			{admin.GetKeyActivityResponse{Incomplete: true}, "only reaches back to 2000.*lacks a part"},
			{admin.GetKeyActivityResponse{Incomplete: true, Expired: true, MoreCallers: true}, "audit.keep.*there are more callers"},
		} {
			c.out.Since = time.Now().UTC()
			s.line(0, "", "key show shop"+s.replacingResponses("/v1/key-activity", c.out), "Callers +may be incomplete: .*"+c.want)
		}
	})
}
