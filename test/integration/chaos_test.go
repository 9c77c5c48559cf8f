//go:build netns

package integration_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// TestLinearizable injects faults into clusters of three and five nodes, and checks that the
// clients' histories are linearizable.
func TestLinearizable(t *testing.T) {
	t.Parallel()
	seed, length := sweep.Seed(t), chaosLength(t)
	t.Logf("KMSD_TEST_SEED=%d KMSD_TEST_CHAOS=%v", seed, length)
	for i, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			c := newChaos(t, binary, nodes, seed)
			c.chooseSevereFaults(length/2, seed, i)
			if err := c.run(length / 2); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			c.tally.checkValid(t)
			c.restore(t)
		})
	}
}

// TestSeededBugIsCaught builds a program that acknowledges writes while nodes still serve the old
// state, and checks that the same test detects it.
func TestSeededBugIsCaught(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "kmsd")
	must(t, "building the program with the bug", 0, build(program, raceDetector, buildTags+",bug_nowait"))
	seed := sweep.Seed(t)
	// The bug can also end a run in another way, for example when a deposed leader refuses a write
	// because of its stale state. Only a history that is not linearizable counts.
	for attempt := range uint64(3) {
		var found *violation
		t.Run(fmt.Sprint("seed ", seed+attempt), func(t *testing.T) {
			c := newChaos(t, program, 3, seed+attempt)
			if err := c.run(bugLength); !errors.As(err, &found) {
				t.Logf("the run ended with %v", err)
				return
			}
			t.Logf("found after %v: %s\n%s", c.now().Round(time.Second), found.register, found.excerpt)
		})
		if found != nil {
			return
		}
	}
	t.Error("no run found a history that is not linearizable")
}

const (
	// chaosTime is the combined minimum run time of both clusters, and fullChaosTime is that with
	// KMSD_TEST_FULL=1. KMSD_TEST_CHAOS overrides both.
	chaosTime     = 30 * time.Second
	fullChaosTime = 2 * longRun
	// overtime bounds the wait for faults that have had no effect yet. It does not depend on the
	// length of a run, because faults take just as long in a short one. A power failure takes half
	// a minute.
	overtime = 6 * time.Minute
	// bugLength bounds the search for the bug, which takes seconds.
	bugLength = 2 * time.Minute
)

func chaosLength(t *testing.T) time.Duration {
	t.Helper()
	text := os.Getenv("KMSD_TEST_CHAOS")
	switch {
	case text == "" && sweep.Full():
		return fullChaosTime
	case text == "":
		return chaosTime
	}
	length, err := time.ParseDuration(text)
	must(t, "reading KMSD_TEST_CHAOS", length, err)
	return length
}

// chaos is a cluster under fault injection, and the clients that record its history.
type chaos struct {
	t            *testing.T
	f            *deployment
	net          *network
	hosts        []*host
	rand         *rand.Rand // picks the faults, their order, victims and durations
	faults       []fault    // to be injected
	severeFaults []fault    // to be injected between the faults
	tally        tally
	began        time.Time
	artifacts    string // directory for the artifacts of a failed run

	root   credential
	reader user
	shared secret

	identity string // the file that opens backups
	backup   string // the latest backup; written while clients run

	failing sync.Once
	failure error // the first; written in failing
}

func (c *chaos) now() time.Duration { return time.Since(c.began) }

// newChaos creates a cluster of a program that has failpoints. Nothing runs yet.
func newChaos(t *testing.T, program string, nodes int, seed uint64) *chaos {
	t.Helper()
	c := &chaos{t: t, faults: faults, f: newDeployment(t), net: newNetwork(t, nodes), rand: rand.New(rand.NewPCG(seed, uint64(nodes))), began: time.Now()}
	c.tally.least = longMinimums
	shared := filepath.Join(c.f.dir, "cluster")
	for i := range nodes {
		m := c.f.newMember()
		m.data, m.seal = filepath.Join(shared, fmt.Sprint("node", i)), filepath.Join(shared, "seal.key")
		m.cluster, m.api, m.metrics = peerIP(i)+":9500", clientIP(i)+":9400", clientIP(i)+":9600"
		m.configure()
		h := &host{chaos: c, m: m, at: i, program: program, machine: filepath.Join(m.dir, "machine")}
		must(t, "making the machine's directory", 0, os.Mkdir(h.machine, 0o700))
		h.newDisk(h.m.data)
		h.newDisk(h.volume())
		c.hosts = append(c.hosts, h)
	}
	c.makeCluster(shared)
	c.keepArtifacts()
	return c
}

// keepArtifacts creates the directory for visualizations and logs. It is kept if the test fails.
func (c *chaos) keepArtifacts() {
	c.t.Helper()
	var err error
	c.artifacts, err = os.MkdirTemp("", "kmsd-chaos-")
	must(c.t, "making a directory for findings", 0, err)
	c.t.Cleanup(func() {
		if !c.t.Failed() {
			_ = os.RemoveAll(c.artifacts) // of temporary files
			return
		}
		for _, h := range c.hosts {
			for i, p := range h.runs {
				name := filepath.Join(c.artifacts, fmt.Sprintf("%s-%03d.log", h.m.name, i))
				must(c.t, "keeping a log", 0, os.WriteFile(name, []byte(p.Stderr.String()), 0o600))
			}
		}
		c.t.Logf("the logs of all nodes are in %s", c.artifacts)
	})
}

// makeCluster creates the nodes' data with "kmsd dev", in which all nodes are voters from the
// start, and gives them each other's addresses.
func (c *chaos) makeCluster(dir string) {
	t := c.t
	t.Helper()
	dev, err := launch(c.f.dir, nil, "--nodes", fmt.Sprint(len(c.hosts)), "--data", dir)
	must(t, "founding the cluster", dev, err)
	c.root = credential{dev.accessKey, dev.secretKey}
	must(t, "stopping kmsd dev", 0, dev.Stop())
	addresses := map[string]string{}
	for i, n := range dev.nodes {
		c.hosts[i].m.id = n.id
		addresses[n.id] = c.hosts[i].m.cluster
	}
	for _, h := range c.hosts {
		path := filepath.Join(h.m.data, "peers.json")
		text, err := os.ReadFile(path)
		must(t, "reading the members", text, err)
		var peers []map[string]string
		must(t, "reading the members", 0, json.Unmarshal(text, &peers))
		for _, p := range peers {
			p["address"] = addresses[p["nodeId"]]
		}
		text, err = json.Marshal(peers)
		must(t, "telling the members' addresses", 0, errors.Join(err, os.WriteFile(path, text, 0o600)))
	}
}

// run starts the cluster and injects faults for length. It continues for up to overtime while some
// fault has not had an effect often enough for a valid run. It returns the first error.
func (c *chaos) run(length time.Duration) error {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	fail := func(err error) {
		if err != nil {
			c.failing.Do(func() { c.failure = err })
			stop()
		}
	}
	var nodes, clients sync.WaitGroup
	for _, h := range c.hosts {
		nodes.Go(func() { fail(h.run(ctx)) })
	}
	if err := c.prepare(ctx); err != nil {
		fail(err)
	}
	survivors, end := context.WithTimeout(ctx, length+overtime)
	defer end()
	for name := range kinds {
		clients.Go(func() { fail(c.runRegisters(survivors, name)) })
	}
	clients.Go(func() { fail(c.keepBackingUp(survivors)) })
	fail(c.injectFaults(survivors, length))
	end()
	clients.Wait()
	if ctx.Err() == nil {
		fail(c.recover(ctx))
	}
	stop()
	nodes.Wait()
	c.tally.led(c.leaderChanges())
	return c.failure
}

// prepare waits until the cluster serves, and makes what registers share.
func (c *chaos) prepare(ctx context.Context) error {
	if err := c.recover(ctx); err != nil {
		return err
	}
	ca := c.hosts[0].m.local("ca")
	c.f.ok(ca)
	c.f.trusted.AppendCertsFromPEM([]byte(ca.stdout))
	for _, h := range c.hosts {
		h.http = awshttp.NewBuildableClient().WithTransportOptions(func(tr *http.Transport) {
			tr.TLSClientConfig = c.f.tls()
			c.t.Cleanup(tr.CloseIdleConnections)
		})
	}
	return c.untilDefinite(ctx, func(at int) error {
		var err, also error
		c.reader, err = c.newUser(ctx, at)
		c.shared, also = c.newSecret(ctx, at)
		return errors.Join(err, also, c.enableBackups())
	})
}

// untilDefinite tries do on each node in turn until it succeeds or a node returns a definite error.
func (c *chaos) untilDefinite(ctx context.Context, do func(at int) error) error {
	for at := rand.IntN(len(c.hosts)); ; at = (at + 1) % len(c.hosts) {
		err := do(at)
		if o := writeOutcome(err); o == acknowledged || o == denied {
			return err
		}
		if !wait(ctx, time.After(pollInterval)) {
			return ctx.Err()
		}
	}
}

// runRegisters runs registers of one kind, one after the other.
func (c *chaos) runRegisters(ctx context.Context, kind string) error {
	for ctx.Err() == nil {
		var r *register
		err := c.untilDefinite(ctx, func(at int) (err error) {
			limited, cancel := context.WithTimeout(ctx, setTimeout)
			defer cancel()
			r, err = kinds[kind](c, limited, at)
			return err
		})
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("making a register for %s: %w", kind, err)
		}
		if err := c.live(ctx, r); err != nil {
			return err
		}
	}
	return nil
}
