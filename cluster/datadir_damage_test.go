package cluster_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/test/sweep"
)

// damage changes the last file of node i that matches a pattern, and returns a function that undoes it.
func (c *testCluster) damage(i int, pattern string, change func([]byte) []byte) (undo func()) {
	c.t.Helper()
	paths, _ := filepath.Glob(filepath.Join(c.dirs[i], pattern))
	if len(paths) == 0 {
		c.t.Fatalf("no file matches %s", pattern)
	}
	path := paths[len(paths)-1]
	before, err := os.ReadFile(path)
	after := change(bytes.Clone(before))
	if err != nil || bytes.Equal(before, after) {
		c.t.Fatalf("%s is unchanged: %v", path, err)
	}
	write := func(text []byte) {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			c.t.Fatal(err)
		}
	}
	write(after)
	return func() { write(before) }
}

func replacing(old, with string) func([]byte) []byte {
	return func(text []byte) []byte { return bytes.ReplaceAll(text, []byte(old), []byte(with)) }
}

// wantRepaired starts a node, once more if it asks for that, and waits until it votes and has the keys.
func (c *testCluster) wantRepaired(i int, ids []string) {
	c.t.Helper()
	n := c.start(i)
	until(c.t, "the node votes again", func() bool {
		if code, _ := n.FatalError(); code == cluster.ExitRestart && c.nodes[i] == n {
			c.stop(i)
			c.start(i)
		}
		return c.nodes[i].Ready() == nil && c.votes(c.leader(), i)
	})
	c.wantKeys(ids)
	c.wantEqual()
}

func TestFlippedBitInAnyFile(t *testing.T) {
	for pattern, named := range map[string]string{ // the name in the error, if the node may refuse to start
		"raft/raft.db": "", "raft/snapshots/*/meta.json": "", "raft/snapshots/*/state.bin": "", "seen.json": "",
		"node.json": "node.json", "peers.json": "peers.json", "seal/current": "seal/", "seal/*.sealed": "seal/",
		"tls/node.crt": "tls/node.crt", "tls/node.key": "tls/node.key", "tls/ca.pem": "tls/ca.pem",
	} {
		t.Run(pattern, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				r := rand.New(rand.NewPCG(sweep.Seed(t), 0))
				c := newCluster(t, 3, shortIntervals)
				c.ready()
				i := c.leader()
				for range sweep.Size(3, 60) {
					ids := append(c.snapshot(i, 1), c.forward(i))
					c.stop(i)
					undo := c.damage(i, pattern, func(text []byte) []byte {
						at := r.IntN(len(text))
						for text[at] == 0 {
							at = r.IntN(len(text))
						}
						text[at] ^= 1 << r.IntN(8)
						return text
					})
					if named != "" && c.refuses(i, named) {
						undo()
					}
					c.wantRepaired(i, ids)
				}
			})
		})
	}
}

// refuses reports whether a node fails to open. The error must name the file and the remedy.
func (c *testCluster) refuses(i int, file string) bool {
	c.t.Helper()
	n, err := cluster.Open(c.t.Context(), c.config(i))
	if err != nil && (!strings.Contains(err.Error(), file) || !strings.Contains(err.Error(), "replace this node")) {
		c.t.Errorf("after damage to %s: %v", file, err)
	}
	c.nodes[i] = n
	c.stop(i)
	return err != nil
}

// The first key of the log is out of order. The new files are then damaged during the resync.
func TestDamageBeforeAndDuringResync(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, shortIntervals)
		c.ready()
		i := c.followers()[0]
		ids := []string{c.forward(i)}
		c.stop(i)
		c.damage(i, "raft/raft.db", replacing("\x00\x00\x01\x86", "\x00\x01\x01\x86"))
		c.isolate(i, true)
		c.start(i)
		c.stop(i)
		c.damage(i, "raft/raft.db", replacing("conf", "cong"))
		c.damage(i, "forgotten.json", replacing("{", "z"))
		c.isolate(i, false)
		c.wantRepaired(i, ids)
	})
}

func TestSingleNodeSurvivesRedundantDamage(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.ready()
		ids := c.snapshot(0, 2)
		c.stop(0)
		c.damage(0, "raft/snapshots/*/meta.json", replacing(`"Suffrage":0`, `"Suffrage":1`))
		c.wantRepaired(0, ids)
		ids = append(ids, c.snapshot(0, 2)...)
		c.stop(0)
		c.damage(0, "raft/raft.db", replacing("Index\x02", "Index\x03"))
		c.wantRepaired(0, ids)
	})
}
