// Package testcluster runs a cluster of whole nodes in a test, assembled by server.Open like those of
// the product. By default the nodes run in virtual time (testing/synctest) on a simulated network,
// so elections take no real time and nothing depends on the machine's speed.
//
// Trust: the package is not part of the product. Its root credential is public.
package testcluster

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// Options configure a Cluster. The zero value gives three nodes in virtual time.
type Options struct {
	// Size is the number of nodes.
	Size int
	// Network is the simulated network, on which node i is machine i. The default is a new one.
	Network *memnet.Network
	// RealSockets selects loopback TCP and real time, for tests in which a node calls a server on
	// a real socket.
	RealSockets bool
	// AdjustNode and AdjustPipeline, if set, change a node's configuration each time it starts.
	AdjustNode     func(*server.Config)
	AdjustPipeline func(*service.Config)
}

// Cluster is a set of nodes in this process. Its operator account is testkit.Account, whose root
// user is testkit.Root.
type Cluster struct {
	Nodes []*Node

	t           *testing.T
	options     Options
	httpClient  *http.Client
	clockOffset atomic.Int64 // of all wall clocks, in nanoseconds
	addrs       sync.Map     // cluster addresses by node ID
}

// Run starts a cluster and calls test with it, in a synctest bubble unless o.RealSockets is set.
func Run(t *testing.T, o Options, test func(*testing.T, *Cluster)) {
	t.Helper()
	if o.RealSockets {
		test(t, Start(t, o))
		return
	}
	synctest.Test(t, func(t *testing.T) { test(t, Start(t, o)) })
}

// Start starts a cluster and waits until it is ready. The nodes are stopped when the test ends.
// Unless o.RealSockets is set, the caller must be in a synctest bubble.
func Start(t *testing.T, o Options) *Cluster {
	t.Helper()
	if o.Network == nil {
		o.Network = memnet.New(sweep.Seed(t))
	}
	c := &Cluster{t: t, options: o}
	c.initialize(cmp.Or(o.Size, 3))
	c.httpClient = newHTTPClient(c.network(len(c.Nodes)))
	t.Cleanup(c.stopAll)
	for i := range c.Nodes {
		c.Start(i)
	}
	c.Ready()
	return c
}

// initialize creates the nodes' data directories.
func (c *Cluster) initialize(size int) {
	c.t.Helper()
	now := time.Now()
	cfg := cluster.InitConfig{Now: now, Genesis: func(g *fsm.Genesis, keyring *crypto.Keyring) error {
		return server.AddOperator(g, keyring, testkit.Account, server.Credential{ID: testkit.AccessKey, Secret: testkit.RootSecret}, now)
	}}
	for range size {
		base := memnet.TempDir(c.t)
		n := &Node{
			Clock:    &Clock{booted: now.Add(-time.Second), shared: &c.clockOffset},
			AuditDir: filepath.Join(base, "audit"),
			dataDir:  filepath.Join(base, "data"),
			seal:     seal.NewMemory(),
		}
		c.Nodes = append(c.Nodes, n)
		cfg.Nodes = append(cfg.Nodes, cluster.InitNode{DataDir: n.dataDir, Seal: n.seal})
	}
	_, err := cluster.Init(c.t.Context(), cfg)
	check(c.t, err)
}

// network returns a machine's access to the network.
func (c *Cluster) network(machine int) peernet.Network {
	if c.options.RealSockets {
		return peernet.TCP{}
	}
	return c.options.Network.Machine(machine)
}

func newHTTPClient(network peernet.Network) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DialContext:         func(ctx context.Context, _, addr string) (net.Conn, error) { return network.Dial(ctx, addr) },
		MaxIdleConnsPerHost: 32,
	}}
}

func (c *Cluster) resolve(nodeID string) (string, bool) {
	addr, ok := c.addrs.Load(nodeID)
	if !ok {
		return "", false
	}
	return addr.(string), true
}

// Running returns the indexes of the nodes that are not stopped.
func (c *Cluster) Running() (out []int) {
	for i, n := range c.Nodes {
		if n.Node != nil {
			out = append(out, i)
		}
	}
	return out
}

func (c *Cluster) stopAll() {
	c.httpClient.CloseIdleConnections()
	var all sync.WaitGroup
	for i := range c.Nodes {
		all.Go(func() { c.Stop(i) })
	}
	all.Wait()
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
