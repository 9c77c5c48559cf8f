package testcluster

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// schedulerPoll is how often the leader scans for scheduled tasks. It is short, because nothing
// notifies the leader when a test moves the clocks.
const schedulerPoll = 20 * time.Millisecond

// anyPort is the address of every listener.
const anyPort = "127.0.0.1:0"

// Node is a member of a Cluster.
type Node struct {
	*cluster.Node // the Raft member; nil while the node is stopped
	Server        *server.Server
	Service       *service.Service
	Clock         *Clock
	AuditDir      string

	dataDir     string
	seal        seal.Sealer
	auditHook   atomic.Pointer[func(*audit.Record) error]
	stopWaiting func() // ends the call of Server.Wait
}

// Start starts a stopped node. It does not wait until the node is ready.
func (c *Cluster) Start(i int) {
	c.t.Helper()
	server, err := server.Open(c.t.Context(), c.nodeConfig(i))
	check(c.t, err)
	n := c.Nodes[i]
	n.Server, n.Node, n.Service = server, server.Cluster(), server.Service()
	c.addrs.Store(n.ID(), n.Addr().String())
	server.Serve(c.t.Context())

	ctx, cancel := context.WithCancel(context.Background())
	var waiting sync.WaitGroup
	waiting.Go(func() {
		if err := server.Wait(ctx); err != nil {
			c.t.Logf("node %d would exit: %v", i, err)
		}
	})
	n.stopWaiting = func() {
		cancel()
		waiting.Wait()
	}
}

func (c *Cluster) nodeConfig(i int) server.Config {
	c.t.Helper()
	n, network := c.Nodes[i], c.network(i)
	api, err := network.Listen(anyPort)
	check(c.t, err)
	metrics, err := network.Listen(anyPort)
	check(c.t, err)
	cfg := server.Config{
		DataDir:         n.dataDir,
		Seal:            n.seal,
		APIListeners:    []net.Listener{api},
		MetricsListener: metrics,
		ClusterAddr:     anyPort,
		Resolve:         c.resolve,
		AuditDir:        n.AuditDir,
		Prices:          config.AWSPrices,
		Clock:           n.Clock,
		Host:            cluster.Host{Network: network, DiskSpace: memnet.EmptyDisk},
		AdjustPipeline:  func(pipeline *service.Config) { c.adjustPipeline(n, pipeline) },
		Log:             slog.New(slog.DiscardHandler),
	}
	if testing.Verbose() {
		cfg.Log = slog.New(slog.NewTextHandler(c.t.Output(), nil)).With("i", i)
	}
	if c.options.AdjustNode != nil {
		c.options.AdjustNode(&cfg)
	}
	return cfg
}

func (c *Cluster) adjustPipeline(n *Node, pipeline *service.Config) {
	pipeline.AuditLog = hookedLog{pipeline.AuditLog, n}
	pipeline.DuePoll = schedulerPoll
	if c.options.AdjustPipeline != nil {
		c.options.AdjustPipeline(pipeline)
	}
}

// Stop stops a node gracefully, unless it is already stopped.
func (c *Cluster) Stop(i int) {
	c.t.Helper()
	n := c.Nodes[i]
	if n.Node == nil {
		return
	}
	n.Node = nil
	n.stopWaiting()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Timeout)
	defer cancel()
	if err := n.Server.Stop(ctx); err != nil {
		c.t.Errorf("stopping node %d: %v", i, err)
	}
}

// StopAbruptly is like Stop, but closes the Raft member first. The node cannot hand over last uses,
// and the next leader writes the audit records that were not known to be durable.
func (c *Cluster) StopAbruptly(i int) {
	c.t.Helper()
	if member := c.Nodes[i].Node; member != nil {
		ctx, cancel := context.WithTimeout(context.Background(), testkit.Timeout)
		defer cancel()
		if err := member.Close(ctx); err != nil {
			c.t.Errorf("closing the Raft member of node %d: %v", i, err)
		}
	}
	c.Stop(i)
}
