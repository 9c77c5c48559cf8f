package commandtest

import (
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// untilInvalidEvent is longer than the node's interval. Otherwise both could end at the same instant, in any order.
const untilInvalidEvent = time.Minute + 2*time.Second

// wantInvalid waits for the node's next event, and checks the summary of its own files.
func (n *testNode) wantInvalid(row string) {
	n.t.Helper()
	time.Sleep(untilInvalidEvent)
	got := n.run("audit", "search", "--invalid-credentials", n.data+"/audit")
	if !strings.Contains(strings.Join(strings.Fields(got.out), " "), row) {
		n.t.Errorf("got %+v, want %q", got, row)
	}
}

func TestAuditSearchFindsWhoTriesARevokedKey(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const search = "audit search --invalid-credentials "
		deleted, inactive := s.line(0, "", "user create bob --no-rights"), s.line(0, "", "user create cy --no-rights")
		s.line(0, "", search, "No such attempt")
		s.do("iam:DeleteAccessKey", appInput{"UserName": "bob", "AccessKeyId": s.keyID(deleted)}, nil)
		s.do("iam:UpdateAccessKey", appInput{"UserName": "cy", "AccessKeyId": s.keyID(inactive), "Status": "Inactive"}, nil)
		for range 2 {
			s.wantWorking(false, deleted, inactive)
			time.Sleep(untilInvalidEvent)
		}
		s.inEachSearch(func(where string) {
			const row = ` +2 +UnrecognizedClientException\n`
			s.line(0, "", search+where, s.keyID(deleted)+row, s.keyID(inactive)+row)
			s.line(0, "", search+where+" --principal "+s.keyID(deleted), `^LAST RECORDED .*\n\S+ \S+ +[0-9.]+ +`+s.keyID(deleted)+row+`(Searching.*\n)?$`)
		})
		s.line(0, "", search+"--limit 1", "This is the newest source")
		s.line(0, "", search+"--since -1s", "No such attempt")
		s.line(2, "", search+"--principal bob", "an access key ID")
		s.line(2, "", search+"--key shop", "takes only")
		s.wantEvents("--operation startnode", "StartNode ")
		s.kmsd(0, "audit verify "+s.data+"/audit")
	})
}

func TestInvalidCredentialsAreNoCallsOfTheUser(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		id := s.keyID(s.line(0, "", "user create bob --no-rights"))
		if err := s.clientWith(id, "wrong").Call(t.Context(), "kms:DescribeKey", appInput{"KeyId": s.key}, nil); err == nil {
			t.Fatal("a wrong secret was accepted")
		}
		s.wantInvalid(id + " 1 InvalidSignatureException")
		s.wantEvents("--principal "+id, "")
		s.wantEvents("--user bob", "")
		var used struct{ AccessKeyLastUsed struct{ ServiceName string } }
		s.do("iam:GetAccessKeyLastUsed", appInput{"AccessKeyId": id}, &used)
		if used.AccessKeyLastUsed.ServiceName != "N/A" {
			t.Errorf("the key counts as used: %+v", used)
		}
	})
}

func TestInvalidConsoleLinkIsCounted(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		client := s.https(s.env["AWS_CA_BUNDLE"])
		res, err := client.Post(s.env["AWS_ENDPOINT_URL"]+"/v1/console/login", "application/json", strings.NewReader(`{"token":"invalid"}`))
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		s.wantInvalid("token 1 InvalidIdentityToken")
	})
}
