package cluster_test

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const exitNotMember = 78

// fixedAddresses makes the nodes find each other by their registered addresses.
func fixedAddresses(i int, cfg *cluster.Config) {
	cfg.Resolve, cfg.ListenAddr, cfg.Advertise = nil, clusterAddr(i), clusterAddr(i)
}

// image restarts a node, and returns a copy of its directory from in between.
func (c *testCluster) image(t *testing.T, i int) string {
	t.Helper()
	c.stop(i)
	dir := filepath.Join(memnet.TempDir(t), "image")
	copyDir(t, c.dirs[i], dir)
	c.start(i)
	c.ready()
	return dir
}

// revert replaces the directory of a node, which it stops, with an image.
func (c *testCluster) revert(t *testing.T, i int, image string) {
	t.Helper()
	c.stop(i)
	if err := os.RemoveAll(c.dirs[i]); err != nil {
		t.Fatal(err)
	}
	copyDir(t, image, c.dirs[i])
}

// cloneMachine is where clones run.
const cloneMachine = 9

// startClone starts an image of node i on another machine.
func (c *testCluster) startClone(t *testing.T, i int, image, advertise string) *cluster.Node {
	t.Helper()
	cfg := c.config(i)
	cfg.DataDir, cfg.ListenAddr, cfg.Advertise, cfg.Host.Network = image, clusterAddr(cloneMachine), advertise, c.net.Machine(cloneMachine)
	n, err := cluster.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	n.Serve(cluster.Handlers{})
	return n
}

func (c *testCluster) wantCloneRefused(t *testing.T, i int, image, advertise string) {
	t.Helper()
	clone := c.startClone(t, i, image, advertise)
	if err := wantFatal(t, clone, exitNotMember); !strings.Contains(err.Error(), "a copy of a member that is running") {
		t.Errorf("the clone says: %v", err)
	}
	if err := clone.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestClonesLeaveTheOriginalsUnharmed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, fixedAddresses)
		c.ready()
		images := []string{c.image(t, 0), c.image(t, 1)}
		ids := []string{c.forward(0)}
		for i, image := range images {
			for _, advertise := range []string{clusterAddr(i), clusterAddr(cloneMachine), clusterAddr(cloneMachine)} {
				c.wantCloneRefused(t, i, image, advertise)
			}
		}
		time.Sleep(time.Second)
		clones := c.nodes[2].Status().Clones
		if len(clones) != 2 || !strings.HasPrefix(clusterAddr(cloneMachine), clones[0].Address+":") {
			t.Errorf("the third node names %v", clones)
		}
		for i := range images {
			if r, _ := c.view(2).Node(c.founded.NodeIDs[i]); r.Address != clusterAddr(i) {
				t.Errorf("node %d is registered at %s", i, r.Address)
			}
			c.stop(i)
			c.start(i)
			c.ready()
			c.wantNoMarker(i)
		}
		c.wantKeys(ids)

		// The refused starts do not hide that the image is old.
		c.revert(t, 0, images[0])
		if err := wantFatal(t, c.start(0), cluster.ExitRestart); !strings.Contains(err.Error(), "it has started") {
			t.Errorf("the restored node says: %v", err)
		}
	})
}

func TestCloneWithStateLossDemotesNobody(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, fixedAddresses)
		c.ready()
		image := c.image(t, 0)
		if err := os.RemoveAll(filepath.Join(image, "raft")); err != nil {
			t.Fatal(err)
		}
		c.ready()
		before := c.nodes[c.leader()].Raft().GetConfiguration().Configuration()
		c.wantCloneRefused(t, 0, image, clusterAddr(0))
		for range 100 {
			if now := c.nodes[c.leader()].Raft().GetConfiguration().Configuration(); !reflect.DeepEqual(now, before) {
				t.Fatalf("the configuration has become %v", now)
			}
			time.Sleep(10 * time.Millisecond)
		}
	})
}

// The clone's first claim reaches nobody, as when a VM boots with its network disconnected.
func TestCloneThatIsConnectedLaterIsRefused(t *testing.T) {
	t.Parallel()
	for name, advertise := range map[string]string{"the same address": clusterAddr(0), "its own address": clusterAddr(cloneMachine)} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := newCluster(t, 3, fixedAddresses)
				c.ready()
				image := c.image(t, 0)
				c.net.Cut(memnet.Around(cloneMachine)...)
				clone := c.startClone(t, 0, image, advertise)
				defer clone.Close(t.Context())
				time.Sleep(20 * time.Second)
				c.net.Heal()
				for range 1000 {
					if r, _ := c.view(1).Node(c.founded.NodeIDs[0]); r.Address != clusterAddr(0) {
						t.Fatalf("the member is registered at %s", r.Address)
					}
					time.Sleep(10 * time.Millisecond)
				}
				wantFatal(t, clone, exitNotMember)
				c.stop(0)
				c.start(0)
				c.ready()
				c.wantNoMarker(0)
			})
		})
	}
}

func TestNodeThatMovesWhileCutOffIsNoClone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, fixedAddresses)
		c.ready()
		c.stop(0)
		c.net.Cut(append(memnet.Around(0), memnet.Around(cloneMachine)...)...)
		c.nodes[0] = c.startClone(t, 0, c.dirs[0], clusterAddr(cloneMachine))
		time.Sleep(20 * time.Second)
		c.net.Restore(memnet.Around(cloneMachine)...)
		until(t, "the new address", func() bool {
			r, _ := c.view(1).Node(c.founded.NodeIDs[0])
			return r.Address == clusterAddr(cloneMachine)
		})
		c.ready()
	})
}

func TestFastRestartsAndMovesAreNoClones(t *testing.T) {
	sweep.Long(t)
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, fixedAddresses)
		c.ready()
		for round := range 18 {
			i := round % 3
			if round%2 == 0 {
				c.nodes[i].Kill()
			}
			c.stop(i)
			c.start(i)
			time.Sleep(time.Duration(round) * time.Millisecond) // some restarts interrupt the exchange
		}
		c.ready()
		c.stop(0)
		moved := c.startClone(t, 0, c.dirs[0], clusterAddr(cloneMachine))
		c.nodes[0] = moved
		c.ready()
		for i, n := range c.nodes {
			if clones := n.Status().Clones; len(clones) > 0 {
				t.Errorf("node %d names %v", i, clones)
			}
		}
	})
}

func (c *testCluster) recoverConfig(i int) cluster.RecoverConfig {
	return cluster.RecoverConfig{
		Node:   cluster.InitNode{DataDir: c.dirs[i], Seal: c.seals[i], Advertise: clusterAddr(i)},
		Logger: testLog(c.t, i), Host: cluster.Host{Network: c.net.Machine(i)}, Agree: func(*cluster.Survivor) error { return nil },
	}
}

func (c *testCluster) renewKeys(nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		until(c.t, "a renewal", func() bool { return c.nodes[i].RenewNow(c.t.Context()) == nil })
	}
}

func TestOutdatedNodeDoesNotRecoverBesideItsCluster(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, fixedAddresses)
		c.ready()
		image := c.image(t, 0)
		c.renewKeys(0, 1, 2)
		c.revert(t, 0, image)
		cfg := c.recoverConfig(0)
		_, err := cluster.Recover(t.Context(), cfg)
		if !errors.Is(err, cluster.ErrMemberReachable) || !strings.Contains(err.Error(), "wipe neither") {
			t.Fatalf("got %v", err)
		}
		cfg.IgnoreUnverified = true
		if _, err := cluster.Recover(t.Context(), cfg); err != nil {
			t.Errorf("with the override: %v", err)
		}

		c.stop(1)
		cfg = c.recoverConfig(1)
		cfg.IgnoreUnverified = true
		if _, err := cluster.Recover(t.Context(), cfg); !errors.Is(err, cluster.ErrMemberReachable) {
			t.Errorf("the override hides a member that authenticates: %v", err)
		}
	})
}
