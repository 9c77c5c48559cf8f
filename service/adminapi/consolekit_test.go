package adminapi_test

import (
	"encoding/xml"
	"slices"
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// guardedOperations returns the operations without those of the console's links, which every caller may
// use and which have their own tests.
func guardedOperations() []*service.Operation {
	return slices.DeleteFunc(adminapi.Operations(adminapi.Config{}), func(r *service.Operation) bool {
		return r.Name == "CreateConsoleLink" || r.Name == "ConsoleLogin"
	})
}

// newLink returns the token of a new sign-in link.
func newLink(t *testing.T, s *testkit.Solo, who testkit.Caller) string {
	t.Helper()
	a := s.Admin(t, who, "CreateConsoleLink", ``)
	if a.Body == nil {
		t.Fatalf("CreateConsoleLink: %v, %v", a.Refusal, a.Err)
	}
	return a.Body["token"].(string)
}

func login(t *testing.T, s *testkit.Solo, token string) testkit.Answer {
	t.Helper()
	return s.AdminAnonymous(t, "ConsoleLogin", `{"token":"`+token+`"}`)
}

// signIn creates a link and uses it. It returns the session and its expiry.
func signIn(t *testing.T, s *testkit.Solo, who testkit.Caller) (testkit.Caller, time.Time) {
	t.Helper()
	a := login(t, s, newLink(t, s, who))
	if a.Body == nil {
		t.Fatalf("ConsoleLogin: %v, %v", a.Refusal, a.Err)
	}
	expires, _ := time.Parse(time.RFC3339, a.Body["expiration"].(string))
	who.AccessKey, who.Token = a.Body["accessKeyId"].(string), awstypes.SessionToken(a.Body["sessionToken"].(string))
	return who, expires
}

// wantBadLink checks that a token is refused, and that this leaves no trace.
func wantBadLink(t *testing.T, s *testkit.Solo, token string) {
	t.Helper()
	before := s.Machine.Index()
	a := login(t, s, token)
	wantRefusal(t, a, "InvalidIdentityToken",
		"This sign-in link was already used, has expired or is not valid. Create another one with: kmsd console")
	if s.Machine.Index() != before || len(s.RecordsOf(t, a.RequestID)) != 0 {
		t.Error("the refusal wrote a command or an audit record")
	}
}

// temporaryFrom returns the credentials that an STS call issues.
func temporaryFrom(t *testing.T, s *testkit.Solo, by testkit.Caller, op string, params ...string) testkit.Caller {
	t.Helper()
	a := s.Raw(t, by, "sts", op, form(params...))
	var out struct {
		ID    string `xml:"Credentials>AccessKeyId"`
		Token string `xml:"Credentials>SessionToken"`
	}
	if a.Refusal != nil || xml.Unmarshal(a.Raw, &out) != nil {
		t.Fatalf("%s: %v %v", op, a.Refusal, a.Err)
	}
	return testkit.Caller{AccessKey: out.ID, Region: testkit.Region, Token: awstypes.SessionToken(out.Token)}
}
