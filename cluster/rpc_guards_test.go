package cluster_test

import (
	"context"
	"testing"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// The handshake also accepts nodes that are only remembered. A forwarded call has no signature, so nothing
// but the sender's membership protects it.
func TestOnlyMembersGetCallsAndAuditRecords(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.ready()
		c.join(0)
		n, member := c.nodes[0], c.nodes[1].ID()
		for sender, want := range map[string]bool{member: true, newKeyID(): false} {
			key := newKeyID()
			if got := n.AnswersForward(sender, []byte(key)); got != want || c.has(0, key) != want {
				t.Errorf("a forwarded call is answered: %v, want %v", got, want)
			}
			if got := n.AnswersRecords(sender); got != want {
				t.Errorf("a request for audit records is answered: %v, want %v", got, want)
			}
		}
	})
}

// Otherwise one member could take another's identity, shut it out, or redirect its traffic.
func TestMemberChangesOnlyItsOwnRecord(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.ready()
		leader, others := c.split()
		sender := c.nodes[others[0]]
		for name, ask := range map[string]func(context.Context, *fsm.NodeRecord) error{
			"renew": sender.AskRenew, "renewed": sender.AskRenewed, "hello": sender.AskHello,
		} {
			for _, about := range others {
				before, _ := c.view(leader).Node(c.nodes[about].ID())
				err := ask(t.Context(), before)
				after, _ := c.view(leader).Node(before.ID)
				isOwn := about == others[0]
				if (err == nil) != isOwn || (!isOwn && *after != *before) {
					t.Errorf("%s (about itself: %v): %v, and the record is %+v", name, isOwn, err, after)
				}
			}
		}
	})
}

// A member's certificate request is no secret. Without the proof, it would get the root key without a token.
func TestJoinServerNeedsProofOfTheKey(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.ready()
		member := c.nodes[c.join(0)]
		c.ready()
		other, _ := c.issueKey(1, nil)
		for refresh, refusal := range map[bool]string{false: awstypes.CodeTokenInvalid, true: awstypes.CodeAccessDenied} {
			for prover, want := range map[*trust.Credentials]string{member.Credentials(): "", other: refusal} {
				code, learned, err := member.AskJoinServer(t.Context(), c.nodes[0].Addr().String(), prover, refresh)
				if err != nil || code != want || learned != (want == "") {
					t.Errorf("refresh %v: got %q, %v, %v; want %q", refresh, code, learned, err, want)
				}
			}
		}
	})
}
