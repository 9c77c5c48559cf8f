package cluster

import (
	"context"
	"time"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
)

// AnswersForward reports whether the node executes a call from a peer that has passed the handshake.
func (n *Node) AnswersForward(peer string, call []byte) bool {
	status, _ := n.answer(trust.Identity{NodeID: peer}, nil, kindForward, attemptTimeout, call)
	return status == statusOK
}

// AnswersRecords is like AnswersForward, for a request for audit records.
func (n *Node) AnswersRecords(peer string) bool {
	status, _ := n.answer(trust.Identity{NodeID: peer}, nil, kindRecords, time.Second, nil)
	return status == statusOK
}

// AskRenew asks the leader to issue a certificate for a new key to any member.
func (n *Node) AskRenew(ctx context.Context, member *fsm.NodeRecord) error {
	csr := must(trust.NewRequest(must(trust.NewKey())))
	_, err := n.askLeader(ctx, kindRenew, encodeCBOR(renewRequest{NodeID: member.ID, CSR: csr, Seen: member.ModIndex}))
	return err
}

// AskRenewed tells the leader that any member uses its current key.
func (n *Node) AskRenewed(ctx context.Context, member *fsm.NodeRecord) error {
	_, err := n.askLeader(ctx, kindRenewed, encodeCBOR(renewedRequest{NodeID: member.ID, SPKI: member.SPKI, Issuer: member.CertIssuer}))
	return err
}

// AskHello registers new addresses for any member.
func (n *Node) AskHello(ctx context.Context, member *fsm.NodeRecord) error {
	hello := fsm.NodeHello{ID: member.ID, Address: "moved.example:7777", APIAddress: "moved.example:8443", Version: member.Version}
	_, err := n.askLeader(ctx, kindHello, encodeCBOR(hello))
	return err
}

// AskJoinServer repeats this node's join without a token, or asks for a refresh. The request is for this node's
// key, but prover signs the proof. learned is set if the reply has the root key or the members.
func (n *Node) AskJoinServer(ctx context.Context, addr string, prover *trust.Credentials, refresh bool) (code string, learned bool, err error) {
	c, err := dialJoin(ctx, n.cfg.Host.network(), addr, trust.AskClient(n.clock.Wall))
	if err != nil {
		return "", false, err
	}
	defer c.Close()
	r := joinRequest{
		NodeID: n.id, TokenID: "unknown", CSR: must(n.certs.current().Request()), Refresh: refresh,
		Address: "joining.example:7777", APIAddress: "joining.example:8443", Version: n.versions().newest, Oldest: n.versions().oldest,
	}
	r.KeyProof = must(prover.ProveKey(c.ConnectionState(), r.CSR))
	reply, err := exchangeJoin(c, &r)
	if err != nil {
		return "", false, err
	}
	return reply.Code, len(reply.Root)+len(reply.Peers) > 0, nil
}
