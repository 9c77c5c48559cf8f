package commandtest

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const (
	onlyAccessKey  = "with only an access key"
	revokeSessions = "kmsd account revoke-sessions"
)

// signInWith signs in a member of the group dev. The arguments are the names and values of further claims.
func (s *appSite) signInWith(pairs ...any) result {
	claims := map[string]any{"groups": []string{"dev"}}
	for i := 0; i < len(pairs); i += 2 {
		claims[pairs[i].(string)] = pairs[i+1]
	}
	return s.signIn("ann", claims)
}

func (s *appSite) trustPolicy(team string) string {
	var out struct {
		Text string `xml:"Role>AssumeRolePolicyDocument"`
	}
	s.do("iam:GetRole", appInput{"RoleName": "team-" + team}, &out)
	return out.Text
}

func TestTeamRequiresEveryClaim(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.useIssuer(firstIssuer)
		s.kmsd(0, "team create shop --key shop --group dev")
		earlier := s.signInWith("amr", []string{"pwd"})
		s.kmsd(0, "team update shop --require-claim amr=mfa", "Required claim", "amr=mfa", revokeSessions)
		s.wantAbsent(s.kmsd(0, "team update shop --require-claim amr=mfa"), revokeSessions, "Warning")
		s.wantWorking(true, earlier, s.signInWith("amr", []string{"pwd", "mfa"}), s.signInWith("amr", "mfa"))
		s.wantWorking(false, s.signInWith(), s.signInWith("acr", "mfa"), s.signInWith("amr", "mfa", "groups", "other"))
		for _, amr := range []any{nil, "", "pwd mfa", true, []string{}, []string{""}, []string{"pwd"}, []string{"MFA"}, []string{"*"}, []any{"mfa", 1}} {
			s.wantWorking(false, s.signInWith("amr", amr))
		}
		s.wantWorking(false, s.signInWith("amr", "pwd", "AMR", "mfa"))
		s.kmsd(0, "account revoke-sessions --yes --endpoint "+s.env["AWS_ENDPOINT_URL"])
		s.wantWorking(false, earlier)

		both := []string{"hwk", "mfa"}
		s.kmsd(0, "team update shop --require-claim amr=hwk --require-claim acr=urn:loa:2=a")
		s.wantWorking(true, s.signInWith("amr", both, "acr", "urn:loa:2=a"))
		s.wantWorking(false, s.signInWith("amr", "hwk", "acr", "urn:loa:2=a"), s.signInWith("amr", "mfa", "acr", "urn:loa:2=a"))
		for _, acr := range []any{nil, "", "urn:loa:2", []string{}, map[string]any{"a": "urn:loa:2=a"}} {
			s.wantWorking(false, s.signInWith("amr", both, "acr", acr))
		}
		s.kmsd(0, "policy review", "No findings")

		s.kmsd(0, "team update shop --remove-claim amr=hwk --remove-claim amr=mfa --remove-claim acr=urn:loa:2=a --require-claim acr=2")
		s.wantWorking(true, s.signInWith("acr", "2"), s.signInWith("acr", 2))
		s.kmsd(0, "team update shop --remove-claim amr=mfa", "nothing to remove", "acr=2")
		s.wantAbsent(s.kmsd(0, "team update shop --remove-claim acr=2"), "Required claim")
		s.wantWorking(true, s.signInWith())
	})
}

func TestRequiredClaimSurvivesOtherChanges(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const create = "team create shop --key shop"
		wantRequired := func(more ...any) {
			t.Helper()
			s.wantWorking(false, s.signInWith(more...))
			s.wantWorking(true, s.signInWith(append(more, "amr", "mfa")...))
		}
		s.all(0, create+" --require-claim amr=mfa", create+" --require-claim amr=mfa")
		s.kmsd(1, create, "other settings")
		s.kmsd(0, "policy review", "No findings")
		s.useIssuer(firstIssuer)
		for _, line := range []string{
			"team update shop --group dev", "team update shop --group ops --read-secrets a/", "team update shop --remove-group ops",
			"team update shop --own pay/ --policy KmsdAuditor", "policy refresh --yes",
		} {
			s.kmsd(0, line)
			wantRequired()
		}
		s.wantAbsent(s.kmsd(0, "team update shop --remove-group dev", "amr=mfa"), "edited")
		s.kmsd(0, "team list --json", `"requiredClaims"`, "amr=mfa")
		s.wantWorking(false, s.signInWith("amr", "mfa"))
		s.kmsd(0, "team update shop --group dev")
		wantRequired()

		const elsewhere = " --audience kmsd --issuer " + secondIssuer
		s.kmsd(0, "team update shop --group dev"+elsewhere)
		wantRequired("iss", secondIssuer)
		s.kmsd(0, "team update shop --remove-group dev --group "+bossAddress+" --groups-claim email"+elsewhere)
		s.kmsd(0, "team update shop --require-verified-email")
		wantRequired("iss", secondIssuer, "email", bossAddress, "email_verified", true)

		// The groups and the requirement share a claim, and both apply.
		s.kmsd(0, "team update shop --remove-group "+bossAddress+" --group hwk --groups-claim amr"+elsewhere)
		s.wantWorking(false, s.signInWith("iss", secondIssuer, "amr", "hwk"), s.signInWith("iss", secondIssuer, "amr", "mfa"))
		s.wantWorking(true, s.signInWith("iss", secondIssuer, "amr", []string{"hwk", "mfa"}))

		s.kmsd(0, "team create plain --key shop")
		s.kmsd(1, "team create plain --key shop --require-claim amr=mfa", "other settings")
	})
}

func TestBadRequiredClaimChangesNothing(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.kmsd(0, "team create shop --key shop --require-claim acr=2")
		before := s.trustPolicy("shop")
		for value, problem := range map[string]string{
			"mfa": "amr=VALUE", "amr=": "amr=VALUE", "=mfa": "amr=VALUE", "AMR=mfa": "amr=VALUE", "groups=dev": "amr=VALUE",
			"amr=mfa,otp": "without commas", "amr=*": "wildcards", "amr=m?a": "wildcards", "amr=${aws:userid}": "variables",
			"amr=\x1b[2J": "exact value", "amr=" + strings.Repeat("a", 256): "255", "acr=3 --require-claim acr=2": "only one acr",
		} {
			s.kmsd(2, "team update shop --read-secrets new/ --require-claim "+value, problem)
			s.kmsd(2, "team create other --key shop --require-claim "+value, problem)
		}
		s.kmsd(2, "team update shop --require-claim acr=3", "--remove-claim")
		s.kmsd(2, "team update shop --remove-claim acr", "--remove-claim takes")
		s.kmsd(2, "team update shop --remove-claim acr=2 --require-claim acr=2", "the same value")
		s.wantAbsent(s.kmsd(0, "team show shop"), "new/")
		s.wantAbsent(s.kmsd(0, "team list"), "other")
		if after := s.trustPolicy("shop"); after != before || after == "" {
			t.Errorf("the trust policy changed from %q to %q", before, after)
		}
	})
}

func TestRequiredClaimWarnsOfLocalMembers(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.kmsd(0, "team create shop --key shop")
		bob := s.kmsd(0, "user create bob --team shop")
		s.wantAbsent(bob, "Warning")
		for _, flags := range []string{" --dry-run", " --dry-run --read-secrets a/", ""} {
			s.kmsd(0, "team update shop --require-claim amr=mfa"+flags, onlyAccessKey+": bob", "--remove-team shop")
		}
		s.wantWorking(true, bob)
		s.kmsd(0, "team show shop --json", `"warnings"`, onlyAccessKey)
		s.kmsd(0, "user create eve --team shop", "requires amr=mfa, but eve")
		s.wantAbsent(s.kmsd(0, "user update eve --remove-team shop"), onlyAccessKey)
		s.kmsd(0, "user update eve --team shop", "requires amr=mfa, but eve")
	})
}

func TestManualsDenyOnAccessKeys(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		policy := manual.Block(t, manual.Section(t, "docs/use/sso.md", "Require a second factor"), "json")
		s.useIssuer(firstIssuer)
		s.do("iam:CreatePolicy", appInput{"PolicyName": "NoAccessKeys", "PolicyDocument": policy}, nil)
		s.kmsd(0, "team create shop --policy AdministratorAccess --group dev --require-claim amr=mfa")
		s.as(s.signInWith("amr", "mfa"), func() {
			s.kmsd(0, "user create first --admin")
			s.kmsd(0, "team update shop --policy NoAccessKeys")
			for _, line := range []string{"user create second --admin", "user create third --admin --invite", "user rotate first", "app create web --key shop"} {
				if got := s.run(strings.Fields(line)...); got.code == 0 || !strings.Contains(got.err, "iam:CreateAccessKey") {
					t.Errorf("%s: got %+v, want a denial", line, got)
				}
			}
			s.all(0, "team update shop --remove-policy NoAccessKeys", "user rotate first")
		})
	})
}

func TestRefusedLoginPrintsAMRAndACR(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		signsInWith := func(amr, acr any) { s.provider.behave(providerQuirks{claims: map[string]any{"amr": amr, "acr": acr}}) }
		s.administer("team update shop --require-claim amr=mfa")
		s.login(cli.ExitRefused, "no team.*no amr and no acr", "")
		signsInWith([]string{"pwd"}, "1")
		const printed = `the amr \["pwd"\] and the acr "1"`
		for _, flags := range []string{"", "--device", "--team shop", "--role arn:aws:iam::" + s.server.created.Account + ":role/kmsd-team/team-shop"} {
			s.login(cli.ExitRefused, printed, flags)
		}
		signsInWith([]string{"\x1b[2J\u009b\u202e\n"}, strings.Repeat("é", 3000))
		got := s.login(cli.ExitRefused, `the acr "é{199}…`, "")
		if strings.ContainsAny(got.err, "\x1b\u009b\u202e") {
			t.Errorf("got control characters in %q", got.err)
		}
		signsInWith(7, nil)
		s.login(cli.ExitFailed, "the amr 7, no acr", "")

		signsInWith([]string{"pwd", "mfa"}, nil)
		s.login(cli.ExitOK, "team-shop", "")
		s.age(50 * time.Minute)
		s.credentials(cli.ExitOK, "SessionToken")
		signsInWith([]string{"pwd"}, "1")
		s.age(50 * time.Minute)
		s.credentials(cli.ExitRefused, printed)

		s.administer("team create web --no-rights --group shop")
		s.login(cli.ExitUsage, "team shop does not admit you.*"+printed, "")
	})
}

func TestRequiredClaimThatDoesNotFit(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.useIssuer(firstIssuer)
		line := "team create shop --key shop"
		for i := range 40 {
			line += fmt.Sprintf(" --group %036d", i)
		}
		s.kmsd(0, line)
		for _, more := range []string{"", " --policy KmsdAuditor"} {
			s.kmsd(cli.ExitRefused, "team update shop --require-claim amr=mfa"+more, "do not fit", "fewer groups")
		}
		s.wantAbsent(s.kmsd(0, "team show shop"), "amr=mfa", "KmsdAuditor")
		line = "team update shop --require-claim amr=mfa"
		for i := range 10 {
			line += fmt.Sprintf(" --remove-group %036d", i)
		}
		s.kmsd(0, line, "Required claim")
	})
}

// An update can fail after any of its calls.
func TestRequiredClaimPrecedesNewRights(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.useIssuer(firstIssuer)
		s.kmsd(0, "team create shop --key shop --group dev")
		var policyAtAttachment string
		endpoint := s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			if bytes.Contains(body, []byte("AttachRolePolicy")) && policyAtAttachment == "" {
				policyAtAttachment = s.trustPolicy("shop")
			}
			node.ServeHTTP(w, r)
		})
		s.kmsd(0, "team update shop --policy KmsdAuditor --require-claim amr=mfa --endpoint "+endpoint, revokeSessions)
		if !strings.Contains(policyAtAttachment, "mfa") {
			t.Errorf("the role got its rights under the trust policy %q", policyAtAttachment)
		}
	})
}
