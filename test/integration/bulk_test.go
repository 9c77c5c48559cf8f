//go:build bulk

package integration_test

import (
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/internal/sys/sleep"
)

const (
	smallSecrets, smallSize = 100_000, 200
	largeSecrets, largeSize = 4_000, 64 << 10
	bulkClients             = 32
	evictEvery              = 20 * time.Second
	// maxWrite is how long a write may take.
	maxWrite = 3 * time.Second
	// rotationTimeout is how long the nodes may take to delete the job's log.
	rotationTimeout = 15 * time.Minute
)

// A bulkCluster has three nodes on limited disks.
type bulkCluster struct {
	*deployment
	disks      []limitedDisk
	ciphertext []byte
	secrets    atomic.Int64 // how many have been sent
}

// TestBulkJob stores many secrets on slow disks, with the Raft logs out of the page cache, and then erases one and
// rotates the root key. It prints what the clients saw. KMSD_TEST_RELEASE=COMMIT tests another build.
func TestBulkJob(t *testing.T) {
	c := startBulkCluster(t)
	small, large := strings.Repeat("s", smallSize), strings.Repeat("l", largeSize)
	fmt.Println("| job | time | writes | slowest write | slowest Decrypt | failed readiness probes |\n|---|---|---|---|---|---|")
	c.check(c.observe("100,000 secrets of 200 bytes", func(ctx context.Context, p *bulkPhase) {
		c.createSecrets(ctx, p, bulkClients, smallSecrets, small)
	}))
	c.check(c.observe("4,000 secrets of 64 KiB", func(ctx context.Context, p *bulkPhase) {
		c.createSecrets(ctx, p, bulkClients, largeSecrets, large)
	}))
	c.check(c.observe("an erasure and a root rotation", func(ctx context.Context, p *bulkPhase) {
		ctx, stop := context.WithCancel(ctx)
		stopped := make(chan struct{})
		defer func() { <-stopped }()
		defer stop()
		go func() {
			defer close(stopped)
			c.createSecrets(ctx, p, bulkClients, math.MaxInt, small)
		}()
		c.eraseAndRotate(ctx)
	}))
	for i, m := range c.members {
		m.values().wantSecret(fmt.Sprint("secret-", smallSecrets), small)
		m.values().wantSecret(fmt.Sprint("secret-", smallSecrets+largeSecrets), large)
		if reads := c.disks[i].reads(t); reads < smallSecrets/10 {
			t.Errorf("the disk of %s has served only %d reads, so its log has stayed in the page cache", m.name, reads)
		}
	}
}

// TestBulkCatchUp times a follower that has missed a job, which the leader must then read from its disk.
func TestBulkCatchUp(t *testing.T) {
	const missedSmall = 10_000 // so few that the leader keeps its log
	c := startBulkCluster(t)
	leader := c.leader()
	follower, disk := c.followers(leader)[0], c.disks[slices.Index(c.members, leader)]
	must(t, "stopping a follower", 0, follower.Stop())
	var job bulkPhase
	c.createSecrets(t.Context(), &job, bulkClients, missedSmall, strings.Repeat("s", smallSize))
	c.createSecrets(t.Context(), &job, bulkClients, largeSecrets, strings.Repeat("l", largeSize))
	must(t, "creating secrets", 0, job.writes.firstFailure)
	must(t, "evicting the log", 0, leader.evictLog())

	began, before := time.Now(), disk.reads(t)
	follower.launch()
	follower.awaitReady()
	reads := disk.reads(t) - before
	fmt.Printf("The follower was ready after %.0f s, and %d reads on the leader.\n", time.Since(began).Seconds(), reads)
	follower.values().wantSecret(fmt.Sprint("secret-", missedSmall+largeSecrets), strings.Repeat("l", largeSize))
	if pages := largeSecrets * largeSize / os.Getpagesize(); reads > pages/4 {
		t.Errorf("the leader has needed %d reads for about %d pages", reads, pages)
	}
}

func startBulkCluster(t *testing.T) *bulkCluster {
	c := &bulkCluster{deployment: newDeployment(t)}
	if commit := os.Getenv("KMSD_TEST_RELEASE"); commit != "" {
		c.program = release(t, commit)
	}
	for i := range 3 {
		m := c.newMember()
		c.disks = append(c.disks, mountLimitedDisk(t, m.data))
		m.wrapper = c.disks[i].wrapper()
		if i == 0 {
			c.readInit(m.run("init", "--json"))
		} else {
			c.ok(m.run("join", "--token", c.token(), c.members[0].cluster))
		}
		m.launch()
		t.Cleanup(m.crash) // before its cgroup is removed
		m.awaitReady()
		m.id = m.nodeID()
	}
	c.awaitVoters(3)
	c.ok(c.members[0].admin("config", "set", "quota.account-bytes=512MiB"))
	client := c.kms(c.members[0])
	key, _ := create(t, client)
	out, err := client.Encrypt(t.Context(), &kms.EncryptInput{KeyId: &key, Plaintext: []byte("x")})
	must(t, "Encrypt", out, err)
	c.ciphertext = out.CiphertextBlob
	return c
}

// eraseAndRotate destroys a secret, and rotates the root key. The rotation ends when every node has deleted its
// earlier log entries, and rewritten the log's file.
func (c *bulkCluster) eraseAndRotate(ctx context.Context) {
	first := c.members[0]
	first.values().must("secretsmanager", "DeleteSecret", fields{"SecretId": "secret-1", "ForceDeleteWithoutRecovery": true})
	old := first.root().RootKeyID
	c.ok(first.local("rotate-root"))
	ctx, cancel := context.WithTimeout(ctx, rotationTimeout)
	defer cancel()
	for _, m := range c.members {
		for !m.hasNewRoot(old) {
			if !sleep.For(ctx, time.Second) {
				c.t.Errorf("%s has not finished the rotation", m.name)
				return
			}
		}
		if purges := m.metric("kmsd_cluster_purges_total"); purges["done"] == "" {
			c.t.Errorf("%s has not erased the secret: its purges are %v", m.name, purges)
		}
	}
}

// check prints a phase, and fails if a client has lost a call or waited too long.
func (c *bulkCluster) check(p *bulkPhase) {
	t := c.t
	t.Helper()
	fmt.Printf("| %s | %.0f s | %d | %.1f s | %.1f s | %d of %d |\n", p.name, p.took.Seconds(), p.writes.calls,
		p.writes.slowest.Seconds(), p.decrypts.slowest.Seconds(), p.probes.fails, p.probes.calls)
	for kind, l := range map[string]*callSummary{"writes": &p.writes, "Decrypt calls": &p.decrypts} {
		if l.fails > 0 {
			t.Errorf("%s: %d of %d %s failed, the first %v", p.name, l.fails, l.calls, kind, l.firstFailure)
		}
	}
	if p.writes.slowest > maxWrite {
		t.Errorf("%s: a write took %v, want at most %v", p.name, p.writes.slowest, maxWrite)
	}
	for _, m := range c.members {
		if !m.runs() {
			t.Fatalf("%s: %s has exited", p.name, m.name)
		}
	}
}
