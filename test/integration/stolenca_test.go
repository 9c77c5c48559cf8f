package integration_test

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// An attacker has everything that a removed member had, plus the key of the cluster's current CA,
// taken from the remaining members. It can therefore issue any certificate.
type attacker struct {
	t       *testing.T
	removed *testkit.CompromisedNode
	members map[*member]*testkit.CompromisedNode
	nodes   *testkit.Authority
	api     *testkit.Authority
}

// steal copies the directory of a stopped member, and opens the copy.
func (f *deployment) steal(m *member) *testkit.CompromisedNode {
	f.t.Helper()
	if m.Running() {
		f.t.Fatalf("%s is running, so its files could change during the copy", m.name)
	}
	dir := filepath.Join(f.t.TempDir(), "copy")
	text, err := exec.Command("cp", "-a", m.data, dir).CombinedOutput()
	must(f.t, "copying the directory: "+string(text), 0, err)
	stolenNode, err := testkit.Steal(f.t.Context(), dir, m.seal)
	must(f.t, "opening the copy", 0, err)
	return stolenNode
}

// awaitRotation waits until a leader has replaced the CA that a removed member knew.
func (m *member) awaitRotation() {
	m.f.t.Helper()
	poll(m.f.t, pollInterval, "the CA to be replaced", func() bool {
		return slices.ContainsFunc(m.f.alive(), func(m *member) bool {
			return strings.Contains(m.Stderr.String(), "the old CA is no longer trusted")
		})
	})
}

// admits checks that a member accepts these credentials on every member protocol.
func (m *member) admits(name string, who *testkit.PeerCredentials) {
	m.f.t.Helper()
	for _, protocol := range testkit.MemberProtocols {
		guest, err := who.DialMember(m.f.t.Context(), protocol, m.cluster, m.f.root.ClusterID, m.id)
		if err != nil {
			m.f.t.Errorf("%s does not serve %s over %s: %v", m.name, name, protocol, err)
			continue
		}
		guest.Close()
	}
}

// refuses checks that a member serves nothing to a peer with these credentials.
func (m *member) refuses(name string, who *testkit.PeerCredentials) {
	m.f.t.Helper()
	for _, protocol := range testkit.MemberProtocols {
		guest, err := who.DialMember(m.f.t.Context(), protocol, m.cluster, m.f.root.ClusterID, m.id)
		switch {
		case err == nil:
			guest.Close()
			m.f.t.Errorf("%s serves %s over %s", m.name, name, protocol)
		case !errors.Is(err, testkit.ErrRejected):
			m.f.t.Errorf("%s, %s over %s: %v, want to be turned away", m.name, name, protocol, err)
		}
	}
}

// TestStolenCAKey removes a member. Its directory and seal, even with the key of the
// current CA, give no access to any member's port, and do not let their holder impersonate another
// member.
func TestStolenCAKey(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startThree(t, false)
	leader := f.leader()
	followers := f.followers(leader)
	dead, other := followers[0], followers[1]
	members := []*member{leader, other}
	id, _ := create(t, f.kms(leader))

	dead.crash()
	th := &attacker{t: t, removed: f.steal(dead)}
	held := th.enter(members)
	leader.remove(dead)
	for name, guest := range held {
		if err := guest.AwaitClose(); err != nil {
			t.Errorf("a connection %s outlives the membership: %v", name, err)
		}
	}
	leader.awaitRotation()

	th.take(members)
	var before []listed
	poll(t, pollInterval, "the members' names", func() bool {
		before = f.list()
		return before != nil && !slices.ContainsFunc(before, func(m listed) bool { return m.Name == "" || !m.Healthy })
	})
	forged := th.forgeAll()
	th.visit(forged)
	th.sendJoinRequests(members)
	var after []listed
	poll(t, pollInterval, "all members to be healthy", func() bool {
		after = f.list()
		return after != nil && !slices.ContainsFunc(after, func(m listed) bool { return !m.Healthy })
	})
	if len(after) != 2 || !slices.Equal(after, before) {
		t.Errorf("the members were %+v and are %+v", before, after)
	}

	// The leader finds the attacker at the address of a member that is down.
	must(t, "stopping a member", 0, other.Stop())
	th.impersonate(leader, other, testkit.ProtocolRaft, testkit.ProtocolRPC)
	// A member that was just started, at another address, looks for the leader, and has
	// not heard yet who the members are.
	must(t, "stopping the leader", 0, leader.Stop())
	other.move()
	other.launch()
	th.impersonate(other, leader, testkit.ProtocolRPC)
	for name, who := range forged {
		other.refuses(name+", while it looks for the leader", who)
	}
	leader.launch()

	for _, m := range members {
		m.awaitReady()
		_, err := f.kms(m).DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: &id})
		must(t, "DescribeKey through "+m.name, 0, err)
		create(t, f.kms(m))
	}
	f.checkDigests()
}

// enter shows that the stolen identity is valid before its removal. Some of the connections are
// kept open.
func (th *attacker) enter(members []*member) map[string]*testkit.PeerConn {
	th.t.Helper()
	held := map[string]*testkit.PeerConn{}
	for _, m := range members {
		m.admits("a member that was not removed", th.removed.PeerCredentials())
		for _, protocol := range []string{testkit.ProtocolRaft, testkit.ProtocolRPC} {
			guest, err := th.removed.PeerCredentials().DialMember(th.t.Context(), protocol, m.cluster, m.f.root.ClusterID, m.id)
			must(th.t, "connecting as a member", 0, err)
			th.t.Cleanup(guest.Close)
			held["with "+m.name+" over "+protocol] = guest
		}
	}
	return held
}

// take copies each member's directory and extracts the CA keys from its state.
func (th *attacker) take(members []*member) {
	th.t.Helper()
	th.members = map[*member]*testkit.CompromisedNode{}
	for _, m := range members {
		must(th.t, "stopping a member", 0, m.Stop())
		stolenNode := m.f.steal(m)
		m.launch()
		m.awaitReady()
		var err error
		th.nodes, th.api, err = stolenNode.Authorities()
		must(th.t, "opening the CAs", 0, err)
		if th.nodes.SPKI() != stolenNode.Issuer() || th.nodes.SPKI() == th.removed.Issuer() {
			th.t.Fatal("the stolen CA is not the one that the cluster has now")
		}
		th.members[m] = stolenNode
	}
}

// forge issues a certificate for a node, with a stolen member's key, or with a new key if of is
// nil.
func (th *attacker) forge(by *testkit.Authority, nodeID string, of *testkit.CompromisedNode) *testkit.PeerCredentials {
	th.t.Helper()
	made, err := testkit.Forge(by, nodeID, of)
	must(th.t, "forging a certificate", 0, err)
	return made
}

const (
	unknownNode    = "0b9c1f0e-1111-4a4a-8b8b-000000000001"
	unknownCluster = "0b9c1f0e-2222-4a4a-8b8b-000000000002"
)

// forgeAll creates credentials that no member may accept.
func (th *attacker) forgeAll() map[string]*testkit.PeerCredentials {
	th.t.Helper()
	gone := th.removed.NodeID
	own, err := testkit.NewAuthority(th.removed.ClusterID)
	must(th.t, "making a CA", 0, err)
	elsewhere, err := testkit.Rename(th.nodes, unknownCluster)
	must(th.t, "renaming the CA", 0, err)
	forged := map[string]*testkit.PeerCredentials{
		"somebody without a certificate":                      testkit.NoCredentials,
		"the removed node as it was":                          th.removed.PeerCredentials(),
		"the removed node with its key":                       th.forge(th.nodes, gone, th.removed),
		"the removed node with a new key":                     th.forge(th.nodes, gone, nil),
		"the removed node with its key, of the API CA":        th.forge(th.api, gone, th.removed),
		"the removed node with its key, of the attacker's CA": th.forge(own, gone, th.removed),
		"an unknown node":                                     th.forge(th.nodes, unknownNode, nil),
	}
	for m, stolenNode := range th.members {
		forged["the removed node with the key of "+m.name] = th.forge(th.nodes, gone, stolenNode)
		forged["an unknown node with the key of "+m.name] = th.forge(th.nodes, unknownNode, stolenNode)
		forged[m.name+" with a new key"] = th.forge(th.nodes, m.id, nil)
		forged[m.name+" with the removed node's key"] = th.forge(th.nodes, m.id, th.removed)
		forged[m.name+" with its key, of the API CA"] = th.forge(th.api, m.id, stolenNode)
		forged[m.name+" with its key, of the attacker's CA"] = th.forge(own, m.id, stolenNode)
		forged[m.name+" with its key, of another cluster"] = th.forge(elsewhere, m.id, stolenNode)
	}
	return forged
}

// visit connects to all members. Forged certificates for a member's own key are accepted, which
// shows that the others are refused only because of their keys.
func (th *attacker) visit(forged map[string]*testkit.PeerCredentials) {
	th.t.Helper()
	for m := range th.members {
		for other, stolenNode := range th.members {
			m.admits(other.name+" with its key", th.forge(th.nodes, other.id, stolenNode))
		}
		for name, who := range forged {
			m.refuses(name, who)
		}
	}
}

// sendJoinRequests uses kmsd-join/1, which needs no certificate, to send every request that a
// member or a token holder may send.
func (th *attacker) sendJoinRequests(members []*member) {
	th.t.Helper()
	ask := func(m *member, p testkit.JoinRequest) *testkit.Reply {
		th.t.Helper()
		reply, err := testkit.SendJoin(th.t.Context(), m.cluster, th.nodes.SPKI(), p)
		must(th.t, "asking "+m.name, 0, err)
		return reply
	}
	key, err := testkit.NewKey()
	must(th.t, "making a key", 0, err)
	forged := testkit.NewToken(th.nodes)
	for _, m := range members {
		// A member may ask who the other members are.
		reply := ask(m, testkit.JoinRequest{NodeID: m.id, Key: th.members[m].Key, Refresh: true})
		if reply.Code != "" || len(reply.Peers) != len(members) || len(reply.Root) > 0 {
			th.t.Errorf("%s tells a member %+v", m.name, reply)
		}
		ids := []string{th.removed.NodeID, unknownNode}
		for _, other := range members {
			ids = append(ids, other.id)
		}
		for _, id := range ids {
			for i, p := range []testkit.JoinRequest{
				{NodeID: id, Key: th.removed.Key, Refresh: true}, {NodeID: id, Key: th.removed.Key}, {NodeID: id, Key: th.removed.Key, Token: forged},
				{NodeID: id, Key: key, Refresh: true}, {NodeID: id, Key: key}, {NodeID: id, Key: key, Token: forged},
			} {
				want := "InvalidJoinTokenException"
				if p.Refresh {
					want = "AccessDeniedException"
				}
				// Anyone may learn that a node was removed. See below.
				told := id == th.removed.NodeID && !p.Refresh
				if reply := ask(m, p); reply.Code != want || reply.Discloses() || len(reply.Statement) > 0 != told {
					th.t.Errorf("%s, asked for node %s, plea %d: %+v, want %s", m.name, id, i, reply, want)
				}
			}
			reply := ask(m, testkit.JoinRequest{NodeID: id})
			if told := len(reply.Statement) > 0; told != (id == th.removed.NodeID) || reply.Discloses() {
				th.t.Errorf("%s, asked whether node %s was removed: %+v", m.name, id, reply)
			}
		}
	}
}

// impersonate listens at the address of a member that is down, until another member has dialed it
// for the protocols.
func (th *attacker) impersonate(dialer, absent *member, protocols ...string) {
	th.t.Helper()
	own := th.members[absent]
	elsewhere, err := testkit.Rename(th.nodes, unknownCluster)
	must(th.t, "renaming the CA", 0, err)
	for name, who := range map[string]*testkit.PeerCredentials{
		"the member with a new key":                   th.forge(th.nodes, absent.id, nil),
		"the member with the removed node's key":      th.forge(th.nodes, absent.id, th.removed),
		"the member with its key, of the API CA":      th.forge(th.api, absent.id, own),
		"the member with its key, of another cluster": th.forge(elsewhere, absent.id, own),
		"another member":                              th.members[dialer].PeerCredentials(),
		"the removed node with its key":               th.forge(th.nodes, th.removed.NodeID, th.removed),
		"the removed node as it was":                  th.removed.PeerCredentials(),
		"an unknown node with the member's key":       th.forge(th.nodes, unknownNode, own),
	} {
		for protocol, seen := range th.awaitDial(name, who, absent, protocols, func(r testkit.HandshakeCounts) bool { return r.Refused+r.Trusted > 0 }) {
			if seen.Trusted > 0 {
				th.t.Errorf("%s takes %s for %s over %s", dialer.name, name, absent.name, protocol)
			}
		}
	}
	// By the same means, the member itself.
	th.awaitDial("the member with its key", th.forge(th.nodes, absent.id, own), absent, protocols, func(r testkit.HandshakeCounts) bool { return r.Trusted > 0 })
}

// awaitDial waits until a member has dialed for the protocols with the expected outcome.
func (th *attacker) awaitDial(name string, who *testkit.PeerCredentials, at *member, protocols []string, outcome func(testkit.HandshakeCounts) bool) map[string]testkit.HandshakeCounts {
	th.t.Helper()
	impostor, err := who.Impersonate(th.t.Context(), at.cluster)
	must(th.t, "listening in a member's place", 0, err)
	defer impostor.Close()
	seen := map[string]testkit.HandshakeCounts{}
	poll(th.t, pollInterval, fmt.Sprintf("%s to be dialed in the place of %s", name, at.name), func() bool {
		all := true
		for _, protocol := range protocols {
			seen[protocol] = impostor.Seen(protocol)
			all = all && outcome(seen[protocol])
		}
		return all
	})
	return seen
}
