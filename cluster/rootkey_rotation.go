package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// The root key is rotated in the steps that package fsm defines. The leader generates the new key
// and keeps it in memory. Each member fetches the key over the cluster port, seals it with its own
// seal and reports back. Only then is the keyring rewrapped under the new key. Next, every member
// purges older data from its disk, as it does for destroyed secrets (erase_purge.go), and finally
// all members delete the old key.
//
// The new key is never written to the log, because the old root key and a disk would then reveal
// it. If the leader fails before another member has the key, the next leader generates another one.
//
// The cluster CA, node certificates and gossip keys are rotated together with the root key, because
// anyone who had the old root key and a disk knows them.

const (
	// rootPollInterval is how often a node checks whether a root key rotation has work for it.
	rootPollInterval = 500 * time.Millisecond
	// rootSealTimeout bounds sealing the new root key, which may call an external service.
	rootSealTimeout = 30 * time.Second
)

// A rootRotation performs one node's steps of root key rotations, as a member and as the leader.
type rootRotation struct {
	localNode
	roots     *rootStore
	keyring   *kmscrypto.Keyring
	peers     *peerTable
	askLeader askLeaderFunc
	propose   proposeFunc
	// isPurged reports whether no log entry or snapshot on the disk predates the root key in use.
	isPurged func(*fsm.View) (bool, error)
	// startPurge asks for those to be purged, and does not wait.
	startPurge func()
	isClosing  func() bool

	generated atomic.Pointer[kmscrypto.Root] // a new root key that this node generated as leader, or nil
}

// run performs this node's part of root key rotations until ctx is done. The node must have caught up
// with a leader.
func (r *rootRotation) run(ctx context.Context) {
	logged := "" // the last error, which is logged only once
	for sleep.For(ctx, rootPollInterval) {
		r.roots.recheckSpare()
		err := r.stepAsMember(ctx)
		if err == nil || ctx.Err() != nil || r.isClosing() {
			logged = ""
		} else if text := err.Error(); text != logged {
			logged = text
			r.log.Warn("the root key rotation is waiting for this node", "err", err)
		}
	}
}

// stepAsMember does what the rotation in the state needs from this node, and reports that to the leader.
func (r *rootRotation) stepAsMember(ctx context.Context) error {
	view := r.machine.View()
	state, _ := view.RootRotation()
	if state == nil {
		return r.deleteOldRoots(view)
	}
	if err := r.roots.successors.update(r.roots.keys()); err != nil {
		return err
	}
	done := slices.Contains(state.Done(), r.id)
	switch {
	case state.Next == "", done && state.InUse:
		return nil
	case done: // a node whose sealed files were replaced from a backup needs the new key again
		return r.sealNext(ctx, state.Next)
	case state.InUse:
		if purged, err := r.isPurged(view); err != nil || !purged {
			r.startPurge()
			return err
		}
	default:
		if err := r.sealNext(ctx, state.Next); err != nil {
			return err
		}
	}
	_, err := r.askLeader(ctx, kindRootDone, encodeCBOR(fsm.NodeRoot{NodeID: r.id, ID: state.Next, Clear: state.InUse}))
	return err
}

// sealNext fetches and stores the new root key, unless an earlier attempt already did.
func (r *rootRotation) sealNext(ctx context.Context, id string) error {
	if r.roots.keys().current.ID() == id {
		return nil
	}
	key, err := r.askLeader(ctx, kindRootKey, []byte(id))
	if err != nil {
		return fmt.Errorf("asking the leader for the new root key: %w", err)
	}
	next, err := kmscrypto.ParseRoot(key)
	if err != nil {
		return err
	}
	if next.ID() != id {
		return fmt.Errorf("the leader returned root key %s instead of %s", next.ID(), id)
	}
	return r.dir.withSealLock(ctx, func() error { return r.roots.add(ctx, next, r.keyring) })
}

// deleteOldRoots deletes the root keys that nothing on this disk needs, once the rotation is
// complete.
func (r *rootRotation) deleteOldRoots(view *fsm.View) error {
	r.generated.Store(nil)
	keys := r.roots.keys()
	if len(keys.older) == 0 || r.keyring.RootID() != keys.current.ID() {
		return nil
	}
	if purged, err := r.isPurged(view); err != nil || !purged {
		return err
	}
	return r.roots.removeOlder(keys, r.keyring)
}

// needsPurge reports whether a root key rotation is waiting for this node to purge its disk.
func (r *rootRotation) needsPurge() bool {
	state, _ := r.machine.View().RootRotation()
	return state != nil && state.InUse && !slices.Contains(state.Clear, r.id)
}

// stepAsLeader performs the leader's next step of a root key rotation, if there is one. The caller
// must hold the membership lock, which guards ca.
func (r *rootRotation) stepAsLeader(ctx context.Context, ca *caRotation) (more bool, err error) {
	view := r.machine.View()
	state, missing := view.RootRotation()
	switch {
	case state == nil:
		return false, nil
	case !state.InUse && r.offeredRoot(state.Next) == nil:
		next := kmscrypto.NewRoot()
		r.generated.Store(next)
		_, err = r.propose(ctx, &fsm.OfferRoot{Before: state.Next, ID: next.ID()}, nil)
		return err == nil, err
	case len(missing) > 0:
		return false, nil
	case state.InUse:
		_, err = r.propose(ctx, &fsm.EndRoot{ID: state.Next}, nil)
		if err == nil {
			r.log.Info("the root key rotation is complete", "root", state.Next)
		}
		return err == nil, err
	}
	return true, r.useRoot(ctx, ca, view, r.offeredRoot(state.Next))
}

// useRoot activates the new root key. As after the removal of a member, all credentials by which
// members authenticate each other are rotated afterward. That rotation is announced first, so that
// the next leader performs it if this one fails.
func (r *rootRotation) useRoot(ctx context.Context, ca *caRotation, view *fsm.View, next *kmscrypto.Root) error {
	if err := ca.announce(ctx); err != nil {
		return err
	}
	ca.distrustNext() // even if it is not known whether the command was committed
	terms := view.Keyring()
	keyring, err := r.keyring.At(maps.Collect(view.WrappedTerms()))
	if err != nil {
		return err
	}
	c := fsm.UseRoot{ID: next.ID()}
	wrapped := keyring.Rewrap(next)
	for _, t := range terms {
		c.Keyring = append(c.Keyring, fsm.KeyringTerm{Term: t.Term, Wrapped: wrapped[t.Term], Created: t.Created})
	}
	newest := keyring.Current() + 1
	c.Keyring = append(c.Keyring, fsm.KeyringTerm{Term: newest, Wrapped: wrapped[newest], Created: r.clock.Wall().UnixMilli()})
	if _, err := r.propose(ctx, &c, nil); err != nil {
		return fmt.Errorf("activating the new root key: %w", err)
	}
	r.log.Info("the new root key is in use; every member now purges the data that needs the old one from its disk", "root", next.ID())
	return nil
}

// offeredRoot returns the new root key if this node has generated it or already sealed it, and nil
// otherwise.
func (r *rootRotation) offeredRoot(id string) *kmscrypto.Root {
	for _, root := range []*kmscrypto.Root{r.generated.Load(), r.roots.keys().current} {
		if root != nil && root.ID() == id {
			return root
		}
	}
	return nil
}

// handleRootKey gives a member the new root key.
func (r *rootRotation) handleRootKey(from string, body []byte) ([]byte, uint64, error) {
	state, _ := r.machine.View().RootRotation()
	if !r.peers.isKnown(from) || state == nil || state.Next != string(body) {
		return nil, 0, errRequest
	}
	root := r.offeredRoot(state.Next)
	if root == nil {
		return nil, 0, awstypes.ErrUnavailable // another one is about to be offered
	}
	return slices.Clone(root.Bytes()), 0, nil
}

// seconds returns how long the current root key rotation has been running.
func (r *rootRotation) seconds() float64 {
	state, _ := r.machine.View().RootRotation()
	if state == nil {
		return 0
	}
	return max(0, r.clock.Wall().Sub(time.UnixMilli(state.Since)).Seconds())
}

// handleRootDone records that a member has completed a step of the root key rotation.
func (l *leadership) handleRootDone(ctx context.Context, from string, body []byte) ([]byte, uint64, error) {
	var c fsm.NodeRoot
	if err := decodeCBOR(body, &c); err != nil || c.NodeID != from {
		return nil, 0, errRequest
	}
	index, err := l.n.proposeInternal(ctx, &c, nil)
	nudge(l.reconcileNow)
	return nil, index, err
}
