package commandtest

import (
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// editionText returns a released policy, such as "owner-2", for the test's account and Region.
func (s *appSite) editionText(name string) string {
	text, err := os.ReadFile("../../../../wire/apis/rights/testdata/editions/" + name + ".json")
	mustWork(s.t, err)
	return strings.NewReplacer("123456789012", s.account, "us-east-1", testRegion, "eu-west-1", "ap-south-1").Replace(string(text))
}

func (s *appSite) appPolicy(name string) string {
	return "arn:aws:iam::" + s.account + ":policy/kmsd-app/kmsd-app-" + name
}

func (s *appSite) payPolicy() string {
	return ownership.Prefix{Name: "pay/", Region: testRegion}.PolicyARN(s.account)
}

func (s *appSite) storePolicy(arn, text string) {
	s.t.Helper()
	s.do("iam:CreatePolicyVersion", appInput{"PolicyArn": arn, "PolicyDocument": text, "SetAsDefault": true}, nil)
}

// storedPolicy returns a managed policy without line breaks.
func (s *appSite) storedPolicy(arn string) string {
	s.t.Helper()
	var out struct {
		Version  string `xml:"Policy>DefaultVersionId"`
		Document string `xml:"PolicyVersion>Document"`
	}
	s.do("iam:GetPolicy", appInput{"PolicyArn": arn}, &out)
	s.do("iam:GetPolicyVersion", appInput{"PolicyArn": arn, "VersionId": out.Version}, &out)
	text, err := url.PathUnescape(out.Document)
	mustWork(s.t, err)
	return strings.ReplaceAll(text, "\n", "")
}

func (s *appSite) wantPolicy(arn, text string) {
	s.t.Helper()
	var got, want any
	stored := s.storedPolicy(arn)
	mustWork(s.t, errors.Join(json.Unmarshal([]byte(stored), &got), json.Unmarshal([]byte(text), &want)))
	if !reflect.DeepEqual(got, want) {
		s.t.Errorf("%s is\n%s\nwant\n%s", arn, stored, text)
	}
}

// makeEarlier gives an application that reads secrets the text of the last edition, and returns it.
func (s *appSite) makeEarlier(app string) string {
	text := strings.ReplaceAll(s.storedPolicy(s.appPolicy(app)), `"secretsmanager:GetResourcePolicy",`, "")
	s.storePolicy(s.appPolicy(app), text)
	return text
}

func TestOnlyARefreshRaisesTheEdition(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		newest := map[string]string{"reader-1": "reader-3", "reader-2": "reader-3", "writer-2": "writer-3"}
		for name := range newest {
			s.app(0, "create "+name+" --no-rights")
			s.storePolicy(s.appPolicy(name), s.editionText(name))
			s.app(0, "update "+name+" --read-secrets more/", "kmsd policy refresh")
			s.app(0, "update "+name+" --remove-secret more/")
			s.wantPolicy(s.appPolicy(name), s.editionText(name))
		}
		const createRole = "create ci --read-secrets a/ --subject a --issuer https://a.invalid"
		s.app(0, createRole)
		earlier := s.makeEarlier("ci")
		s.app(0, createRole)
		s.wantPolicy(s.appPolicy("ci"), earlier)

		s.kmsd(0, "team create pay --own pay/")
		s.wantPolicy(s.payPolicy(), s.editionText("owner-3"))
		s.storePolicy(s.payPolicy(), s.editionText("owner-2"))
		s.kmsd(0, "team create pay --own pay/", "kmsd policy refresh")
		s.kmsd(0, "team update pay --own pay/ --key shop")
		s.wantAbsent(s.kmsd(0, "team update pay --own pay/ --dry-run"), "ssm:DeleteParameters")
		s.kmsd(0, "policy refresh --dry-run", "secretsmanager:BatchGetSecretValue", "application ci", "team pay",
			"These gain iam:ListAttachedRolePolicies, iam:ListGroupsForUser, kmsd:ExplainAccess, ssm:DeleteParameters:")
		s.line(cli.ExitUsage, "no\n", "policy refresh")
		s.wantPolicy(s.payPolicy(), s.editionText("owner-2"))

		s.line(0, "yes\n", "policy refresh", "5 of 5")
		s.wantPolicy(s.payPolicy(), s.editionText("owner-3"))
		for name, want := range newest {
			s.wantPolicy(s.appPolicy(name), s.editionText(want))
		}
		s.kmsd(0, "policy refresh", "nothing to refresh")
		s.wantAbsent(s.kmsd(0, "team show pay"), "refresh")
		s.all(0, "team delete pay --yes", "app delete ci --yes", "app delete reader-1 --yes", "app delete reader-2 --yes", "app delete writer-2 --yes")
		s.wantNoIdentities()
	})
}

func TestRefreshSkipsWhatIsNotItsOwn(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.invite("bob")
		person := appInput{"UserName": "bob", "PolicyName": "kmsd-person"}
		s.storeEarlierPersonPolicy("bob")
		s.all(0, "team create pay --own pay/", "user create eve --no-rights")
		for _, name := range []string{"edited", "shared", "bounding", "full", "racing", "plain"} {
			s.app(0, "create "+name+" --read-secrets a/ --key shop")
			s.makeEarlier(name)
		}
		earlier := s.storedPolicy(s.appPolicy("plain"))
		edited := strings.Replace(earlier, `"kms:Encrypt",`, "", 1)
		kept := map[string]string{
			s.appPolicy("edited"): edited, s.appPolicy("shared"): earlier, s.appPolicy("bounding"): earlier, s.payPolicy(): s.editionText("owner-2"),
			s.appPolicy("full"): strings.Replace(earlier, s.key, s.key+strings.Repeat("a", 6144-len(earlier)), 1),
		}
		for arn, text := range kept {
			s.storePolicy(arn, text)
		}
		s.do("iam:AttachUserPolicy", appInput{"UserName": "eve", "PolicyArn": s.appPolicy("shared")}, nil)
		s.do("iam:AttachUserPolicy", appInput{"UserName": "eve", "PolicyArn": s.payPolicy()}, nil)
		s.do("iam:PutUserPermissionsBoundary", appInput{"UserName": "eve", "PermissionsBoundary": s.appPolicy("bounding")}, nil)
		var before, after struct{ PolicyDocument string }
		s.do("iam:GetUserPolicy", person, &before)

		got := s.answerAfter("policy refresh", func() { s.storePolicy(s.appPolicy("racing"), edited) })
		s.wantPrinted(got, cli.ExitFailed, `(?s)racing: it has changed.*1 of 2`)
		s.line(0, "", "policy refresh", `(?s)no room.*full.*also used.*bounding.*shared.*team pay.*was edited.*edited.*racing`)
		kept[s.appPolicy("racing")] = edited
		for arn, text := range kept {
			s.wantPolicy(arn, text)
		}
		s.do("iam:GetUserPolicy", person, &after)
		if before != after || s.storedPolicy(s.appPolicy("plain")) == earlier {
			t.Error("a person's policy has changed, or the plain application's has not")
		}
		s.wantAbsent(s.kmsd(0, "user show bob"), "kmsd-person")
	})
}

// answerAfter runs a command, and an event while that waits for its confirmation.
func (s *appSite) answerAfter(line string, event func()) result {
	var out, err testtext.Buffer
	process := s.process(&out, &err)
	process.Stdin = lateAnswer(event)
	code := run(s.t.Context(), strings.Fields(line), process)
	return result{code, string(out.Bytes()), string(err.Bytes())}
}

func TestOwnersNewRightsEndAtTheirPrefix(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("pay/")
		s.all(0, "app create checkout --no-rights", "user create eve --team shop", "app create ci --no-rights --subject a --issuer "+firstIssuer+" --audience kmsd")
		s.newSecret("pay/db", s.key)
		s.newSecret("web/db", s.key)
		s.putParameter("/web/host", s.key)
		for _, member := range members {
			s.putParameter("/pay/host", s.key)
			s.as(member, func() {
				s.all(0, "explain checkout GetSecretValue pay/db", "explain checkout GetParameter /pay/host")
				s.all(cli.ExitRefused, "explain checkout GetSecretValue web/db", "explain checkout GetParameter /web/host")
				s.wantDenied("ssm:DeleteParameters", appInput{"Names": []string{"/pay/host", "/web/host"}})
				mustWork(t, s.api().Call(t.Context(), "ssm:DeleteParameters", appInput{"Names": []string{"/pay/host"}}, nil))
				s.wantDenied("iam:ListGroupsForUser", appInput{"UserName": "eve"})
				s.wantDenied("iam:ListAttachedRolePolicies", appInput{"RoleName": "ci"})
			})
			s.wantAbsent(s.kmsd(0, "parameter list", "/web/host"), "/pay/host")
		}
	})
}

func TestAnEditedPrefixPolicyOutlivesItsTeam(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.kmsd(0, "team create pay --own pay/")
		bob := s.kmsd(0, "user create bob --team pay")
		edited := s.allowing("kms:DescribeKey")
		s.storePolicy(s.payPolicy(), edited)
		s.wantWorking(true, bob)
		s.kmsd(0, "team update pay --remove-own pay/")
		s.wantWorking(false, bob)
		s.kmsd(0, "team delete pay --yes")
		s.wantPolicy(s.payPolicy(), edited)
	})
}
