package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// A node is outdated if its disk was restored from an image so old that the other members cannot tell it
// so: it was the only voter then, or its key has since been replaced. It cannot authenticate them either.
//
// Each member therefore gives the others a receipt, which is its signed position. They present it to the
// member while it is silent (askTakeOver). The node believes only its own signature, and a receipt proves
// nothing to an intact disk, so replaying one is harmless.
const (
	// fileReceipts holds the other members' receipts.
	fileReceipts = "receipts.json"
	// fileOutdated marks the directory of an outdated node.
	fileOutdated = "OUTDATED"

	purposeReceipt = "receipt"
	// maxReceipt leaves room in a joinRequest, in bytes.
	maxReceipt = maxJoinFrame / 2
	// Receipts are sent within minReceiptDelay after the node's key, the members or the voters have changed. The delay
	// between further rounds doubles up to maxReceiptDelay.
	minReceiptDelay = time.Second
	maxReceiptDelay = 10 * time.Minute
	// outdatedAfter is how long a node with a replaced key waits for a member that still accepts it.
	outdatedAfter = 5 * time.Second
	// maxAheadStrangers limits the warnings that forged receipts can cause.
	maxAheadStrangers = 8
)

var errOutdated = errors.New("this node is outdated: its disk was restored from an old image, and the cluster has continued without it. " +
	"Do not wipe it yet: run kmsd doctor, which prints the kmsd backup compare command for its data directory")

// A receipt is the text of a trust.Notice.
type receipt struct {
	Holder   string       `cbor:"1,keyasint"` // the member to which it was given
	Position fsm.Position `cbor:"2,keyasint"`
}

// A receiptBook gives, keeps and judges receipts. It is safe for concurrent use.
type receiptBook struct {
	n *Node
	// turn is full during a round, so that a receipt with the previous key does not overtake a newer one.
	turn chan struct{}

	writeMu sync.Mutex // held while the file is written
	mu      sync.Mutex
	held    map[string]*trust.Notice // guarded by mu; by signer; replaced, never modified

	// ahead has the fsm.Position that each member has shown, if this node's history lacks it.
	ahead sync.Map
	// aheadStrangers are the holders of such positions that joined in the lost history. They cannot be
	// removed from this one, so they are reported only while they present their receipts.
	aheadStrangers sightings
}

// open reads the receipts, or returns an *ExitError if the node is outdated.
func (b *receiptBook) open(n *Node) error {
	b.n = n
	b.turn = make(chan struct{}, 1)
	switch outdated, err := n.dir.has(fileOutdated); {
	case err != nil:
		return err
	case outdated:
		return &ExitError{exitNotMember, errOutdated}
	}
	if err := n.dir.readJSON(fileReceipts, &b.held); err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.log.Warn("the other members' receipts cannot be read, and will be replaced", "err", err)
		b.held = nil
	}
	return nil
}

// of returns a member's receipt, or nil.
func (b *receiptBook) of(member string) *trust.Notice {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.held[member]
}

// giveLoop keeps the other members' receipts from this node recent, until the node stops.
func (b *receiptBook) giveLoop() {
	n := b.n
	var (
		key           [32]byte
		voters        []string
		members       []string
		changed, next time.Duration
		given         map[string]fsm.Position // with that key
	)
	for sleep.For(n.ctx, minReceiptDelay) {
		state, now := n.machine.Snapshot(), n.clock.Boot()
		if !n.isCaughtUp() || state.Position().Mark == 0 {
			continue
		}
		newKey, newVoters := n.certs.current().Identity().SPKI, n.raft.Voters()
		newMembers := n.peers.otherIDs()
		if newKey != key || !slices.Equal(newVoters, voters) || !slices.Equal(newMembers, members) {
			key, voters, members = newKey, newVoters, newMembers
			changed, next = now, now
			given = map[string]fsm.Position{}
		}
		if now >= next {
			next = now + min(now-changed, maxReceiptDelay)
			b.giveAll(state, given)
		}
	}
}

// giveNow sends a receipt to the other members. giveLoop serves those that do not take it.
func (b *receiptBook) giveNow() {
	if state := b.n.machine.Snapshot(); state.Position().Mark != 0 {
		b.giveAll(state, map[string]fsm.Position{})
	}
}

// giveAll sends a receipt to each member that lacks the state's position, and updates given.
func (b *receiptBook) giveAll(state *fsm.Snapshot, given map[string]fsm.Position) {
	b.turn <- struct{}{}
	defer func() { <-b.turn }()
	members := state.View().Nodes()
	taken := make([]bool, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		if m.ID != b.n.id && given[m.ID] != state.Position() {
			all.Go(func() { taken[i] = b.give(receipt{m.ID, state.Position()}) })
		}
	}
	all.Wait()
	for i, m := range members {
		if taken[i] {
			given[m.ID] = state.Position()
		}
	}
}

func (b *receiptBook) give(r receipt) (taken bool) {
	n := b.n
	notice, err := n.certs.current().SignNotice(n.certs.storedLineage(), purposeReceipt, encodeCBOR(r))
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(n.ctx, askTimeout)
	defer cancel()
	status, _, sent, err := n.callPool.Call(ctx, r.Holder, kindReceipt, encodeCBOR(notice), false)
	if err != nil && sent && ctx.Err() == nil { // the member may have restarted since the connection was last used
		status, _, _, err = n.callPool.Call(ctx, r.Holder, kindReceipt, encodeCBOR(notice), true)
	}
	return err == nil && status == statusOK
}

// keep stores a member's receipt. It must be from this node's history, or a restored member would
// replace the evidence against itself.
func (b *receiptBook) keep(ctx context.Context, member string, body []byte) (peernet.Status, []byte) {
	n, notice := b.n, new(trust.Notice)
	var r receipt
	if len(body) > maxReceipt || decodeCBOR(body, notice) != nil || decodeCBOR(notice.Text, &r) != nil {
		return statusFailed, nil
	}
	if n.applied.Wait(ctx, r.Position.Index) != nil || !n.machine.Snapshot().Contains(r.Position) {
		return statusUnavailable, nil
	}
	b.ahead.Delete(member)
	b.writeMu.Lock()
	defer b.writeMu.Unlock()
	held := map[string]*trust.Notice{}
	b.mu.Lock()
	maps.Copy(held, b.held)
	held[member] = notice
	maps.DeleteFunc(held, func(id string, _ *trust.Notice) bool { return n.peers.isRemoved(id) })
	b.held = held
	b.mu.Unlock()
	if err := n.dir.writeChecked(fileReceipts, held); err != nil {
		n.log.Warn("cannot store a member's receipt", "member", member, "err", err)
		return statusUnavailable, nil
	}
	return statusOK, nil
}

// judge stops this node for good if a receipt, from any sender, proves it outdated. notice may be nil.
//
// A restored node may have renewed its key before the receipt arrives. Only an earlier key then vouches for
// the receipt. That key may have been stolen, so the receipt can report a fork, but never stop the node.
func (b *receiptBook) judge(notice *trust.Notice) {
	n := b.n
	var r receipt
	if notice == nil || decodeCBOR(notice.Text, &r) != nil || n.peers.isRemoved(r.Holder) || n.fatal.failed.Load() {
		return
	}
	creds := n.certs.current()
	superseded, err := creds.VerifyNotice(purposeReceipt, notice)
	if err != nil {
		if creds.VerifyRelatedNotice(n.certs.storedLineage(), purposeReceipt, notice) == nil {
			b.noteAhead(r)
		}
		return
	}
	var why string
	switch {
	case b.leadsAlone() && n.machine.Snapshot().Lacks(r.Position):
		why = fmt.Sprintf("it once had log entry %d, which is not in its history now", r.Position.Index)
	case superseded && b.isShutOut(r.Holder):
		why = "it has since replaced the key on this disk"
	default:
		b.noteAhead(r)
		return
	}
	n.fatal.refuse()
	err = n.dir.write(fileOutdated, fmt.Appendf(nil, "node %s of cluster %s\nmember %s has proved that %s\n", n.id, n.clusterID, r.Holder, why))
	n.fatal.fail(exitNotMember, errors.Join(fmt.Errorf("%w (member %s has proved that %s)", errOutdated, r.Holder, why), err))
}

// leadsAlone reports whether this node is the only voter, and has applied its whole log.
func (b *receiptBook) leadsAlone() bool {
	l := b.n.lead.Load()
	return l != nil && l.isOpen() && slices.Equal(b.n.raft.Voters(), []string{b.n.id})
}

// isShutOut reports whether no member accepts this node any more. Members that were restored together
// accept each other, and continue. holder must be a member, because the state may not show its removal yet.
func (b *receiptBook) isShutOut(holder string) bool {
	n, now := b.n, b.n.clock.Boot()
	others := n.peers.otherIDs()
	_, isMember := n.peers.remembered()[holder]
	isHeard := func(id string) bool { return n.port.HeardWithin(id, now, outdatedAfter) }
	return isMember && now-n.started >= outdatedAfter && !slices.ContainsFunc(others, isHeard)
}

// noteAhead records that a receipt's holder has writes which this node has lost. The history gate cannot
// see that fork if the two no longer accept each other's certificates.
func (b *receiptBook) noteAhead(r receipt) {
	n := b.n
	if r.Holder == n.id || !n.isCaughtUp() || !n.machine.Snapshot().Lacks(r.Position) {
		return
	}
	var first bool
	if n.peers.isKnown(r.Holder) {
		_, known := b.ahead.Swap(r.Holder, r.Position)
		first = !known
	} else {
		first = b.noteStranger(r.Holder)
	}
	if first {
		n.log.Error("a member has writes that this cluster lacks, as after disks were restored: run kmsd doctor", "member", r.Holder)
	}
}

// noteStranger records a holder that is no member, and reports whether it is new.
func (b *receiptBook) noteStranger(holder string) (first bool) {
	if !awstypes.ValidKeyID(holder) { // a node's ID is a UUID too, and other text must not reach the warning
		return false
	}
	now, stranger := b.n.clock.Boot(), SplitNode{ID: holder}
	others := b.aheadStrangers.recent(now)
	if len(others) >= maxAheadStrangers && !slices.Contains(others, stranger) {
		return false
	}
	return b.aheadStrangers.add(stranger, now)
}

// withAhead adds the holders that noteAhead has recorded to a sorted list of IDs.
func (b *receiptBook) withAhead(forked []string) []string {
	state := b.n.machine.Snapshot()
	for holder, position := range b.ahead.Range {
		_, isMember := state.View().Node(holder.(string))
		if isMember && state.Lacks(position.(fsm.Position)) {
			forked = append(forked, holder.(string))
		}
	}
	for _, holder := range b.aheadStrangers.recent(b.n.clock.Boot()) {
		forked = append(forked, holder.ID)
	}
	slices.Sort(forked)
	return slices.Compact(forked)
}
