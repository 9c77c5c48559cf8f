package cluster_test

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/trust"
)

// All certificates are renewed while the cluster runs. The members also come back after being down
// for longer than their certificates were valid.
func TestCertificatesOfACluster(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var clock steppedClock
		c := newCluster(t, 3, func(_ int, cfg *cluster.Config) {
			cfg.Clock = &clock
			cfg.SetRenewEvery(20 * time.Millisecond)
		})
		c.ready()
		ids := func() (out [3][32]byte) {
			for i, n := range c.nodes {
				out[i] = n.Credentials().Identity().SPKI
			}
			return out
		}
		renewed := func(old [3][32]byte) {
			t.Helper()
			until(t, "all certificates are renewed", func() bool {
				for i, spki := range ids() {
					r, _ := c.nodes[0].Machine().View().Node(c.founded.NodeIDs[i])
					if spki == old[i] || r.SPKI != spki || r.NextSPKI != [32]byte{} {
						return false
					}
				}
				return true
			})
		}
		first := ids()
		stolen := c.nodes[0].Credentials()
		clock.ahead.Store(int64(trust.NodeLife * 85 / 100))
		renewed(first)
		c.forward(1)
		if c.nodes[1].Accept(c.founded.NodeIDs[0], stolen.Identity().SPKI) {
			t.Error("a key that was replaced is still accepted")
		}
		second := ids()
		c.stopAll()
		clock.ahead.Store(int64(3 * trust.NodeLife))
		c.startAll()
		c.ready()
		renewed(second)
		c.forward(2)
		c.wantEqual()
	})
}

// A member is down while all others renew their keys, so it recognizes none of them when it
// returns.
func TestMemberReturnsToRenewedKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var clock steppedClock
		c := newCluster(t, 3, func(_ int, cfg *cluster.Config) {
			cfg.Clock = &clock
			cfg.SetRenewEvery(20 * time.Millisecond)
			cfg.SetAskRemovedAfter(100 * time.Millisecond)
		})
		c.ready()
		lead := c.leader()
		down := (lead + 1) % 3
		old := map[string][32]byte{}
		for _, r := range c.nodes[lead].Machine().View().Nodes() {
			old[r.ID] = r.SPKI
		}
		c.stop(down)
		id := c.forward(lead)
		clock.ahead.Store(int64(trust.NodeLife * 85 / 100))
		until(t, "the others have renewed their keys", func() bool {
			for _, r := range c.nodes[lead].Machine().View().Nodes() {
				if r.ID != c.founded.NodeIDs[down] && (r.SPKI == old[r.ID] || r.NextSPKI != [32]byte{}) {
					return false
				}
			}
			return true
		})
		c.stopAll()
		for i := range c.dirs {
			if i != down {
				c.start(i)
			}
		}
		c.ready()
		c.start(down)
		c.serving()
		c.wantKeys([]string{id})
		c.wantEqual()
	})
}

// While a voter is down, only urgent renewals happen. The voter would not recognize a new key on
// its return, and if the two nodes were needed for a quorum, no leader could tell it.
func TestRenewalWaitsForVotersThatAreDown(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var clock steppedClock
		c := newCluster(t, 3, func(_ int, cfg *cluster.Config) {
			cfg.Clock = &clock
			cfg.SetRenewEvery(20 * time.Millisecond)
			cfg.SetAskRemovedAfter(100 * time.Millisecond)
		})
		c.ready()
		lead, others := c.split()
		down := others[0]
		key := func(i int) [32]byte { return c.nodes[i].Credentials().Identity().SPKI }
		first := [3][32]byte{key(0), key(1), key(2)}
		c.stop(down)
		clock.ahead.Store(int64(trust.NodeLife * 795 / 1000)) // due for all but 1% of certificates
		until(t, "a renewal to be refused", func() bool { return c.refusedRenewals.Load() > 0 })
		for _, i := range []int{lead, others[1]} {
			if key(i) != first[i] {
				t.Errorf("node %d renewed its key while another was down", i)
			}
		}
		c.start(down)
		c.ready()
		clock.ahead.Store(int64(trust.NodeLife * 81 / 100))
		until(t, "all renew their keys", func() bool { return key(0) != first[0] && key(1) != first[1] && key(2) != first[2] })
		c.forward(down)
		c.wantEqual()
	})
}
