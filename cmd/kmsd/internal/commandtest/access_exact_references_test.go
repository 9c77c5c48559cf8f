package commandtest

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func policyFor(principal, action, more string) string {
	return fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":%q},"Action":%q%s}]}`, principal, action, more)
}

func TestExactDryRunReportsWhatNamesTheIdentity(t *testing.T) {
	sweep.Long(t)
	for line, resource := range map[string]string{
		"app create a --no-rights":  "user/kmsd-app/a",
		"team create a --no-rights": "role/kmsd-team/team-a",
		"user create a --no-rights": "user/kmsd-user/a",
	} {
		t.Run(line, func(t *testing.T) {
			withAppSite(t, func(t *testing.T, s *appSite) {
				principal := "arn:aws:iam::" + s.account + ":" + resource
				auditor := s.kmsd(0, "user create audrey --auditor")
				s.newSecret("db", "")
				kind, _, _ := strings.Cut(line, " ")
				s.all(0, line+" --exact", "key share shop --"+kind+" a")
				s.as(auditor, func() { s.exact(0, line+" --dry-run") })

				s.do("secretsmanager:PutResourcePolicy", appInput{
					"SecretId": "db", "ResourcePolicy": policyFor(principal, "secretsmanager:GetSecretValue", `,"Resource":"*"`),
				}, nil)
				s.do("kms:CreateGrant", appInput{"KeyId": s.key, "GranteePrincipal": principal, "Operations": []string{"Decrypt"}}, nil)
				s.do("iam:CreateRole", appInput{"RoleName": "boss", "AssumeRolePolicyDocument": policyFor(principal, "sts:AssumeRole", "")}, nil)
				s.do("kms:PutKeyPolicy", appInput{
					"KeyId": s.newKey("private", appInput{}), "Policy": policyFor(principal, "kms:*", `,"Resource":"*"`), "BypassPolicyLockoutSafetyCheck": true,
				}, nil)
				parameter := "arn:aws:ssm:" + testRegion + ":" + s.account + ":parameter/host"
				s.do("ssm:PutParameter", appInput{"Name": "/host", "Value": "v", "Type": "String", "Tier": "Advanced"}, nil)
				s.do("ssm:PutResourcePolicy", appInput{
					"ResourceArn": parameter, "Policy": policyFor(principal, "ssm:GetParameter", `,"Resource":"`+parameter+`"`),
				}, nil)
				s.as(auditor, func() {
					s.exact(cli.ExitDiffers, line+" --dry-run", "! named by secret policy db", "! named by key grant shop",
						"! named by trust policy role boss", "! named by key policy private", "! named by parameter policy /host")
				})
				s.withoutRoute("/v1/people/report")
				s.exact(0, line)
			})
		})
	}
}

func TestExactDryRunFindsARolesSessionsAndATeamsGroup(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const job, team = "app create job --no-rights --audience kmsd --subject a --issuer " + firstIssuer, "team create pay --no-rights"
		s.all(0, job+" --exact", team+" --exact")
		session := "arn:aws:sts::" + s.account + ":assumed-role/job/nightly"
		s.do("kms:CreateGrant", appInput{"KeyId": s.key, "GranteePrincipal": session, "Operations": []string{"Decrypt"}}, nil)
		s.exact(cli.ExitDiffers, job+" --dry-run", "! named by key grant shop")
		s.exact(0, team+" --dry-run")

		var group struct {
			ID string `xml:"Group>GroupId"`
		}
		s.do("iam:GetGroup", appInput{"GroupName": "team-pay"}, &group)
		members := `,"Resource":"*","Condition":{"ForAnyValue:StringEquals":{"kmsd:PrincipalGroupIds":"` + group.ID + `"}}`
		s.do("kms:PutKeyPolicy", appInput{"KeyId": s.key, "Policy": policyFor("*", "kms:*", members), "BypassPolicyLockoutSafetyCheck": true}, nil)
		s.exact(cli.ExitDiffers, team+" --dry-run", "! named by key policy shop")
	})
}

func TestExactDryRunTakesNoIncompleteSearchForAMatch(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const line = "app create a --no-rights --exact"
		s.newSecret("db", "")
		s.all(0, line, line+" --dry-run")
		for _, action := range []string{"kms:ListKeys", "secretsmanager:GetResourcePolicy", "iam:ListRoles"} {
			s.asUserDenied(`["`+action+`"]`, func() {
				s.kmsd(cli.ExitDiffers, line+" --dry-run", "not searched", "You may not list or read")
				s.kmsd(0, line)
			})
		}
		s.asUserDenied(`["cloudtrail:LookupEvents"]`, func() {
			s.kmsd(cli.ExitRefused, line+" --dry-run --key pay/ --json", `"Not searched"`, `"Keys below"`, "cloudtrail:LookupEvents")
		})
		s.withoutRoute("/v1/people/report")
		s.kmsd(cli.ExitRefused, line+" --dry-run", "not searched")
	})
}

func TestExactDryRunNamesANodeThatIsTooOld(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const line = "app create a --no-rights --exact"
		s.kmsd(0, line)
		s.env["AWS_ENDPOINT_URL"] = s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/people/report" {
				node.ServeHTTP(w, r)
				return
			}
			w.Header().Set("x-amzn-RequestId", "request") // as f8cddcc2 answers
			w.WriteHeader(http.StatusBadRequest)
			_, _ = io.WriteString(w, `{"__type":"SerializationException","message":"Payload contains an unknown member"}`)
		})
		s.kmsd(cli.ExitRefused, line+" --dry-run", "not searched", "upgrade the nodes first")
	})
}
