package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// openRetryDelay is the delay after a failed attempt to open a term.
const openRetryDelay = 50 * time.Millisecond

// A leaderNotice holds Raft's latest leadership notification.
type leaderNotice struct {
	mu      sync.Mutex
	seq     uint64        // guarded by mu; incremented by every notification
	leads   bool          // guarded by mu
	changed chan struct{} // guarded by mu; closed at the next notification
}

func (c *leaderNotice) set(leads bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seq++
	c.leads = leads
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

// get returns the latest notification and a channel that closes at the next.
func (c *leaderNotice) get() (leads bool, moved <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	return c.leads, c.changed
}

// drainNotices stores Raft's latest notification until stop closes. Raft blocks until a
// notification is received, so this goroutine must never call Raft.
func (n *Node) drainNotices(from <-chan bool, stop <-chan struct{}) {
	for {
		select {
		case leads := <-from:
			n.leaderNotice.set(leads)
		case <-stop:
			return
		}
	}
}

// watchLeadership runs the leader's work while this node leads. If leadership is lost and regained,
// the old term's work stops, even if both notifications arrive together.
func (n *Node) watchLeadership() {
	for {
		leads, moved := n.leaderNotice.get()
		if leads {
			n.leadTerm(moved)
		}
		select {
		case <-moved:
		case <-n.ctx.Done():
			return
		}
	}
}

// A leadership is this node's state as the leader of one term. The term is open once its first
// command, LeaderOpen, is applied.
type leadership struct {
	n      *Node
	term   uint64
	ctx    context.Context // canceled when the term ends
	cancel context.CancelFunc
	open   chan struct{}   // closed when LeaderOpen is applied
	timer  *time.Timer     // runs advance
	since  lease.Reading   // a time at which this node already led the term
	peers  map[string]bool // the other members at that time, and whether they vote
	// quorum is the latest boot time, in nanoseconds, at which a majority confirmed the term.
	quorum watermark
	work   sync.WaitGroup
	// senders is copy-on-write. It is replaced at the start of the term, and later with the
	// membership lock held.
	senders      atomic.Pointer[map[string]*heartbeatSender]
	reconcileNow chan struct{} // wakes reconcileLoop
	members      membership
	caRotation   *caRotation
	running      runningClock
	// confirmedTime is the last result of confirmTime.
	confirmedTime atomic.Int64
	// opened is the index of LeaderOpen, written before open is closed.
	opened uint64

	lease *lease.Leader // guarded by n.mu; nil until the term is open
	ended bool          // guarded by n.mu
}

func (l *leadership) isOpen() bool {
	select {
	case <-l.open:
		return true
	default:
		return false
	}
}

func (l *leadership) kickOne(peer string) {
	if b := (*l.senders.Load())[peer]; b != nil {
		nudge(b.kick)
	}
}

func (l *leadership) kickAll() {
	for _, b := range *l.senders.Load() {
		nudge(b.kick)
	}
}

// nudge sends a wake-up signal on a channel of capacity one, unless a signal is already pending.
func nudge(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// leadTerm does the leader's work for the current term until moved is closed or the node stops.
func (n *Node) leadTerm(moved <-chan struct{}) {
	l := n.startTerm()
	if l == nil {
		return
	}
	l.work.Go(func() {
		select {
		case <-moved:
		case <-l.ctx.Done():
		}
		l.cancel()
	})
	l.watchProgress()
	if l.openTerm() {
		for id := range l.peers {
			l.startHeartbeats(id)
		}
		n.raft.MetLeader(l.term)
		n.log.Info("this node is now the leader", "term", l.term)
		l.work.Go(l.checkHashes)
		l.work.Go(l.keepTime)
		l.work.Go(l.callLead)
		l.work.Go(l.reconcileLoop)
	}
	<-l.ctx.Done()
	defer l.watchEnd()()
	n.endTerm(l)
	l.work.Wait()
}

// startTerm sets up the state for the term that this node leads. It returns nil if the node no
// longer leads.
func (n *Node) startTerm() *leadership {
	since := n.reading()
	term := n.raft.CurrentTerm()
	config := n.raft.GetConfiguration()
	if err := config.Error(); err != nil || n.raft.State() != raft.Leader || n.raft.CurrentTerm() != term {
		return nil // another notification will follow
	}
	l := &leadership{n: n, term: term, since: since, peers: map[string]bool{}, open: make(chan struct{}), reconcileNow: make(chan struct{}, 1)}
	l.caRotation = newCARotation(n, l)
	l.senders.Store(&map[string]*heartbeatSender{})
	l.ctx, l.cancel = context.WithCancel(n.ctx)
	for _, s := range config.Configuration().Servers {
		if s.ID != raft.ServerID(n.id) {
			l.peers[string(s.ID)] = s.Suffrage == raft.Voter
		}
	}
	n.mu.Lock()
	l.timer = time.AfterFunc(lease.Every, l.advance)
	n.lead.Store(l)
	n.mu.Unlock()
	return l
}

// memberStates returns what heartbeat replies have reported about the other members. It returns nil
// until the term is open.
func (l *leadership) memberStates() []lease.Member {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	if l.lease == nil {
		return nil
	}
	return l.lease.Members()
}

func (n *Node) endTerm(l *leadership) {
	n.mu.Lock()
	l.ended = true
	l.timer.Stop()
	n.stall.ledUntil.Store(int64(n.clock.Boot()))
	n.lead.Store(nil)
	n.mu.Unlock()
	n.log.Info("this node is no longer the leader", "term", l.term)
}

// openTerm commits the term's first command, preceded in a new cluster by the genesis command. It
// retries until it succeeds or the term ends.
func (l *leadership) openTerm() bool {
	select {
	case <-l.n.stateVerified: // a sole voter leads earlier, and its mark would fork a restored disk's history
	case <-l.ctx.Done():
	}
	for l.ctx.Err() == nil {
		index, err := l.tryOpen()
		if err == nil {
			l.begin(index)
			return true
		}
		l.n.log.Warn("cannot start the leadership term", "term", l.term, "err", err)
		sleep.For(l.ctx, openRetryDelay)
	}
	return false
}

// begin marks the term as open. index is the log index of its first command.
func (l *leadership) begin(index uint64) {
	n := l.n
	n.mu.Lock()
	l.lease = lease.NewLeader(l.term, n.leaseNode, l.peers, index, l.since)
	l.lease.SetOff(n.machine.LeasesOff())
	l.lease.Applied(n.applied.Load(), n.reading())
	l.opened = index
	close(l.open)
	n.mu.Unlock()
	n.markCaughtUp()
	l.advance()
}

var errOtherTerm = errors.New("the entry was committed in another term")

func (l *leadership) tryOpen() (index uint64, err error) {
	n := l.n
	if err := l.ensureGenesis(); err != nil {
		return 0, fmt.Errorf("committing the cluster's first command: %w", err)
	}
	if err := l.learnVersion(); err != nil {
		return 0, err
	}
	// The command has no timestamp, because no other clock is known yet.
	cmd, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{}, l.marking())
	if err != nil {
		return 0, err
	}
	entry, err := n.sealCommand(cmd)
	if err != nil {
		return 0, err
	}
	out, index, err := n.commit(l.ctx, entry)
	switch {
	case err != nil:
		return 0, n.classify(err)
	case out.term != l.term:
		return 0, errOtherTerm
	case out.result.Err != nil:
		return 0, out.result.Err
	}
	return index, nil
}

// marking returns a LeaderOpen that makes a new mark, if the cluster's version has marks.
func (l *leadership) marking() *fsm.LeaderOpen {
	open := &fsm.LeaderOpen{Term: l.term, NodeID: l.n.id}
	if l.n.clusterVersion() >= fsm.VersionHistory {
		open.Mark = rand.Uint64() | 1
	}
	return open
}

// learnVersion applies the entries of earlier terms if they may raise the cluster to a version with
// marks. The term's first command must then make one.
func (l *leadership) learnVersion() error {
	n := l.n
	onlyNoOpIsPending := n.applied.Load()+1 >= n.raft.LastIndex()
	if n.clusterVersion() >= fsm.VersionHistory || onlyNoOpIsPending {
		return nil
	}
	return l.applyEarlierTerms()
}

func (l *leadership) applyEarlierTerms() error {
	ctx, cancel := context.WithTimeout(l.ctx, commitTimeout)
	defer cancel()
	return l.n.await(ctx, l.n.raft.Barrier(enqueueTimeout))
}

// ensureGenesis commits the cluster's first command unless the state has it. It first
// applies the entries of earlier terms, because the command may be among them.
func (l *leadership) ensureGenesis() error {
	n := l.n
	if n.hasGenesis() {
		return nil
	}
	if err := l.applyEarlierTerms(); err != nil {
		return err
	}
	if n.hasGenesis() {
		return nil
	}
	entry, err := n.readGenesis()
	if err != nil {
		return err
	}
	out, _, err := n.commit(l.ctx, entry)
	if err == nil && out.result.Err != nil {
		err = out.result.Err
	}
	return err
}

// callLead runs Handlers.Lead.
func (l *leadership) callLead() {
	select {
	case <-l.n.handlersSet:
	case <-l.ctx.Done():
		return
	}
	if lead := l.n.handlers.Lead; lead != nil {
		lead(l.ctx, l.opened)
	}
}
