package adminapi_test

import (
	"context"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// oldLeader answers every forwarded call with one reply, and like a leader of cluster version 5 writes no notice.
type oldLeader struct {
	service.Cluster
	reply map[int]any
}

func (l *oldLeader) Forward(context.Context, []byte) ([]byte, error) { return cbor.Marshal(l.reply) }

// During an upgrade, the node that forwards an operator's change to an old leader writes the notice.
func TestNoticeUnderAnOldLeader(t *testing.T) {
	t.Parallel()
	s := start(t)
	leader := new(oldLeader)
	s.Service = s.NewServiceWith(func(c *service.Config) { leader.Cluster, c.Cluster = c.Cluster, leader })
	const account = `{"accountId":"` + testkit.OtherAccount + `"`

	leader.reply = map[int]any{1: 1, 2: "AccessDeniedException", 3: "No."}
	wantRefusal(t, s.Admin(t, testkit.Root, "ResetRootCredential", account+`}`), "AccessDeniedException", "No.")
	wantSame(t, len(recordsFor(t, s, testkit.OtherAccount)), 0)

	leader.reply = map[int]any{1: 1, 4: []byte(account + `,"accessKeyId":"AKIANEW","secretAccessKey":"secret"}`)}
	a := s.Admin(t, testkit.Root, "ResetRootCredential", account+`}`)
	wantOK(t, a)
	got := recordsFor(t, s, testkit.OtherAccount)
	if len(got) != 1 || got[0]["eventName"] != "ResetRootCredential" {
		t.Fatalf("got %v", got)
	}
	wantSame(t, got[0]["serviceEventDetails"], obj{
		"requestId": a.RequestID, "operator": obj{"type": "Root", "principalId": testkit.Account, "accountId": testkit.Account},
		"accountId": testkit.OtherAccount, "accessKeyId": "AKIANEW",
	})
}
