package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"

	"github.com/kmsd/kmsd/cluster/internal/consensus"
	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// ErrTrustDisk is returned by TrustDisk if it refuses.
var ErrTrustDisk = errors.New("the disk is not trusted, and nothing was changed")

// adviceStateLoss ends the messages of a cluster that has no leader because members have lost state.
const adviceStateLoss = "If no leader is elected, kmsd doctor names the next step"

// TrustDisk lets a stopped node that has lost Raft state take part again with the files that it has,
// when too few intact voters remain to elect a leader. Writes that no disk has any more are lost.
// The node then votes only for the latest log of any voter, so all of them must answer.
//
// It uses Node, Logger, Host and Agree of cfg, and returns ErrTrustDisk, an error from Agree, or one
// of Open's errors.
func TrustDisk(ctx context.Context, cfg RecoverConfig) error {
	dir := dataDir(cfg.Node.DataDir)
	if err := dir.requireMember(); err != nil {
		return err
	}
	return dir.locked(func() error {
		if lost, err := dir.has(fileStateLoss); err != nil || !lost {
			return cmp.Or(err, fmt.Errorf("%w: this node has not lost Raft state. Start it again", ErrTrustDisk))
		}
		n, s, err := openOffline(ctx, &cfg)
		if err != nil {
			return fmt.Errorf("reading this node's Raft state: %w. If its files are damaged, trust another node's disk, or run kmsd recover there", err)
		}
		t := &diskTrust{n: n, survivor: s}
		if err := errors.Join(t.prepare(ctx, cfg.Agree), n.store.Close()); err != nil {
			return err
		}
		return t.putBack()
	})
}

// A diskTrust is one run of TrustDisk.
type diskTrust struct {
	n        *Node
	survivor *Survivor
	pool     *peernet.Pool
	answers  map[string]position // by member
	latest   logEnd              // of all voters, including this node
}

// prepare asks the members and the operator, and makes the old files fit for use.
func (t *diskTrust) prepare(ctx context.Context, agree func(*Survivor) error) error {
	port, err := t.n.dialingPort(t.n.peers.accept)
	if err != nil {
		return err
	}
	defer port.Close() //nolint:errcheck // it has accepted nothing
	t.pool = peernet.NewPool(port, 1)
	if err := t.check(ctx); err != nil {
		return err
	}
	if err := agree(t.survivor); err != nil {
		return err
	}
	if err := t.check(ctx); err != nil { // the operator may have taken a while
		return err
	}
	if err := t.resetProgress(ctx); err != nil {
		return err
	}
	if err := consensus.StoreResyncEntry(t.n.store, t.latest.Term, t.latest.Index); err != nil {
		return err
	}
	// After a failed sync, parts of the old file may exist only in the page cache.
	_, err = t.n.store.Rewrite(ctx, func(string) error { return nil })
	return err
}

// check finds the latest log, unless there is a reason to refuse.
func (t *diskTrust) check(ctx context.Context) (err error) {
	if t.latest, err = t.n.logEnd(); err != nil {
		return err
	}
	t.askPositions(ctx)
	voters, err := t.voters()
	if err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(t.answers)) {
		if t.answers[id].HasLeader {
			return t.refusal(id, "has a leader. Start this node again: it resyncs, or kmsd status says why it cannot")
		}
	}
	var latestLost string
	for _, id := range voters {
		p, ok := t.answers[id]
		if !ok {
			return t.refusal(id, "does not answer. Start it; if it is lost for good, start this node again and run kmsd doctor --gone nodes")
		}
		if p.Log.compare(t.latest) > 0 || (latestLost != "" && p.Log == t.latest) {
			t.latest, latestLost = p.Log, ""
		}
		if p.LostLog.compare(t.latest) > 0 {
			t.latest, latestLost = p.LostLog, id
		}
	}
	if latestLost != "" {
		return t.refusal(latestLost, "has also lost Raft state, and has a later log. Start this node again, and trust that disk first")
	}
	return ctx.Err()
}

func (t *diskTrust) refusal(member, why string) error {
	return fmt.Errorf("%w: member %s at %s %s", ErrTrustDisk, cmp.Or(t.n.peers.nameOf(member), member), oneLine(t.survivor.Others[member]), why)
}

func (t *diskTrust) askPositions(ctx context.Context) {
	var mu sync.Mutex
	t.answers = map[string]position{}
	askOthers(ctx, t.survivor, func(ctx context.Context, id string) string {
		var p position
		status, body, _, err := t.pool.Call(ctx, id, kindPosition, nil, true)
		if err == nil && status == statusOK && reportMode.Unmarshal(body, &p) == nil {
			mu.Lock()
			defer mu.Unlock()
			t.answers[id] = p
		}
		return ""
	})
}

// voters returns the other members that vote according to this node's files or to any answer. If there
// are none, the files may predate their promotion, so it returns all other members.
func (t *diskTrust) voters() ([]string, error) {
	var own raftState
	if err := own.readSnapshot(t.n.snapshots); err != nil {
		return nil, err
	}
	if err := own.readLog(t.n.store); err != nil {
		return nil, err
	}
	members := slices.Sorted(maps.Keys(t.survivor.Others))
	voters := slices.DeleteFunc(slices.Clone(members), func(id string) bool { return !own.isVoter(id) })
	for _, p := range t.answers {
		voters = append(voters, p.Voters...)
	}
	voters = slices.DeleteFunc(voters, func(id string) bool { return id == t.n.id })
	if len(voters) == 0 {
		return members, nil
	}
	slices.Sort(voters)
	return slices.Compact(voters), nil
}

// resetProgress makes the members discard their records of this node's term and log, by which the next
// start would find the loss again. The node may not have told them of the loss yet.
func (t *diskTrust) resetProgress(ctx context.Context) error {
	claim := encodeCBOR(peerProgress{Starts: t.n.startCount, Process: rand.Uint64() | 1, Forgotten: true})
	failed := askOthers(ctx, t.survivor, func(ctx context.Context, id string) string {
		if _, answered := t.answers[id]; !answered {
			return ""
		}
		if status, _, _, err := t.pool.Call(ctx, id, kindProgress, claim, false); err != nil || status != statusOK {
			return id
		}
		return ""
	})
	if len(failed) > 0 {
		return t.refusal(failed[0], "has stopped answering, or says that this node is running elsewhere")
	}
	return nil
}

// putBack makes the old files the current ones. The marker is removed last, so after a crash the node
// has still lost state.
func (t *diskTrust) putBack() error {
	dir := t.n.dir
	if t.n.raftDir == dirLostRaft {
		if err := os.RemoveAll(dir.path(dirRaft)); err != nil { // it holds nothing that was acknowledged
			return err
		}
		if err := durable.Rename(dir.path(dirLostRaft), dir.path(dirRaft)); err != nil {
			return err
		}
	}
	if err := dir.limitPosition(t.n.id, t.n.machine.Snapshot().Position()); err != nil {
		return err
	}
	for _, name := range []string{fileProof, fileJoined, fileStateLoss} {
		if err := durable.Remove(dir.path(name)); err != nil {
			return err
		}
	}
	return nil
}

// lostLogEnd returns the last entry in the files that were moved aside, or zero if there are none or
// they cannot be read. They must not be in use.
func (d dataDir) lostLogEnd() logEnd {
	if moved, _ := d.has(dirLostRaft); !moved {
		return logEnd{}
	}
	old, err := d.readRaftState(dirLostRaft)
	if err != nil {
		return logEnd{}
	}
	return logEnd{old.lastTerm, old.index}
}
