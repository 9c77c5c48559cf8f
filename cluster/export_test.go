package cluster

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/internal/consensus"
	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/cluster/snapstore"
	"github.com/kmsd/kmsd/cluster/trust"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
)

// These setters let tests inject faults and settings into a node.

func (c *Config) SetHeartbeatHook(f func(context.Context)) { c.hooks.heartbeat = f }
func (c *Config) SetHashEvery(d time.Duration)             { c.hooks.hash = d }

// SetRelease replaces the release that the node reports when it compares states.
func (c *Config) SetRelease(release string) { c.hooks.release = release }

// SetTune modifies Raft's settings, after any earlier SetTune function.
func (c *Config) SetTune(f func(*raft.Config)) {
	before := c.hooks.tune
	c.hooks.tune = func(r *raft.Config) {
		if before != nil {
			before(r)
		}
		f(r)
	}
}

func (c *Config) SetRenewEvery(d time.Duration)      { c.hooks.renew = d }
func (c *Config) SetPromoteAfter(d time.Duration)    { c.hooks.promote = d }
func (c *Config) SetAskRemovedAfter(d time.Duration) { c.hooks.askRemovedAfter = d }
func (c *Config) SetReplay(entries uint64)           { c.hooks.replay = entries }
func (c *Config) SetGoodbye(d time.Duration)         { c.hooks.goodbye = d }

// SetVersions replaces the cluster versions that the build supports. CreateAlias then requires
// cluster version 2.
func (c *Config) SetVersions(oldest, newest uint32)     { c.hooks.versions = testVersions(oldest, newest) }
func (c *JoinConfig) SetVersions(oldest, newest uint32) { c.versions = testVersions(oldest, newest) }

// SetBuildVersions keeps this build's versions, but makes the kit found the cluster at version 1.
func (c *Config) SetBuildVersions() { c.hooks.versions = buildVersions }

// OtherVersions reports whether SetVersions or SetBuildVersions was called.
func (c *Config) OtherVersions() bool { return c.hooks.versions.newest > 0 }

func testVersions(oldest, newest uint32) versions {
	return versions{oldest, newest, oldest, func(cmd fsm.Command) uint32 {
		if cmd.Type == fsm.TypeCreateAlias {
			return 2
		}
		return cmd.Since()
	}}
}

// SetPurge sets how often a node checks for destroyed secrets and how often it purges its disk. 0
// keeps the default.
func (c *Config) SetPurge(look, every time.Duration) {
	c.hooks.purge.poll, c.hooks.purge.every = look, every
}

// SetLogLimit sets the log's limit for a small state, and how often it is checked.
func (c *Config) SetLogLimit(bytes uint64, every time.Duration) {
	c.hooks.logLimit = bytes
	c.SetTune(func(r *raft.Config) { r.SnapshotInterval = every })
}

// SetPurgeRetry sets how long a node waits after an attempt that failed.
func (c *Config) SetPurgeRetry(d time.Duration) { c.hooks.purge.retry = d }

// SetPurgeStep sets a function that runs after every step of a purge.
func (c *Config) SetPurgeStep(f func(step string) error) { c.hooks.purge.at = f }

// Credentials returns the credentials that the node currently presents to its peers.
func (n *Node) Credentials() *trust.Credentials { return n.certs.current() }

// Resolved lists where the node would dial a member.
func (n *Node) Resolved(id string) []string { return n.peers.resolve(id) }

// GossipAddr returns a member's address according to gossip.
func (n *Node) GossipAddr(id string) string { return n.gossipAddr(id) }

// StoredGossipKeys returns the number of gossip keys that the node has stored, and the index of their
// record.
func (n *Node) StoredGossipKeys() (count int, modIndex uint64, err error) {
	kept, err := n.dir.readGossipKeys(n.id, n.roots.keys())
	if err != nil || kept == nil {
		return 0, 0, err
	}
	return len(kept.Keys), kept.ModIndex, nil
}

// RequestCertificate asks for a certificate for a new key, and does not use it.
func (n *Node) RequestCertificate(ctx context.Context, seen uint64) error {
	_, _, err := newCertRenewer(n).requestCertificate(ctx, seen, false)
	return err
}

// MeasureDisk measures the disk space now.
func (n *Node) MeasureDisk() { n.measureDisk() }

// WrapFSM wraps the state machine that Raft calls.
func (c *Config) WrapFSM(f func(raft.BatchingFSM) raft.BatchingFSM) { c.hooks.fsm = f }

// ProposeInternal proposes a command that originates on the leader.
func (n *Node) ProposeInternal(ctx context.Context, args fsm.Args) (uint64, error) {
	return n.proposeInternal(ctx, args, nil)
}

// Reconcile runs one step of the leader's reconcile loop, which changes members, version or CAs. more
// reports whether it made a change.
func (n *Node) Reconcile(ctx context.Context) (more bool, err error) {
	l, err := n.leading(ctx)
	if err != nil {
		return false, err
	}
	l.members.Lock()
	defer l.members.Unlock()
	return l.change(ctx)
}

// Handshake connects to a member for kmsd-rpc/1 with credentials.
func Handshake(ctx context.Context, over peernet.Network, addr string, c *trust.Credentials, nodeID string) error {
	raw, err := over.Dial(ctx, addr)
	if err != nil {
		return err
	}
	defer raw.Close()
	tc := tls.Client(raw, c.Client(trust.ProtocolRPC, nodeID, func(string, [32]byte) bool { return true }, nil))
	if err := tc.HandshakeContext(ctx); err != nil {
		return err
	}
	// In TLS 1.3, the client learns of a rejection only when it reads the first record.
	if err := peernet.WriteRequest(tc, kindMembers, time.Second, nil); err != nil {
		return err
	}
	_, _, err = peernet.ReadReply(tc)
	return err
}

func (n *Node) Log() raft.LogStore       { return n.logs }
func (n *Node) Raft() *raft.Raft         { return n.raft.Raft }
func (n *Node) Machine() *fsm.Machine    { return n.machine }
func (n *Node) FSM() raft.FSM            { return n.applier() }
func (n *Node) Applied() uint64          { return n.applied.Load() }
func (n *Node) Stable() uint64           { return n.stable.Load() }
func (n *Node) Now() time.Duration       { return n.clock.Boot() }
func (n *Node) Classify(err error) error { return n.classify(err) }

// Lease returns the term of the node's valid lease and its remaining time on the node's clock. ok
// is false if there is none.
func (n *Node) Lease() (term uint64, left time.Duration, ok bool) {
	leases := n.leases.Load()
	if leases == nil || n.mayServe() != nil {
		return 0, 0, false
	}
	now := n.reading()
	for _, l := range leases {
		if l.Fault(now, n.applied.Load()) == nil && l.Until-now.Boot > left {
			term, left = l.Term, l.Until-now.Boot
		}
	}
	return term, left, left > 0
}

// Confirmed returns a lower bound, on the node's clock, on the time since it last confirmed term or
// an earlier term.
func (n *Node) Confirmed(term uint64) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.leaseNode.Acked(term+1, n.reading())
}

// WaitApplied waits until the node has applied index.
func (n *Node) WaitApplied(ctx context.Context, index uint64) error {
	return n.applied.Wait(ctx, index)
}

// CutConnections closes every connection with a member, as a network fault would.
func (n *Node) CutConnections() {
	n.port.Review(func(trust.Identity, bool) bool { return false })
}

// Ticket returns the Leader field with which a leader that a test plays passes the node's gate.
func (n *Node) Ticket() []byte { return consensus.Ticket(n.processID) }

// Kill stops the node without notifying any peer. The caller must then call Close.
func (n *Node) Kill() { n.fatal.fail(ExitRestart, errors.New("killed by a test")) }

// A LeaseGrant is the argument of the SetGranted callback.
type LeaseGrant = leaseGrant

// SetGranted and SetAcknowledged set callbacks for each lease that the node grants as leader, and
// for each index that it declares stable. They run before any other node learns of either.
func (c *Config) SetGranted(f func(LeaseGrant))              { c.hooks.granted = f }
func (c *Config) SetAcknowledged(f func(term, index uint64)) { c.hooks.acknowledged = f }

// HasLeaseBefore reports whether the node has a lease of an earlier term that it may use.
func (n *Node) HasLeaseBefore(term uint64) bool {
	leases, now, applied := n.leases.Load(), n.reading(), n.applied.Load()
	return leases != nil && slices.ContainsFunc(leases[:], func(l lease.Lease) bool { return l.Term < term && l.Fault(now, applied) == nil })
}

// Configuration returns the members of Raft's configuration.
func (n *Node) Configuration() (ids []string) {
	for _, s := range n.raft.GetConfiguration().Configuration().Servers {
		ids = append(ids, string(s.ID))
	}
	return ids
}

// Kick makes the leader send a lease heartbeat to every member immediately.
func (n *Node) Kick() {
	if l := n.lead.Load(); l != nil {
		l.kickAll()
	}
}

// AnnounceCommit does what an accepted lease heartbeat with a commit does.
func (n *Node) AnnounceCommit(leader string, term, index uint64) {
	n.raft.AnnounceCommit(leader, term, index)
}

// ProposeRaw proposes bytes as a log entry.
func (n *Node) ProposeRaw(ctx context.Context, entry []byte) error {
	_, _, err := n.commit(ctx, entry)
	return err
}

var (
	DecodeBeat  = decodeBeat
	EncodeBeat  = encodeBeat
	DecodeReply = decodeReply
	EncodeReply = encodeReply
	SealEntry   = sealEntry
)

// RaftConfig returns the settings of a node's Raft.
func RaftConfig(id string) *raft.Config {
	n := &Node{id: id, log: slog.New(slog.DiscardHandler)}
	return n.raftConfig(nil)
}

// Accept is the membership check of the TLS handshake.
func (n *Node) Accept(nodeID string, spki [32]byte) bool { return n.peers.accept(nodeID, spki) }

// PurgeHour returns the number of the node's staggered hourly period that contains t.
func (n *Node) PurgeHour(t time.Time) int64 { return (&purger{n: n}).hour(t) }

// BreakStore makes every later use of Raft's file fail, as if the disk were gone.
func (n *Node) BreakStore() error { return n.store.Close() }

// HasJournal reports whether the log is written through its journal.
func (n *Node) HasJournal() bool { return n.store.HasJournal() }

// SetSnapshotFile replaces the file of every snapshot that is written.
func (c *Config) SetSnapshotFile(f func(*os.File) snapstore.File) { c.hooks.snapshot = f }

// Snapshots is the store that Raft writes its snapshots to.
func (n *Node) Snapshots() raft.SnapshotStore { return n.snaps }

// RenewNow gets a certificate for a new key.
func (n *Node) RenewNow(ctx context.Context) error { return newCertRenewer(n).renewNow(ctx, true) }

// StepRootRotation runs one step of the node's root key rotation loop.
func (n *Node) StepRootRotation(ctx context.Context) error { return n.rootRotation.stepAsMember(ctx) }

// RemoveOlderRoots reseals the files of the node in dir under the current root key and removes the older
// key. Either key may have sealed the files.
func RemoveOlderRoots(dir, nodeID string, current, older *kmscrypto.Root) error {
	return dataDir(dir).removeOlderRoots(nodeID, &rootKeys{current, []*kmscrypto.Root{older}})
}

// BreakRenewals leaves the files of a renewal that failed after writing its certificate, followed
// by a renewal that failed before that step.
func (n *Node) BreakRenewals() error {
	var keys [2]*ecdsa.PrivateKey
	for i := range keys {
		var err error
		if keys[i], err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
			return err
		}
	}
	return errors.Join(os.Rename(n.dir.path(fileKey), n.dir.path(fileNextKey)),
		n.dir.writeKey(fileKey, n.id, keys[0], n.roots.keys().current), n.certs.writeNextKey(keys[1]))
}

// Applier returns another applier of the node's state machine.
func (n *Node) Applier() raft.FSM { return n.applier() }

// CurrentCA returns the CA that currently issues certificates.
func (n *Node) CurrentCA() (*trust.Authority, error) {
	return openCA(n.keyring, &n.machine.View().Authority().Current)
}

// StoredLineage returns the stored lineage of the node's keys.
func (n *Node) StoredLineage() trust.Lineage { return n.certs.storedLineage() }

// AnswerAsMember answers one request on the join protocol with a current list of members that has
// only the server itself.
func AnswerAsMember(c *tls.Conn, self trust.Identity, lineage trust.Lineage) (refresh bool, err error) {
	var r joinRequest
	if err := readJoin(c, &r); err != nil {
		return false, err
	}
	return r.Refresh, writeJoin(c, &joinReply{ClusterID: self.ClusterID, Peers: []joinPeer{{ID: self.NodeID, SPKI: self.SPKI}}, Lineage: lineage})
}

// AskAsEarlierRelease asks the member at addr for the list of members as releases without lineages
// do, and decodes the reply as strictly.
func (n *Node) AskAsEarlierRelease(ctx context.Context, addr string) (code string, members int, err error) {
	creds := n.certs.current()
	c, err := dialJoin(ctx, n.cfg.Host.network(), addr, trust.JoinClient(creds.Issuer(), nil, n.clock.Wall))
	if err != nil {
		return "", 0, err
	}
	defer c.Close()
	r := joinRequest{NodeID: n.id, CSR: must(creds.Request()), Refresh: true}
	r.KeyProof = must(creds.ProveKey(c.ConnectionState(), r.CSR))
	var reply struct {
		Code      string     `cbor:"1,keyasint"`
		Message   string     `cbor:"2,keyasint"`
		ClusterID string     `cbor:"3,keyasint"`
		Peers     []joinPeer `cbor:"6,keyasint"`
	}
	err = errors.Join(writeJoin(c, &r), readJoin(c, &reply))
	return reply.Code, len(reply.Peers), err
}

// ReportStateLoss asks the leader to let this node resync.
func (n *Node) ReportStateLoss(ctx context.Context) error {
	_, err := n.askLeader(ctx, kindStateLoss, nil)
	return err
}

// Fail causes a fatal condition.
func (n *Node) Fail() { n.fatal.fail(ExitRestart, errDisk) }

// HeldReceipt returns this node's receipt from a member, or nil.
func (n *Node) HeldReceipt(member string) *trust.Notice { return n.receipts.of(member) }

// JudgeReceipt does what the node does when a receipt arrives.
func (n *Node) JudgeReceipt(notice *trust.Notice) { n.receipts.judge(notice) }

// MarkDiverged marks the node as if a majority had outvoted it.
func (n *Node) MarkDiverged() error { return n.damage.mark() }

// SetRaftStallTimeout shortens the time for which Raft may hang on a follower.
func (c *Config) SetRaftStallTimeout(d time.Duration) { c.hooks.raftStall = d }

// CheckHistory asks a member for its history and judges it, as the leader of a term would.
func (n *Node) CheckHistory(ctx context.Context, member string, term uint64) error {
	return n.history.recheck(ctx, member, term)
}

// ReplayHistory returns the state at the end of the log, as the history gate gets it.
func (n *Node) ReplayHistory() (*fsm.Snapshot, error) { return n.history.copy.Replay() }

// StorePosition replaces the position that a stopped node has stored.
func StorePosition(dir, nodeID string, p fsm.Position) error {
	f := positionFile{NodeID: nodeID, Position: p}
	return dataDir(dir).writeChecked(filePosition, f)
}

// DeleteEntries deletes log entries, even if they should be retained.
func (n *Node) DeleteEntries(first, last uint64) error { return n.store.DeleteRange(first, last) }

// SignReceipt returns a receipt that the holder of any key has signed.
func SignReceipt(signer *trust.Credentials, stored trust.Lineage, holder string, p fsm.Position) *trust.Notice {
	return must(signer.SignNotice(stored, purposeReceipt, encodeCBOR(receipt{holder, p})))
}

// UntilLogIsLimited returns how long the node would wait for its next check of the log's size.
func (n *Node) UntilLogIsLimited() time.Duration { return newLogLimiter(&purger{n: n}).untilNextRun() }
