package commandtest

import (
	"fmt"
	"maps"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/invitation"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const bulkAction = "GetAccountAuthorizationDetails"

// recordsOf returns the audit records of the calls that f makes.
func (s *appSite) recordsOf(f func()) string {
	time.Sleep(2 * time.Second)
	since := time.Now().UTC().Format(time.RFC3339)
	f()
	until := time.Now().UTC().Format(time.RFC3339)
	time.Sleep(2 * time.Second)
	return s.kmsd(0, "audit search --limit 0 --endpoint "+s.env["AWS_ENDPOINT_URL"]+" --since "+since+" --until "+until).out
}

func TestUserListMakesFewCalls(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "config set throttle=off --endpoint "+s.env["AWS_ENDPOINT_URL"], "team create shop --key shop", "user create first --team shop --invite")
		callers := map[string]result{"administrator": s.kmsd(0, "user create ada --admin"), "auditor": s.kmsd(0, "user create eve --auditor")}
		var invited struct{ PolicyDocument string }
		s.do("iam:GetUserPolicy", appInput{"UserName": "first", "PolicyName": "kmsd-person"}, &invited)
		policy, err := url.PathUnescape(invited.PolicyDocument)
		mustWork(t, err)
		for i := range 300 {
			name := fmt.Sprint("person", i)
			s.addManagedUser("app", fmt.Sprint("app", i))
			s.addManagedUser("user", name)
			s.do("iam:PutUserPolicy", appInput{"UserName": name, "PolicyName": "kmsd-person", "PolicyDocument": policy}, nil)
			s.do("iam:AddUserToGroup", appInput{"UserName": name, "GroupName": "team-shop"}, nil)
		}
		for name, caller := range callers {
			records := s.recordsOf(func() { s.as(caller, func() { s.onTerminal("user list", `\nperson299 +\S+ +shop +- `) }) })
			if calls := strings.Count(records, "\n"); calls == 0 || calls > 10 {
				t.Errorf("the %s makes %d calls, want 1 to 10", name, calls)
			}
		}
	})
}

func (s *appSite) addManagedUser(family, name string) {
	s.do("iam:CreateUser", appInput{"UserName": name, "Path": "/kmsd-" + family + "/", "Tags": []appInput{{"Key": "kmsd:" + family, "Value": name}}}, nil)
}

// addVariedUsers makes users in every state that kmsd user list tells apart.
func (s *appSite) addVariedUsers() {
	s.all(0, "team create shop --key shop", "team create Bank --key shop", "app create shop --key shop", "user create late --team shop --invite")
	s.do("iam:TagUser", appInput{"UserName": "late", "Tags": []appInput{{"Key": invitation.Tag, "Value": "1999-01-01T00:00:00Z"}}}, nil)
	s.all(0, "user create bob --team shop --team Bank --invite", "user create Zoe --admin", "user create eve --auditor",
		"user create edited --team shop --invite", "user create renamed --auditor", "user create large --auditor")
	s.kmsd(1, "user block bob --force --yes --issuer "+firstIssuer, "the block is stored")
	policy := s.allowing("kms:ListKeys")
	s.do("iam:PutUserPolicy", appInput{"UserName": "edited", "PolicyName": "kmsd-person", "PolicyDocument": policy}, nil)
	s.do("iam:UpdateUser", appInput{"UserName": "renamed", "NewUserName": "other"}, nil)
	s.do("iam:AttachUserPolicy", appInput{"UserName": "bob", "PolicyArn": "arn:aws:iam::aws:policy/SecurityAudit"}, nil)
	for i, name := range []string{"Z", "a", "SecurityAudit", "a-b", "kmsd-user-bob"} {
		path := []string{"/", "/x/", "/kmsd-user/"}[(i+1)%3]
		var created struct{ Policy struct{ Arn string } }
		s.do("iam:CreatePolicy", appInput{"PolicyName": name, "Path": path, "PolicyDocument": policy}, &created)
		s.do("iam:AttachUserPolicy", appInput{"UserName": "bob", "PolicyArn": created.Policy.Arn}, nil)
		s.do("iam:PutUserPolicy", appInput{"UserName": "bob", "PolicyName": name, "PolicyDocument": policy}, nil)
		s.do("iam:CreateGroup", appInput{"GroupName": name, "Path": path}, nil)
		s.do("iam:AddUserToGroup", appInput{"UserName": "bob", "GroupName": name}, nil)
		s.do("iam:CreateUser", appInput{"UserName": name, "Path": strings.Replace(path, "x", "kmsd-app", 1)}, nil)
		// White space does not count toward the quota, so these need several pages.
		s.do("iam:PutUserPolicy", appInput{"UserName": "large", "PolicyName": name, "PolicyDocument": "{" + strings.Repeat(" ", 100_000) + policy[1:]}, nil)
	}
	denyAll := strings.Replace(s.allowing("*"), "Allow", "Deny", 1)
	s.do("iam:PutUserPolicy", appInput{"UserName": "eve", "PolicyName": "blocked", "PolicyDocument": denyAll}, nil)
}

func TestUserListIsTheSameWithoutTheBulkPermission(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.addVariedUsers()
		// kmsd user did not make the caller, so its own calls do not change the lists.
		s.do("iam:CreateUser", appInput{"UserName": "caller"}, nil)
		var created struct {
			AccessKey struct{ AccessKeyId, SecretAccessKey string }
		}
		s.do("iam:CreateAccessKey", appInput{"UserName": "caller"}, &created)
		listWith := func(statement string) (outputs []string, records string) {
			policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"},{"Effect":"Deny",` + statement + `}]}`
			s.do("iam:PutUserPolicy", appInput{"UserName": "caller", "PolicyName": "most", "PolicyDocument": policy}, nil)
			records = s.recordsOf(func() {
				defer func(env map[string]string) { s.env = env }(maps.Clone(s.env))
				s.useKey(created.AccessKey.AccessKeyId, created.AccessKey.SecretAccessKey)
				piped, asJSON := s.kmsd(0, "user list", "Not listed"), s.kmsd(0, "user list --json")
				outputs = []string{piped.out, piped.err, asJSON.out, asJSON.err, s.onTerminal("user list", `(?s)bob \(invited\).*late \(expired\)`)}
			})
			return outputs, records
		}
		want, records := listWith(`"Action":"iam:` + bulkAction + `","Resource":"*"`)
		if strings.Contains(records, `"eventName":"`+bulkAction) || strings.Contains(records, "AccessDenied") {
			t.Errorf("a caller without the permission has tried it, or was denied a call:\n%s", records)
		}
		for _, statement := range []string{
			`"Action":"kms:Sign","Resource":"*"`,
			`"Action":"iam:*","Resource":"arn:aws:iam::*:user/kmsd-user/bob"`,
		} {
			got, records := listWith(statement)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("%s: -one by one +in bulk:\n%s", statement, diff)
			}
			if strings.Count(records, `"eventName":"`+bulkAction) <= 3 || strings.Contains(records, `"eventName":"GetUser"`) {
				t.Errorf("%s: want several pages for each list, and no GetUser:\n%s", statement, records)
			}
		}
	})
}
