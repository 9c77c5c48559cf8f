package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cluster"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/service"
)

const (
	// DevStartTimeout limits the wait for a development cluster to become ready.
	DevStartTimeout = 60 * time.Second
	// DevStopTimeout limits a development cluster's graceful shutdown.
	DevStopTimeout = 15 * time.Second
)

// DevConfig configures a development cluster.
type DevConfig struct {
	// Nodes is the number of nodes.
	Nodes int
	// Listen is the first node's API address. Each further node uses the next port, unless it is 0.
	Listen string
	// KMIPListen is the same for KMIP, or empty. KMIPNames are further names for its certificates.
	KMIPListen string
	KMIPNames  []string
	// Data is the directory of the cluster's data. If it is empty, a temporary one is used.
	Data string
	// Account is the ID of the operator account.
	Account string
	// AccessKeyID and SecretAccessKey are the root credential. It is random if they are empty.
	AccessKeyID, SecretAccessKey string
	// Socket is the path of the first node's admin socket, or "" for none.
	Socket string
	// Preset is service.Config.Preset. Once it has been set, the data is only for tests.
	Preset func(*service.Call) *service.Preset

	// These are passed on in each node's Config.
	Console         config.Console
	LastUseInterval time.Duration
	Clock           cluster.Clock
	Host            cluster.Host // its Network also carries the API and metrics listeners
	DroppedLogLines func() uint64
	Starting        func() error
	Hold            func(userAgent string) bool
}

// DevCluster is a whole cluster in this process. It serves plain HTTP.
type DevCluster struct {
	Nodes  []*Server
	Root   Credential
	log    *slog.Logger
	remove func() error // removes temporary data

	mu    sync.Mutex
	addrs map[string]string // guarded by mu: node id → cluster address
	names map[string]string // guarded by mu: node id → name
}

// devFile is <data>/dev.json, which describes the cluster for a restart. It contains no secrets.
type devFile struct {
	Account     string   `json:"account"`
	AccessKeyID string   `json:"accessKeyId"`
	NodeIDs     []string `json:"nodeIds"`
}

// NewDevCluster returns a cluster without nodes, for starting existing data directories with StartNode.
func NewDevCluster(log *slog.Logger) *DevCluster {
	return &DevCluster{log: log, remove: func() error { return nil }, addrs: map[string]string{}, names: map[string]string{}}
}

// StartDev creates the cluster, or opens it if it exists, and returns when all nodes are ready.
func StartDev(ctx context.Context, d *DevConfig, log *slog.Logger) (_ *DevCluster, err error) {
	dir, remove, err := d.dataDir()
	if err != nil {
		return nil, err
	}
	c := NewDevCluster(log)
	c.remove = remove
	defer func() {
		if err != nil {
			stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), DevStopTimeout)
			defer cancel()
			err = errors.Join(err, c.Stop(stopping))
		}
	}()
	sealer, err := d.sealer(dir)
	if err != nil {
		return nil, err
	}
	file, err := d.loadOrCreate(ctx, dir, sealer)
	if err != nil {
		return nil, err
	}
	if d.Preset != nil || file.AccessKeyID == TestAccessKeyID {
		if err := d.markPublic(dir); err != nil {
			return nil, err
		}
	}
	for i, id := range file.NodeIDs {
		if err := c.StartNode(ctx, d, i, id, DevNodeDir(dir, i), sealer); err != nil {
			return nil, fmt.Errorf("starting node %d: %w", i, err)
		}
	}
	return c, c.readRoot(ctx, d, file)
}

// markPublic marks the nodes' directories, for a cluster that has public credentials or will get public keys.
func (d *DevConfig) markPublic(dir string) error {
	for i := range d.Nodes {
		if err := markTestOnly(DevNodeDir(dir, i)); err != nil {
			return err
		}
	}
	return nil
}

// DevNodeDir returns the data directory of node i of the development cluster in dir.
func DevNodeDir(dir string, i int) string { return filepath.Join(dir, "node"+strconv.Itoa(i)) }

// sealer returns the seal of the root key. For a temporary cluster its key is only in memory;
// otherwise it is in a file next to the nodes' directories.
func (d *DevConfig) sealer(dir string) (seal.Sealer, error) {
	if d.Data == "" {
		return seal.NewMemory(), nil
	}
	path := filepath.Join(dir, "seal.key")
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return seal.CreateFile(path)
	}
	return seal.OpenFile(path)
}

const devFileName = "dev.json"

// loadOrCreate returns the cluster's description, creating the cluster first if it does not exist.
func (d *DevConfig) loadOrCreate(ctx context.Context, dir string, sealer seal.Sealer) (devFile, error) {
	path := filepath.Join(dir, devFileName)
	text, err := bounded.ReadFile(path, bounded.DefaultLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return d.initialize(ctx, dir, sealer)
	}
	var file devFile
	if err == nil {
		err = json.Unmarshal(text, &file)
	}
	switch {
	case err != nil:
		return devFile{}, fmt.Errorf("reading %s: %w", path, err)
	case file.Account != d.Account:
		return devFile{}, fmt.Errorf("the cluster in %s belongs to account %s: use --account %s", dir, file.Account, file.Account)
	case len(file.NodeIDs) != d.Nodes:
		return devFile{}, fmt.Errorf("the cluster in %s has %d nodes: use --nodes %d", dir, len(file.NodeIDs), len(file.NodeIDs))
	}
	return file, nil
}

// initialize creates the cluster. The description is written last. If the process crashes before
// that, the next start rejects the leftover directories and names them in its error.
func (d *DevConfig) initialize(ctx context.Context, dir string, sealer seal.Sealer) (devFile, error) {
	root := Credential{d.AccessKeyID, d.SecretAccessKey}
	if root.ID == "" {
		root = NewCredential()
	}
	nodes := make([]cluster.InitNode, d.Nodes)
	for i := range nodes {
		nodes[i] = cluster.InitNode{DataDir: DevNodeDir(dir, i), Seal: sealer}
	}
	now := time.Now()
	founded, err := cluster.Init(ctx, cluster.InitConfig{
		Nodes: nodes, Now: now,
		Genesis: func(g *fsm.Genesis, keyring *kmscrypto.Keyring) error {
			return AddOperator(g, keyring, d.Account, root, now)
		},
	})
	if err != nil {
		return devFile{}, fmt.Errorf("creating the cluster: %w", err)
	}
	if root.isDummy() { // only here: later starts may get a credential that is not the cluster's
		if err := d.markPublic(dir); err != nil {
			return devFile{}, err
		}
	}
	file := devFile{Account: d.Account, AccessKeyID: root.ID, NodeIDs: founded.NodeIDs}
	text, err := json.Marshal(file)
	if err != nil {
		return devFile{}, err
	}
	return file, durable.WriteFile(filepath.Join(dir, devFileName), text)
}

// StartNode starts node i, which has the given ID and data directory.
func (c *DevCluster) StartNode(ctx context.Context, d *DevConfig, i int, id, dir string, sealer seal.Sealer) error {
	api, err := d.listen(nthAddr(d.Listen, i))
	if err != nil {
		return err
	}
	metrics, err := d.listen("127.0.0.1:0")
	if err != nil {
		return errors.Join(err, api.Close())
	}
	cfg := Config{
		DataDir:         dir,
		Name:            filepath.Base(dir),
		InProcess:       true,
		Seal:            sealer,
		APIListeners:    []net.Listener{api},
		MetricsListener: metrics,
		ClusterAddr:     "127.0.0.1:0",
		Resolve:         c.resolve,
		NameOf:          c.nameOf,
		OIDC:            config.OIDCOptions{Networks: loopback, AllowHTTP: true},
		AuditDir:        filepath.Join(dir, "audit"),
		Prices:          config.AWSPrices,
		Console:         d.Console,
		LastUseInterval: d.LastUseInterval,
		Clock:           d.Clock,
		Host:            d.Host,
		Log:             c.log,
		DroppedLogLines: d.DroppedLogLines,
		Starting:        d.Starting,
		Hold:            d.Hold,
		AdjustPipeline:  func(pipeline *service.Config) { pipeline.Preset = d.Preset },
	}
	if i == 0 {
		cfg.AdminSocket = d.Socket
	}
	n, err := d.openWithKMIP(ctx, cfg, i)
	if err != nil {
		return errors.Join(err, api.Close(), metrics.Close())
	}
	c.mu.Lock()
	c.addrs[id] = n.cluster.Addr().String()
	c.names[id] = cfg.Name
	c.mu.Unlock()
	n.Serve(ctx)
	c.Nodes = append(c.Nodes, n)
	c.log.Info("node started", "index", i, "endpoint", c.Endpoint(i), "metrics", "http://"+metrics.Addr().String()+"/metrics", "node", id)
	return nil
}

func (c *DevCluster) nameOf(id string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names[id]
}

func (d *DevConfig) listen(addr string) (net.Listener, error) {
	if d.Host.Network != nil {
		return d.Host.Network.Listen(addr)
	}
	return net.Listen("tcp", addr)
}

// loopback lists the networks in which a development cluster's identity providers may run.
var loopback = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}

// nthAddr returns node i's address, given the first node's.
func nthAddr(first string, i int) string {
	host, port, _ := net.SplitHostPort(first) // validated by the caller
	n, _ := strconv.Atoi(port)
	if n != 0 {
		n += i
	}
	return net.JoinHostPort(host, strconv.Itoa(n))
}

// Endpoint returns the URL of node i's API. For a node that listens on all addresses, it names the
// loopback address.
func (c *DevCluster) Endpoint(i int) string {
	address := c.Nodes[i].cfg.APIListeners[0].Addr().String()
	if at, err := netip.ParseAddrPort(address); err == nil && at.Addr().IsUnspecified() {
		address = net.JoinHostPort("127.0.0.1", strconv.Itoa(int(at.Port())))
	}
	return "http://" + address
}

// resolve finds a member's cluster port, which the kernel chose.
func (c *DevCluster) resolve(nodeID string) (string, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	addr, ok := c.addrs[nodeID]
	return addr, ok
}

// devReadyPollInterval is how often a starting cluster checks whether it is ready.
const devReadyPollInterval = 20 * time.Millisecond

// WaitReady blocks until every node is ready to serve requests.
func (c *DevCluster) WaitReady(ctx context.Context) error {
	tick := time.NewTicker(devReadyPollInterval)
	defer tick.Stop()
	for _, n := range c.Nodes {
		for {
			err := n.service.Ready(ctx)
			if err == nil {
				break
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("the cluster did not become ready: %w", err)
			case <-n.cluster.Fatal():
				code, err := n.cluster.FatalError()
				return &cluster.ExitError{Code: code, Err: err}
			case <-tick.C:
			}
		}
	}
	return nil
}

// awaitView waits until the cluster is ready, and returns its current state. It retries, because on a busy
// machine a ready cluster can lose its leader again.
func (c *DevCluster) awaitView(ctx context.Context) (*fsm.View, error) {
	for {
		if err := c.WaitReady(ctx); err != nil {
			return nil, err
		}
		view, err := c.Nodes[0].cluster.View(ctx)
		if err == nil || !sleep.For(ctx, devReadyPollInterval) {
			return view, err
		}
	}
}

// readRoot reads the root credential from the cluster's state. The secret is stored nowhere
// else.
func (c *DevCluster) readRoot(ctx context.Context, d *DevConfig, file devFile) error {
	starting, cancel := context.WithTimeout(ctx, DevStartTimeout)
	defer cancel()
	view, err := c.awaitView(starting)
	if err != nil {
		return err
	}
	key, ok := view.AccessKey(file.AccessKeyID)
	if !ok {
		return fmt.Errorf("access key %s of %s does not exist", file.AccessKeyID, devFileName)
	}
	secret, err := c.Nodes[0].cluster.Keyring().Open(service.SecretPurpose, key.ID, key.Secret)
	if err != nil {
		return fmt.Errorf("decrypting the root credential: %w", err)
	}
	c.Root = Credential{key.ID, string(secret)}
	if d.AccessKeyID != "" && c.Root != (Credential{d.AccessKeyID, d.SecretAccessKey}) {
		if d.AccessKeyID == TestAccessKeyID {
			return errors.New("this cluster was created without --test-credentials")
		}
		return errors.New("KMSD_ROOT_ACCESS_KEY_ID and KMSD_ROOT_SECRET_ACCESS_KEY do not match the credential that this cluster was created with")
	}
	return nil
}

// Wait blocks until ctx is done or a node fails, like Server.Wait.
func (c *DevCluster) Wait(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, len(c.Nodes))
	for _, n := range c.Nodes {
		go func() { results <- n.Wait(ctx) }()
	}
	err := <-results
	cancel()
	for range len(c.Nodes) - 1 {
		<-results
	}
	return err
}

// Watch runs Wait in the background until stop is called, and calls failed if a node fails.
func (c *DevCluster) Watch(ctx context.Context, failed func(error)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		if err := c.Wait(ctx); err != nil {
			failed(err)
		}
	})
	return func() {
		cancel()
		watcher.Wait()
	}
}

// Stop stops all nodes and removes temporary data. The leader stops last, so that it spends no time
// transferring leadership.
func (c *DevCluster) Stop(ctx context.Context) error {
	followers, leaders := c.Nodes, []*Server(nil)
	if i := slices.IndexFunc(c.Nodes, func(n *Server) bool { return n.cluster.Status().Leads }); i >= 0 {
		followers, leaders = slices.Delete(slices.Clone(c.Nodes), i, i+1), c.Nodes[i:i+1]
	}
	return errors.Join(stopAll(ctx, followers), stopAll(ctx, leaders), c.remove())
}

// StopFirst stops the first of Nodes and drops it from that list. It remains a member.
func (c *DevCluster) StopFirst(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), DevStopTimeout)
	defer cancel()
	first := c.Nodes[0]
	c.Nodes = c.Nodes[1:]
	return first.Stop(ctx)
}

// stopAll stops the nodes concurrently.
func stopAll(ctx context.Context, nodes []*Server) error {
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() { errs[i] = n.Stop(ctx) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// dataDir returns the directory of the cluster's data, and a function that removes it if it is
// temporary.
func (d *DevConfig) dataDir() (dir string, remove func() error, err error) {
	if d.Data != "" {
		return d.Data, func() error { return nil }, durable.MkdirAll(d.Data)
	}
	return durable.Scratch("", "kmsd-dev-")
}
