package server_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testsign"
)

// An illCluster has a node whose faults a client observes over HTTP.
type illCluster struct {
	*testcluster.Cluster
	t       *testing.T
	network *memnet.Network
	ill     int

	auditFails atomic.Bool // on all nodes
	disks      [3]pausingDisk
	logStalls  [3]atomic.Bool
}

type stallingLog struct {
	raft.LogStore
	stalls *atomic.Bool
}

func (l stallingLog) StoreLogs(logs []*raft.Log) error {
	for l.stalls.Load() {
		time.Sleep(100 * time.Millisecond)
	}
	return l.LogStore.StoreLogs(logs)
}

type failingTrail struct {
	service.AuditLog
	fails *atomic.Bool
}

func (f failingTrail) Healthy() error {
	if f.fails.Load() {
		return errors.New("as asked")
	}
	return f.AuditLog.Healthy()
}

func startIllCluster(t *testing.T, size int, staleReads time.Duration, adjust ...func(*server.Config)) *illCluster {
	c := &illCluster{t: t, network: memnet.New(1)}
	started := 0
	c.Cluster = testcluster.Start(t, testcluster.Options{
		Size: size, Network: c.network,
		AdjustNode: func(cfg *server.Config) {
			cfg.SetAuditDisk(c.disks[started].blocked, c.disks[started].touch)
			stalls := &c.logStalls[started]
			started++
			cfg.Host.WrapLogStore = func(s raft.LogStore) raft.LogStore { return stallingLog{s, stalls} }
			for _, f := range adjust {
				f(cfg)
			}
		},
		AdjustPipeline: func(cfg *service.Config) {
			cfg.AuditLog = failingTrail{pausingTrail{cfg.AuditLog, &c.disks[started-1]}, &c.auditFails}
		},
	})
	c.Apply(fsm.SetConfig{StaleReads: new(staleReads.Milliseconds())})
	time.Sleep(2 * time.Second)
	return c
}

// cut separates the ill node from its peers, but not from the client.
func (c *illCluster) cut() {
	for i := range c.Nodes {
		if i != c.ill {
			c.network.Cut(memnet.Route{From: i, To: c.ill}, memnet.Route{From: c.ill, To: i})
		}
	}
}

func (c *illCluster) send(r *http.Request) (status int, closed bool) {
	c.t.Helper()
	response, err := c.HTTPClient().Do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body) // only the status matters
	return response.StatusCode, response.Close
}

func (c *illCluster) call(operation string) (status int, closed bool) {
	c.t.Helper()
	return c.callNode(c.ill, operation)
}

func (c *illCluster) callNode(i int, operation string) (status int, closed bool) {
	c.t.Helper()
	r, _ := http.NewRequest(http.MethodPost, c.Endpoint(i), strings.NewReader("{}")) // the URL is valid
	r.Header.Set("Content-Type", "application/x-amz-json-1.1")
	r.Header.Set("X-Amz-Target", "TrentService."+operation)
	root := aws.Credentials{AccessKeyID: testkit.AccessKey, SecretAccessKey: testkit.RootSecret}
	if err := testsign.Sign(r, "{}", root, "kms", testkit.Region, time.Now()); err != nil {
		c.t.Fatal(err)
	}
	return c.send(r)
}

func (c *illCluster) isReady() bool {
	c.t.Helper()
	r, _ := http.NewRequest(http.MethodGet, c.Endpoint(c.ill)+"/readyz?stale", nil) // the URL is valid
	status, _ := c.send(r)
	return status == http.StatusOK
}

// A write that begins while the node still has its lease must not keep a single-threaded client for ten seconds.
func TestCutOffNodeSendsItsClientsAway(t *testing.T) {
	t.Parallel()
	for _, afterLeader := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			c := startIllCluster(t, 3, 0)
			c.ill = (c.Leader() + afterLeader) % 3
			c.cut()
			began := time.Now()
			time.AfterFunc(2500*time.Millisecond, func() { c.isReady() }) // the balancer's check
			for _, operation := range []string{"CreateKey", "ListKeys"} {
				if status, closed := c.call(operation); status < 500 || !closed {
					t.Errorf("%s: got %d, closed %v", operation, status, closed)
				}
			}
			if took := time.Since(began); took > 6*time.Second {
				t.Errorf("two refusals took %v", took)
			}
		})
	}
}

func TestNodeWithStaleReadsKeepsItsClients(t *testing.T) {
	t.Parallel()
	for _, afterLeader := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			const limit = time.Minute
			c := startIllCluster(t, 3, limit)
			c.ill = (c.Leader() + afterLeader) % 3
			c.cut()
			expiry := time.Now().Add(limit)
			refusals := 0
			for !c.Nodes[c.ill].Service.ServesStale() {
				status, closed := c.call("ListKeys")
				if closed {
					t.Fatalf("before stale reads: got %d and a closed connection", status)
				}
				if status != http.StatusOK {
					refusals++
				}
				time.Sleep(100 * time.Millisecond)
			}
			if status, closed := c.call("CreateKey"); status != http.StatusServiceUnavailable || closed || refusals == 0 {
				t.Errorf("a write on a stale node: got %d, closed %v, after %d refusals", status, closed, refusals)
			}
			time.Sleep(time.Until(expiry) + 3*time.Second)
			if _, closed := c.call("ListKeys"); !closed {
				t.Error("the node keeps its clients after its stale reads have expired")
			}
		})
	}
}

// Stale reads need the audit log too.
func TestNodeThatCannotAuditSendsItsClientsAway(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startIllCluster(t, 1, time.Hour)
		c.auditFails.Store(true)
		if status, closed := c.call("CreateKey"); status != http.StatusServiceUnavailable || !closed {
			t.Errorf("got %d, closed %v", status, closed)
		}
	})
}

// A node that hears its leader will serve no stale reads, so it has no reason to keep its clients.
func TestStuckFollowerWithStaleReadsSendsItsClientsAway(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startIllCluster(t, 3, time.Hour)
		lead := c.Leader()
		c.ill = (lead + 1) % 3
		c.logStalls[c.ill].Store(true)
		defer c.logStalls[c.ill].Store(false)
		c.NewKey(lead)
		if status, closed := c.call("ListKeys"); status != http.StatusServiceUnavailable || !closed {
			t.Errorf("got %d, closed %v", status, closed)
		}
	})
}
