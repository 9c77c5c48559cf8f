package cluster_test

import (
	"crypto/tls"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// renew has nodes replace their keys twice, without waiting for members that are cut off.
func (b *bubble) renew(nodes ...int) {
	b.t.Helper()
	for range 2 {
		for _, i := range nodes {
			b.until("a renewal", time.Minute, func() bool { return b.node(i).RenewNow(b.t.Context()) == nil })
		}
	}
}

// missRenewals starts three nodes and cuts a follower off while the others renew their keys. The
// cut lasts until its connections have ended.
func missRenewals(t *testing.T) (b *bubble, lead, other, missed int) {
	b = newBubble(t, 3, 1)
	lead = b.leader()
	other, missed = (lead+1)%3, (lead+2)%3
	b.isolate(missed)
	b.renew(lead, other)
	for i := range b.nodes {
		b.node(i).CutConnections()
	}
	return b, lead, other, missed
}

func TestRunningNodeThatMissedRenewals(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b, lead, _, missed := missRenewals(t)
		old, _ := b.node(missed).Machine().View().Node(b.node(lead).ID())
		b.net.Heal()
		b.leader()
		b.mustWrite(missed)
		if b.node(missed).Accept(old.ID, old.SPKI) {
			t.Error("the key that was replaced is still accepted")
		}
	})
}

// The two remaining nodes have no leader that could tell them the current keys.
func TestMissedRenewalsAndASecondFailure(t *testing.T) {
	t.Parallel()
	for name, restart := range map[string]bool{"running": false, "restarted": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				b, lead, other, missed := missRenewals(t)
				b.kill(lead, false)
				if restart {
					b.kill(other, false)
					b.kill(missed, false)
					b.start(other)
					b.start(missed)
				}
				time.Sleep(3 * time.Second) // the last lease ends
				b.net.Heal()
				b.leader()
				b.mustWrite(missed)
			})
		})
	}
}

// A node misses that a member was replaced, and needs the new one for a majority.
func TestMissedJoinAndASecondFailure(t *testing.T) {
	sweep.Long(t)
	simulate(t, func(t *testing.T) {
		b := newBubble(t, 5, 1)
		b.changing.Store(true)
		lead := b.leader()
		missed, replaced := (lead+1)%5, (lead+2)%5
		b.isolate(missed)
		b.removeMember(replaced)
		b.join(replaced, false)
		b.until("five voters", time.Minute, func() bool { return b.voters() == 5 })
		b.mustWrite(lead)
		joined := b.node(replaced).Credentials().Identity()
		for _, i := range []int{lead, (lead + 3) % 5, replaced} {
			b.kill(i, false)
		}
		time.Sleep(3 * time.Second)
		b.net.Heal()
		b.until("the new member to be accepted without a leader", time.Minute, func() bool {
			return b.node(missed).Accept(joined.NodeID, joined.SPKI)
		})
		b.start(replaced)
		b.leader()
		b.mustWrite(missed)
	})
}

func TestPeersAreStoredAfterARefresh(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b, lead, other, missed := missRenewals(t)
		b.kill(missed, false)
		b.net.Heal()
		b.start(missed)
		b.leader()
		time.Sleep(time.Second)
		stored, err := os.ReadFile(filepath.Join(b.dirs[missed], "peers.json"))
		for _, i := range []int{lead, other} {
			if key := b.node(i).Credentials().Identity().SPKI; err != nil || !strings.Contains(string(stored), hex.EncodeToString(key[:])) {
				t.Errorf("peers.json lacks the key of node %d: %v\n%s", i, err, stored)
			}
		}
	})
}

// issue returns credentials for a new key, and their certificate.
func issue(t *testing.T, ca *trust.Authority, nodeID string) (*trust.Credentials, []byte) {
	t.Helper()
	key, err := trust.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	cert, err := ca.Issue(nodeID, &key.PublicKey, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	creds, err := trust.NewCredentials(cert, key, trust.EncodeBundle([][]byte{ca.Certificate()}))
	if err != nil {
		t.Fatal(err)
	}
	return creds, cert
}

// impersonate answers at the address of a machine whose node is down, until it has sent the given
// number of replies. With refresh, only member lists are counted.
func (b *bubble) impersonate(i int, creds *trust.Credentials, lineage trust.Lineage, refresh bool, answers int64) {
	b.t.Helper()
	l, err := b.net.Machine(i).Listen(clusterAddr(i))
	if err != nil {
		b.t.Fatal(err)
	}
	defer l.Close()
	var answered atomic.Int64
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			asked, err := cluster.AnswerAsMember(tls.Server(c, creds.JoinServer(nil)), creds.Identity(), lineage)
			if err == nil && asked == refresh {
				answered.Add(1)
			}
			_ = c.Close()
		}
	}()
	b.until("the impostor to be asked", time.Minute, func() bool { return answered.Load() >= answers })
	time.Sleep(100 * time.Millisecond) // for the answer to arrive
}

// A removed member has the current CA's key, and answers at the address of a member that is down.
// The requesting node has no leader.
func TestRemovedMemberWithTheCAKeyIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := newBubble(t, 3, 1)
		b.changing.Store(true)
		lead := b.leader()
		gone, down := (lead+1)%3, (lead+2)%3
		removed := b.node(gone).Credentials()
		b.removeMember(gone)
		b.until("the new CA", time.Minute, func() bool { return !b.node(lead).Credentials().Trusts(removed.Issuer()) })
		ca, err := b.node(lead).CurrentCA()
		if err != nil {
			t.Fatal(err)
		}
		member, public := b.node(down).Credentials(), b.node(down).StoredLineage()
		b.kill(down, false)

		for _, id := range []string{member.Identity().NodeID, removed.Identity().NodeID} {
			creds, cert := issue(t, ca, id)
			byRemoved, err := removed.Endorse(nil, cert)
			if err != nil {
				t.Fatal(err)
			}
			for name, lineage := range map[string]trust.Lineage{
				"no lineage": nil, "the member's lineage": public, "the removed member's lineage": byRemoved,
				"a forged link to the member's lineage": append(byRemoved[:1:1], public...),
			} {
				b.impersonate(down, creds, lineage, true, 1)
				if b.node(lead).Accept(id, creds.Identity().SPKI) {
					t.Errorf("a new key of node %s is accepted with %s", id, name)
				}
			}
		}

		creds, cert := issue(t, ca, member.Identity().NodeID)
		genuine, err := member.Endorse(public, cert)
		if err != nil {
			t.Fatal(err)
		}
		b.impersonate(down, creds, genuine, true, 1)
		if !b.node(lead).Accept(member.Identity().NodeID, creds.Identity().SPKI) {
			t.Error("a key that the member has endorsed is refused")
		}
	})
}

// A member that has missed a removal still lists the removed node. That list is not trusted, even
// by a node whose state is too old to contain the removal.
func TestStaleListReadmitsNobody(t *testing.T) {
	sweep.Long(t)
	simulate(t, func(t *testing.T) {
		b := newBubble(t, 5, 1)
		b.changing.Store(true)
		lead := b.leader()
		stale, gone := (lead+1)%5, (lead+2)%5
		removed := b.node(gone).Credentials().Identity()
		b.isolate(stale)
		b.removeMember(gone)
		time.Sleep(time.Second)
		for _, i := range []int{lead, (lead + 3) % 5, (lead + 4) % 5} {
			b.kill(i, false)
		}
		b.net.Heal()
		b.start(lead)
		for range 100 {
			if time.Sleep(100 * time.Millisecond); b.node(lead).Accept(removed.NodeID, removed.SPKI) {
				t.Fatal("the removed node is accepted again")
			}
		}
	})
}
