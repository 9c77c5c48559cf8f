package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/cluster/snapstore"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/failpoint"
	"github.com/kmsd/kmsd/internal/sys/invalidcred"
)

// Config configures a node for Open.
type Config struct {
	// DataDir is a directory that Init created. Required.
	DataDir string
	// Seal unseals the root key. Required.
	Seal seal.Sealer
	// WrapRoot encrypts a root key to the backup recipients, for SuccessorRoots. It may be nil.
	WrapRoot func(root *kmscrypto.Root, recipients []string) ([]byte, error)
	// Waiting is called with the reason each time the seal's service is unavailable; Open then
	// retries. If it is nil, the failure is only logged.
	Waiting func(why error)
	// Again makes a waiting Open retry the seal's service immediately. May be nil.
	Again <-chan struct{}
	// Unsealed is called once the root key is unsealed, before any listener or goroutine starts. If
	// it returns an error, Open fails with that error. May be nil.
	Unsealed func() error
	// ListenAddr is where the cluster port listens, host:port; port 0 lets the
	// kernel choose (see Node.Addr). Required.
	ListenAddr string
	// Advertise is the host:port at which other members reach the cluster port. The host may be a
	// name, which is resolved at each dial. If Advertise is empty, no address is registered with
	// the cluster, and Resolve is required.
	Advertise string
	// APIAddress is where clients reach this node; it is shown to operators.
	APIAddress string
	// Name is the node's name for operators; see fsm.ValidNodeName. May be empty.
	Name string
	// Site is the node's site, in the same format. If it is empty, the node keeps the site that it has.
	Site string
	// Resolve returns a member's current address, or false if it is not known yet. It is called
	// concurrently, at each dial. If Resolve is nil, the node tries the address that the member
	// registered, the address from gossip, and the last known address.
	Resolve func(nodeID string) (addr string, ok bool)
	// Gossip enables gossip, which uses the cluster port and the UDP port with the same number.
	// Without gossip, the other members cannot find a node whose address has changed until it
	// connects to one of them. Gossip requires Advertise.
	Gossip bool
	// Peers are additional host:port addresses at which the node looks for members while it has no
	// contact with a leader. A node that answers must still prove that it is a member. Peers are
	// needed when the addresses of all members have changed.
	Peers []string
	// Vouch decides whether a node that presents a bearer token may join, and returns the ID of a
	// valid join token under which it is admitted. It is called concurrently, and only on the
	// leader. A *awstypes.Error is passed to the node, and any other error tells it to retry. If Vouch
	// is nil, bearer tokens are refused.
	Vouch func(ctx context.Context, a Applicant) (tokenID string, err error)
	// Invalid, if set, counts the nodes whose join token or bearer token was refused.
	Invalid *invalidcred.Counter
	// HoldVersion keeps the cluster at its current version, or at fsm.FloorVersion if that is higher,
	// for as long as this node runs, whichever node leads.
	HoldVersion bool
	// RemovedDirs is a pattern, as for filepath.Glob, that matches the former data directories of removed
	// nodes. Status lists those that hold state among its kept copies. May be empty.
	RemovedDirs string
	// Logger receives the node's log. Required.
	Logger *slog.Logger
	// Registerer registers the node's metrics. May be nil. Nodes that share a registry each need a
	// distinguishing label (prometheus.WrapRegistererWith).
	Registerer prometheus.Registerer
	// Clock is the node's clock. If it is nil, the system clocks are used.
	Clock Clock
	// Host replaces parts of the machine in tests and simulators.
	Host Host

	hooks hooks
}

// hooks let this package's tests inject faults and override timing.
type hooks struct {
	tune      func(*raft.Config)
	heartbeat func(context.Context) // runs before a heartbeat or a ReadIndex request is handled
	// raftStall is consensus.Config.StallTimeout.
	raftStall       time.Duration
	hash            time.Duration // instead of hashEvery
	release         string        // instead of the build's version
	renew           time.Duration // instead of renewEvery
	promote         time.Duration // instead of promoteAfter
	askRemovedAfter time.Duration // instead of askRemovedAfter
	goodbye         time.Duration // instead of goodbyeTimeout
	replay          uint64        // instead of maxReplayEntries
	purge           purgeHooks
	logLimit        uint64 // instead of minLogLimit
	// fsm wraps the state machine.
	fsm func(raft.BatchingFSM) raft.BatchingFSM
	// snapshot replaces the file of a snapshot that is being written.
	snapshot func(*os.File) snapstore.File
	// granted and acknowledged are called when the leader grants a lease and when it acknowledges a
	// write.
	granted      func(leaseGrant)
	acknowledged func(term, index uint64)
	// versions overrides the cluster versions that the build supports.
	versions versions
}

// A leaseGrant describes a lease that a leader grants. Times are on the leader's boot clock.
type leaseGrant struct {
	Leader, Member string
	Term           uint64
	Quorum         time.Duration // when a majority had confirmed the term
	Until          time.Duration // the latest time at which the lease expires
}

type purgeHooks struct {
	every, poll, retry, lagTimeout time.Duration // instead of the constants
	// at runs after each step of a purge. An error aborts the purge at that step.
	at func(step string) error
}

func (c *Config) validate() error {
	switch {
	case c.DataDir == "":
		return errors.New("cluster: no data directory")
	case c.Seal == nil:
		return errors.New("cluster: no seal")
	case c.Resolve == nil && c.Advertise == "":
		return errors.New("cluster: an advertise address or a resolver is required")
	case c.Logger == nil:
		return errors.New("cluster: no logger")
	}
	if c.Name != "" && !fsm.ValidNodeName(c.Name) || c.Site != "" && !fsm.ValidNodeName(c.Site) {
		return errors.New("cluster: invalid node name or site")
	}
	if _, _, err := net.SplitHostPort(c.ListenAddr); err != nil {
		return errors.New("cluster: the listen address is not host:port")
	}
	if c.Gossip && c.Advertise == "" {
		return errors.New("cluster: gossip needs an address to advertise")
	}
	for _, addr := range c.Peers {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return errors.New("cluster: a member's address is not host:port")
		}
	}
	if _, _, err := net.SplitHostPort(c.Advertise); c.Advertise != "" && err != nil {
		return errors.New("cluster: the address to advertise is not host:port")
	}
	if c.Clock == nil {
		c.Clock = systemClock{}
	}
	c.hooks.setDefaults()
	return nil
}

// setDefaults fills in the hooks that no test has set.
func (h *hooks) setDefaults() {
	for d, fallback := range map[*time.Duration]time.Duration{
		&h.hash: hashEvery, &h.renew: renewEvery,
		&h.promote: promoteAfter, &h.askRemovedAfter: askRemovedAfter, &h.goodbye: goodbyeTimeout,
		&h.purge.every: purgeEvery, &h.purge.poll: purgePollInterval, &h.purge.retry: purgeRetry, &h.purge.lagTimeout: purgeLagTimeout,
	} {
		if *d == 0 {
			*d = fallback
		}
	}
	if h.replay == 0 {
		h.replay = maxReplayEntries
	}
	if h.logLimit == 0 {
		h.logLimit = minLogLimit
	}
	if h.versions.newest == 0 {
		h.versions = buildVersions
	}
	if h.purge.at == nil {
		h.purge.at = func(string) error { return nil }
	}
	if h.fsm == nil {
		h.fsm = func(f raft.BatchingFSM) raft.BatchingFSM { return f }
	}
	if h.granted == nil {
		h.granted = func(leaseGrant) {}
	}
	if h.acknowledged == nil {
		h.acknowledged = func(uint64, uint64) {}
	}
	if h.snapshot == nil {
		h.snapshot = func(f *os.File) snapstore.File { return f }
	}
}

// These Raft settings (the "default" profile) tolerate a disk that takes about 10 ms per fsync.
// They depend on each other and on the timing of lease heartbeats. Package consensus extends the
// election timeouts for slower disks.
const (
	raftHeartbeat     = 500 * time.Millisecond // also the election timeout
	raftLeaderLease   = 500 * time.Millisecond
	raftCommit        = 50 * time.Millisecond // Raft tells followers of a commit up to twice this late; heartbeats do so at once
	raftBatch         = 256                   // entries
	raftSnapInterval  = 60 * time.Second
	raftSnapThreshold = 8192  // entries; raft_limit.go also counts bytes
	raftTrailing      = 16384 // entries; more are kept while a snapshot is sent (package snapstore)
	raftCache         = 1024  // entries
)

func (n *Node) raftConfig(notify chan<- bool) *raft.Config {
	c := raft.DefaultConfig()
	c.ProtocolVersion = 3
	c.LocalID = raft.ServerID(n.id)
	c.HeartbeatTimeout = raftHeartbeat
	c.ElectionTimeout = raftHeartbeat
	c.LeaderLeaseTimeout = raftLeaderLease
	c.CommitTimeout = raftCommit
	c.MaxAppendEntries = raftBatch
	c.BatchApplyCh = true
	c.PreVoteDisabled = false
	c.SnapshotInterval = raftSnapInterval
	c.SnapshotThreshold = raftSnapThreshold
	c.TrailingLogs = raftTrailing
	c.ShutdownOnRemove = true
	c.NoLegacyTelemetry = true
	c.NotifyCh = notify
	c.Logger = newRaftLogger(n.log, n.closing.Load, n.hasNotStarted)
	if failpoint.Setting("snapshots") {
		c.SnapshotInterval, c.SnapshotThreshold, c.TrailingLogs = 50*time.Millisecond, 8, 4
	}
	if failpoint.Setting("brief") {
		c.SnapshotInterval, c.SnapshotThreshold, c.TrailingLogs = time.Second, 128, 64
	}
	if failpoint.Setting("hasty") {
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = 100*time.Millisecond, 100*time.Millisecond, 50*time.Millisecond
	}
	if n.cfg.Host.AdjustRaft != nil {
		n.cfg.Host.AdjustRaft(c)
	}
	if n.cfg.hooks.tune != nil {
		n.cfg.hooks.tune(c)
	}
	return c
}
