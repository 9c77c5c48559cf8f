package cluster_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// rootFiles lists the files of root keys in a node's directory.
func rootFiles(t *testing.T, dir string) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, "seal", "root.*"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range found {
		found[i] = filepath.Base(found[i])
	}
	return found
}

// currentRoot is the root key that a node's seal protects.
func currentRoot(t *testing.T, dir string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "seal", "current"))
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(text))
}

// awaitRoot waits until every node has rotated its root key and deleted the old one.
func (c *testCluster) awaitRoot(old string) {
	c.t.Helper()
	for i, n := range c.nodes {
		until(c.t, "the old root key is deleted", func() bool {
			r, _ := n.Machine().View().RootRotation()
			now := n.Keyring().RootID()
			return r == nil && now != old && slices.Equal(rootFiles(c.t.(*testing.T), c.dirs[i]), []string{"root." + now + ".sealed"})
		})
	}
}

// TestRootKeyIsReplaced rotates the root key while the cluster serves. A member that is down delays
// the rotation, a joining node gets the keys that it needs, and at the end each node starts with
// only the new root key.
func TestRootKeyIsReplaced(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.ready()
		ids := []string{c.forward(0)}
		old := currentRoot(t, c.dirs[0])
		_, others := c.split()
		down := others[0]
		c.stop(down)
		c.apply(1, &fsm.RotateRoot{})
		lead := c.leader()
		until(t, "only the member that is down is missing", func() bool {
			r, missing := c.nodes[lead].Machine().View().RootRotation()
			return r.Next != "" && slices.Equal(missing, []string{c.founded.NodeIDs[down]})
		})
		if got := c.nodes[lead].Keyring().RootID(); got != old {
			t.Errorf("the root key %s is in use before every member has it", got)
		}
		ids = append(ids, c.forward(lead))
		c.start(down)
		c.awaitRoot(old)
		for i := range c.nodes {
			if got := currentRoot(t, c.dirs[i]); got != c.nodes[i].Keyring().RootID() {
				t.Errorf("node %d opens with %s, but %s is in use", i, got, c.nodes[i].Keyring().RootID())
			}
		}
		ids = append(ids, c.forward(down))
		c.wantKeys(ids)
		c.wantEqual()
		for i := range c.nodes {
			c.stop(i)
		}
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		ids = append(ids, c.forward(1))
		c.wantKeys(ids)
		c.wantEqual()
	})
}

// TestJoinWhileTheRootKeyIsReplaced checks that the rotation waits for a node that has joined but
// not started, and that a node that joins later can read the older log.
func TestJoinWhileTheRootKeyIsReplaced(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var held atomic.Bool
		c := newCluster(t, 1, all(shortIntervals, func(_ int, cfg *cluster.Config) {
			cfg.SetPurgeRetry(100 * time.Millisecond)
			cfg.SetPurgeStep(func(string) error {
				if held.Load() {
					return errors.New("held by the test")
				}
				return nil
			})
		}))
		c.ready()
		ids := []string{c.forward(0)}
		old, authority := currentRoot(t, c.dirs[0]), string(c.nodes[0].Machine().View().Authority().Current.Cert)
		held.Store(true)

		early := c.joinConfig(c.token(nil), 0)
		if err := cluster.JoinCluster(t.Context(), early); err != nil {
			t.Fatal(err)
		}
		c.apply(1, &fsm.RotateRoot{})
		until(t, "only the node that has not started is missing", func() bool {
			r, missing := c.nodes[0].Machine().View().RootRotation()
			return r.Next != "" && len(missing) == 1 && missing[0] != c.nodes[0].ID()
		})
		second := c.adopt(early)
		until(t, "the new root key is in use", func() bool {
			return c.nodes[0].Keyring().RootID() != old && c.nodes[second].Keyring().RootID() != old
		})
		ids = append(ids, c.forward(second))

		third := c.join(second)
		until(t, "the third node has the state", func() bool { return c.has(third, ids[0]) && c.has(third, ids[1]) })
		if r, _ := c.nodes[0].Machine().View().RootRotation(); r == nil || !r.InUse {
			t.Errorf("the old root key is not needed any more, and this test shows nothing: %+v", r)
		}
		c.stop(third)
		c.start(third)
		c.ready()
		held.Store(false)
		c.awaitRoot(old)
		until(t, "another CA has issued the certificates", func() bool {
			a := c.nodes[0].Machine().View().Authority()
			return string(a.Current.Cert) != authority && a.Next == nil && len(a.Trusted) == 1
		})
		c.wantKeys(ids)
		c.wantEqual()
	})
}

// TestLeaderDiesWithTheNewRootKey checks that the next leader resumes the rotation, with the same
// key or another one.
func TestLeaderDiesWithTheNewRootKey(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.ready()
		ids := []string{c.forward(0)}
		old := currentRoot(t, c.dirs[0])
		lead, _ := c.split()
		c.apply(1, &fsm.RotateRoot{})
		until(t, "there is a new root key", func() bool {
			r, _ := c.nodes[lead].Machine().View().RootRotation()
			return r == nil || r.Next != ""
		})
		c.stop(lead)
		ids = append(ids, c.forward((lead+1)%3))
		c.start(lead)
		c.awaitRoot(old)
		c.wantKeys(ids)
		c.wantEqual()
	})
}

// TestFilesUnderTheOldRootKey checks that no file still needs the old root key when it is deleted.
func TestFilesUnderTheOldRootKey(t *testing.T) {
	t.Parallel()
	dir, old, current := t.TempDir(), kmscrypto.NewRoot(), kmscrypto.NewRoot()
	files := map[string]string{"tls/node.key": "kmsd/node-key/v1", "tls/next.key": "kmsd/node-key/v1", "gossip.keys": "kmsd/gossip-kept/v1"}
	write := func(name string, data []byte) {
		t.Helper()
		if err := errors.Join(os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700), os.WriteFile(filepath.Join(dir, name), data, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for name, purpose := range files {
		write(name, old.Seal(purpose, "node", []byte(name)))
	}
	write("tls/next.key", current.Seal(files["tls/next.key"], "node", []byte("tls/next.key")))
	kept := "root." + current.ID() + ".sealed"
	for _, name := range []string{"current", "lock", kept, "root." + current.ID() + ".older", "root." + old.ID() + ".sealed", "root." + old.ID() + ".former"} {
		write("seal/"+name, nil)
	}
	for range 2 { // the second time after a crash at the end
		if err := cluster.RemoveOlderRoots(dir, "node", current, old); err != nil {
			t.Fatal(err)
		}
		for name, purpose := range files {
			sealed, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			if got, err := current.Open(purpose, "node", sealed); err != nil || string(got) != name {
				t.Errorf("%s: got %q, %v", name, got, err)
			}
		}
		if got := rootFiles(t, dir); !slices.Equal(got, []string{kept}) {
			t.Errorf("left: %q", got)
		}
	}
}

// TestSpareSealOutsideTheSettings checks that a node reports a spare seal as lost if it is not
// configured and so cannot seal the new key. A node whose seal was changed waits for a restart,
// because it does not know its new seal.
func TestSpareSealOutsideTheSettings(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, shortIntervals)
		c.ready()
		first, spare := &seal.Any{Seals: []seal.Sealer{c.seals[0]}}, &seal.Any{Seals: []seal.Sealer{seal.NewMemory()}}
		n, old := c.nodes[0], currentRoot(t, c.dirs[0])
		if err := n.ChangeSeal(t.Context(), &seal.Any{Seals: []seal.Sealer{first.Seals[0], spare.Seals[0]}}); err != nil {
			t.Fatal(err)
		}
		c.apply(1, &fsm.RotateRoot{})
		until(t, "there is a new root key", func() bool { r, _ := n.Machine().View().RootRotation(); return r.Next != "" })
		if err := n.StepRootRotation(t.Context()); err == nil || !strings.Contains(err.Error(), "the node's seal was changed") {
			t.Errorf("with a changed seal: %v", err)
		}
		c.stop(0)
		c.seals[0] = first
		c.start(0)
		c.awaitRoot(old)
		if !c.nodes[0].Status().SpareLost {
			t.Error("the node does not say that its spare seal is lost")
		}
		c.stop(0)
		c.seals[0] = spare
		if _, err := cluster.Open(t.Context(), c.config(0)); err == nil {
			t.Error("the spare seal opens the node: this test shows nothing")
		}
		c.seals[0] = first
		c.start(0)
		c.ready()
	})
}

// TestRootKeyWaitsForTheUpgrade checks that the root key is not rotated while any member runs a
// release without rotation support.
func TestRootKeyWaitsForTheUpgrade(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var newest atomic.Uint32
		newest.Store(3)
		c := newCluster(t, 3, all(shortIntervals, stableLeader, func(i int, cfg *cluster.Config) {
			if i == 1 {
				cfg.SetVersions(1, newest.Load())
			} else {
				cfg.SetVersions(1, fsm.NewestVersion)
			}
		}))
		c.ready()
		c.supports(fsm.NewestVersion, 3, fsm.NewestVersion)
		if got := c.reconcile(); got != 3 {
			t.Errorf("cluster version %d, want 3", got)
		}
		old := currentRoot(t, c.dirs[0])
		var refusal *awstypes.Error
		if _, err := c.proposeInternal(fsm.RotateRoot{}); !errors.As(err, &refusal) || refusal.Code != "ServiceUnavailableException" || !strings.Contains(refusal.Message, "Nothing was done.") {
			t.Errorf("with a member of the previous release: %v", err)
		}
		c.stop(1)
		newest.Store(fsm.NewestVersion)
		c.start(1)
		c.supports(fsm.NewestVersion, fsm.NewestVersion, fsm.NewestVersion)
		until(t, "the cluster version follows", func() bool { return c.reconcile() == fsm.NewestVersion })
		if _, err := c.proposeInternal(fsm.RotateRoot{}); err != nil {
			t.Fatal(err)
		}
		c.awaitRoot(old)
	})
}

// TestReplacedOffer checks that a certificate renewed under a new root key remains usable if the
// next leader offers a different root key.
func TestReplacedOffer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, shortIntervals)
		c.ready()
		early := c.joinConfig(c.token(nil), 0) // for this node the replacement waits
		if err := cluster.JoinCluster(t.Context(), early); err != nil {
			t.Fatal(err)
		}
		old := currentRoot(t, c.dirs[0])
		c.apply(1, &fsm.RotateRoot{})
		until(t, "the first offer is sealed", func() bool { return currentRoot(t, c.dirs[0]) != old })
		offered := currentRoot(t, c.dirs[0])
		if err := c.nodes[0].RenewNow(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.apply(1, &fsm.OfferRoot{Before: offered, ID: "0123456789abcdef0123456789abcdef"}) // by a leader that is gone
		until(t, "another offer is sealed", func() bool { now := currentRoot(t, c.dirs[0]); return now != old && now != offered })
		c.stop(0)
		c.start(0)
		c.adopt(early)
		c.awaitRoot(old)
	})
}
