package cluster_test

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/test/sweep"
)

// TestRootKeysWhileNodesFail rotates the root key repeatedly while nodes are killed, stopped and
// partitioned, and the leader changes. It checks the same guarantees as TestFailovers. At the end,
// every node starts with the same single root key.
func TestRootKeysWhileNodesFail(t *testing.T) {
	simulate(t, func(t *testing.T) {
		seed := sweep.Seed(t)
		b := newBubble(t, 3, seed)
		stop := b.clients()
		b.awaitWrites()
		first, before := b.nodes[0].Load().Keyring().RootID(), 0
		for round := 0; b.rootKeys() < replacements+1; round++ {
			if round > 100*replacements {
				t.Fatalf("the root key was rotated %d times in %d rounds\n%s", b.rootKeys()-1, round, b.trace.last(200))
			}
			b.rotateRoot()
			b.injectFault()
			b.sleep(3 * time.Second)
			b.healAll()
			b.awaitWrites()
			if now := b.rootKeys(); now != before {
				b.trace.logf("the root key was rotated %d times", now-1)
				before = now
			}
		}
		b.until("the end of the last rotation", replaceTimeout, func() bool {
			for i, dir := range b.dirs {
				n := b.nodes[i].Load()
				r, _ := n.Machine().View().RootRotation()
				if now := n.Keyring().RootID(); r != nil || now == first || len(rootFiles(t, dir)) != 1 || currentRoot(t, dir) != now {
					return false
				}
			}
			return true
		})
		stop()
		b.checkResults(int64(replacements))
		for i := range b.nodes {
			b.stop(i)
		}
		b.restartNodes()
		b.converge()
	})
}

// rotateRoot requests a root key rotation if there is a leader. It has no effect while a rotation
// is in progress.
func (b *bubble) rotateRoot() {
	if n := b.nodes[b.leads.Load()-1].Load(); n != nil {
		_, err := n.ProposeInternal(b.t.Context(), fsm.RotateRoot{})
		b.trace.logf("another root key: %v", err)
	}
}

// rootKeys counts the root keys that were ever in use. Each one added a keyring term.
func (b *bubble) rootKeys() int { return len(b.nodes[0].Load().Machine().View().Keyring()) }
