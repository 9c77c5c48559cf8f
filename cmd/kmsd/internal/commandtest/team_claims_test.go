package commandtest

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

const (
	bossAddress     = "boss@example.com"
	losesSignIn     = "lose sign-in"
	unverifiedEmail = "admits unverified email addresses"
)

var repairCommand = regexp.MustCompile(`kmsd (team update .*--require-verified-email.*)`)

// setUpClaim returns the result of kmsd sso setup for firstIssuer.
func (s *appSite) setUpClaim(claim string, texts ...string) result {
	s.t.Helper()
	return s.kmsd(0, "sso setup --client kmsd --issuer "+firstIssuer+" --endpoint "+s.env["AWS_ENDPOINT_URL"]+" --groups-claim "+claim, texts...)
}

// storeUnverifiedTrust gives a team the trust policy that stored data may have for the claim Email.
func (s *appSite) storeUnverifiedTrust(team, issuer, audiences string) {
	s.t.Helper()
	policy := fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["sts:AssumeRoleWithWebIdentity"],
		"Principal":{"Federated":"arn:aws:iam::%s:oidc-provider/%s"},
		"Condition":{"StringEquals":{"%[2]s:aud":[%s]},"ForAnyValue:StringEquals":{"%[2]s:Email":[%[4]q,"o'neil@example.com"]}}}]}`,
		s.account, strings.TrimPrefix(issuer, "https://"), audiences, bossAddress)
	s.do("iam:UpdateAssumeRolePolicy", appInput{"RoleName": "team-" + team, "PolicyDocument": policy}, nil)
}

func TestTeamAdmitsOnlyVerifiedAddresses(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.useIssuer(firstIssuer)
		s.kmsd(0, "team create shop --key shop")
		for _, claim := range []string{"email", "EMAIL"} {
			s.setUpClaim(claim, losesSignIn)
			s.wantAbsent(s.kmsd(0, "team update shop --remove-group ada@example.com --group "+bossAddress, losesSignIn), unverifiedEmail)
			s.wantAbsent(s.kmsd(0, "team update shop --group ada@example.com"), "Warning")
			for _, verified := range []any{true, "true"} {
				s.wantWorking(true, s.signIn("boss", map[string]any{"email": bossAddress, "email_verified": verified}))
			}
			for _, claims := range []map[string]any{
				{"email": bossAddress},
				{"email": bossAddress, "email_verified": false},
				{"email": bossAddress, "email_verified": "false"},
				{"email": bossAddress, "email_verified": nil},
				{"email": bossAddress, "email_verified": 1},
				{"email": bossAddress, "email_verified": []string{"false", "true"}},
				{"email": bossAddress, "Email_Verified": true},
				{"email": bossAddress, "email_ver\u0130fied": true},
				{"email": bossAddress, "email_verified": false, "EMAIL_VERIFIED": true},
				{"email": "eve@example.com", "email_verified": true},
				{"email": "eve@example.com", "email_verified": true, "Email": bossAddress},
				{"email": []string{"eve@example.com", bossAddress}, "email_verified": true},
				{"Email": bossAddress, "email_verified": true},
			} {
				if got := s.signIn("eve", claims); !strings.Contains(got.err, "Not authorized") {
					t.Errorf("%v: got the error %q, want a denial", claims, got.err)
				}
			}
		}
		s.kmsd(0, "team create other --key shop --group a --groups-claim email --audience kmsd --issuer "+secondIssuer, losesSignIn)
		s.kmsd(0, "policy review", "No findings")
	})
}

func TestTeamWithUnverifiedAddressesIsRecognized(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const create = "team create shop --key shop --group o'neil@example.com --group " + bossAddress
		stranger := map[string]any{"email": bossAddress}
		s.useIssuer(firstIssuer)
		s.setUpClaim("Email")
		s.kmsd(0, create)
		s.storeUnverifiedTrust("shop", firstIssuer, `"kmsd"`)
		s.kmsd(0, "team list", bossAddress)
		s.wantAbsent(s.setUpClaim("Email", "the team shop "+unverifiedEmail, s.account+": kmsd team update shop"), "other settings")
		for _, line := range []string{create, "team show shop", "team update shop --read-secrets a/"} {
			s.kmsd(0, line, bossAddress, unverifiedEmail)
		}
		for _, flags := range []string{"--group ada@example.com", "--remove-group o'neil@example.com", "--require-verified-email --read-secrets b/"} {
			s.storeUnverifiedTrust("shop", firstIssuer, `"kmsd"`)
			s.kmsd(0, "team update shop --dry-run "+flags, losesSignIn)
			s.wantWorking(true, s.signIn("eve", stranger))
			s.wantAbsent(s.kmsd(0, "team update shop "+flags, losesSignIn, "Existing sessions"), unverifiedEmail)
			s.wantWorking(false, s.signIn("eve", stranger))
		}
		s.wantAbsent(s.setUpClaim("Email"), "the team shop")
	})
}

// The teams are in another account than single sign-on, and have another issuer and two clients.
func TestPrintedCommandRepairsUnverifiedAddresses(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.useIssuer(firstIssuer)
		operator := result{}
		for name, value := range s.env {
			operator.out += name + "=" + value + "\n"
		}
		review := func(text string) (r result) {
			s.as(operator, func() { r = s.kmsd(0, "policy review", text) })
			return r
		}
		member := func(client string, verified bool) result {
			return s.signIn("ann", map[string]any{"iss": secondIssuer, "aud": client, "email": bossAddress, "email_verified": verified})
		}
		s.useNewAccount()
		s.do("iam:CreateOpenIDConnectProvider", appInput{"Url": secondIssuer, "ClientIDList": []string{"kmsd", "other"}}, nil)
		for _, team := range []string{"shop", "-a"} {
			s.kmsd(0, "team create --key shop -- "+team)
			s.storeUnverifiedTrust(team, secondIssuer, `"kmsd","other"`)
		}
		policy := "arn:aws:iam::" + s.account + ":policy/kmsd-team/kmsd-team-shop"
		s.do("iam:CreatePolicyVersion", appInput{"PolicyArn": policy, "PolicyDocument": s.allowing("kms:DescribeKey"), "SetAsDefault": true}, nil)
		s.kmsd(0, "team update shop --require-verified-email --dry-run", "second.invalid:email_verified")
		s.wantWorking(true, member("kmsd", false))

		shown := repairCommand.FindString(s.kmsd(0, "team show shop", unverifiedEmail).err)
		for _, command := range repairCommand.FindAllStringSubmatch(review("the account "+s.account+": "+shown+"\n").out, -1) {
			s.kmsd(0, command[1], losesSignIn, "o'neil@example.com")
			s.wantAbsent(s.kmsd(0, command[1]), losesSignIn, unverifiedEmail)
		}
		review("No findings")
		s.wantWorking(true, member("kmsd", true), member("other", true))
		s.wantWorking(false, member("kmsd", false), member("other", false))

		s.do("iam:UpdateAssumeRolePolicy", appInput{"RoleName": "team-shop", "PolicyDocument": s.trustingAccount()}, nil)
		s.kmsd(1, "team update shop --require-verified-email", "edited by other means")
	})
}

// useNewAccount continues as the root user of a new account, which has its own key "shop".
func (s *appSite) useNewAccount() {
	var created struct{ AccessKeyID, SecretAccessKey string }
	s.account = "444455556666"
	decodeResult(s.t, s.kmsd(0, "account create --json --account-id "+s.account+" --endpoint "+s.env["AWS_ENDPOINT_URL"]), &created)
	s.useKey(created.AccessKeyID, created.SecretAccessKey)
	s.root = s.api()
	s.key = s.newKey("shop", appInput{})
}

func TestClaimThatPeopleChooseHasAWarning(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const warning = "people can choose the value of the claim Nickname"
		s.useIssuer(firstIssuer)
		s.wantAbsent(s.setUpClaim("groups"), "Warning")
		s.setUpClaim("Nickname", warning)
		for _, line := range []string{
			"create shop --key shop --group a --dry-run", "create shop --key shop --group a", "update shop --group b", "show shop",
		} {
			s.kmsd(0, "team "+line, warning)
		}
		s.kmsd(2, "team update shop --require-verified-email", "only for a team")
		s.wantAbsent(s.kmsd(0, "team update shop --remove-group a --remove-group b --dry-run"), warning)
	})
}
