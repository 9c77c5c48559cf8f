package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
)

var (
	// ErrMemberReachable is returned by Recover if another member answers.
	ErrMemberReachable = errors.New("another member is reachable")
	// ErrTakeOver is returned by Recover if it refuses a take-over.
	ErrTakeOver = errors.New("the take-over is refused, and nothing was changed")
)

// peerProbeTimeout bounds the search for running members.
const peerProbeTimeout = 5 * time.Second

// A position is what a member tells one that is about to recover. Later releases may add fields.
type position struct {
	HasLeader bool     `cbor:"1,keyasint,omitempty"`
	Log       logEnd   `cbor:"2,keyasint"`
	Voters    []string `cbor:"3,keyasint,omitempty"`
	// LostLog is where the log ends that the member has moved aside, while it waits for a resync.
	LostLog logEnd `cbor:"8,keyasint,omitzero"`
}

func (n *Node) answerPosition() (peernet.Status, []byte) {
	end, err := n.logEnd()
	if err != nil {
		return statusUnavailable, nil
	}
	p := position{HasLeader: n.knownLeader() != "", Log: end, Voters: n.raft.Voters()}
	if l := n.stateLoss.Load(); l != nil {
		p.LostLog = l.end
	}
	return statusOK, encodeCBOR(p)
}

// dialingPort returns a port with which a node that is not running can call the members.
func (n *Node) dialingPort(accept trust.Accept) (*peernet.Port, error) {
	return peernet.Listen(peernet.Config{
		NodeID: n.id, ListenAddr: "127.0.0.1:0", Network: n.cfg.Host.network(), Logger: n.log,
		Wall: n.clock.Wall, Boot: n.clock.Boot, Credentials: n.certs.current, Accept: accept, Member: n.peers.isMember, Resolve: n.peers.resolve,
	})
}

// confirmRecovery asks the other members and the operator. If the operator takes a while, it asks the members again.
func (n *Node) confirmRecovery(ctx context.Context, cfg *RecoverConfig, s *Survivor) error {
	port, err := n.dialingPort(n.peers.isMember)
	if err != nil {
		return err
	}
	defer port.Close() //nolint:errcheck // it has accepted nothing
	pool, check := peernet.NewPool(port, 1), peerSearch{n, cfg.IgnoreUnverified}.checkNoneAlive
	if cfg.TakeOver {
		check = n.checkTakeOver
	}
	if err := check(ctx, pool, s); err != nil {
		return err
	}
	asked := time.Now()
	if err := cfg.Agree(s); err != nil || time.Since(asked) < time.Second {
		return err
	}
	return check(ctx, pool, s)
}

// askOthers calls ask for all other members at once, and returns the answers that are not empty.
func askOthers(ctx context.Context, s *Survivor, ask func(ctx context.Context, id string) string) []string {
	ctx, cancel := context.WithTimeout(ctx, peerProbeTimeout)
	defer cancel()
	var all sync.WaitGroup
	answers := make([]string, len(s.Others))
	for i, id := range slices.Sorted(maps.Keys(s.Others)) {
		all.Go(func() { answers[i] = ask(ctx, id) })
	}
	all.Wait()
	return slices.DeleteFunc(answers, func(answer string) bool { return answer == "" })
}

// A peerSearch looks for running members before a recovery.
type peerSearch struct {
	n                *Node
	ignoreUnverified bool
}

// checkNoneAlive fails if another member answers, because the cluster may then not be lost. An outdated
// node cannot authenticate the members, so a certificate with the cluster's ID also counts.
func (p peerSearch) checkNoneAlive(ctx context.Context, pool *peernet.Pool, s *Survivor) error {
	var verified atomic.Bool
	var ahead atomic.Pointer[string]
	alive := askOthers(ctx, s, func(ctx context.Context, id string) string {
		if pool.Connect(ctx, id, true) == nil {
			verified.Store(true)
			if p.hasLaterLog(ctx, pool, id) {
				ahead.Store(new(cmp.Or(p.n.peers.nameOf(id), id) + " at " + oneLine(s.Others[id])))
			}
		} else if p.ignoreUnverified || p.n.identityAt(ctx, s.Others[id]).ClusterID != p.n.clusterID {
			return ""
		}
		return id + " at " + s.Others[id]
	})
	if len(alive) > 0 && !verified.Load() {
		return fmt.Errorf("%w: a node with this cluster's ID answers for %v, but this node does not know its key. Either may be the newer one, "+
			"so wipe neither: kmsd doctor prints how to compare them with kmsd backup compare. "+
			"If no working cluster runs there, use --ignore-unverified-members", ErrMemberReachable, alive)
	}
	if member := ahead.Load(); member != nil {
		return fmt.Errorf("%w: %s has a later log, so do not recover this node. Start it again, and run kmsd doctor", ErrMemberReachable, *member)
	}
	if len(alive) > 0 {
		return fmt.Errorf("%w: %v. Start the remaining members; if they can never form a quorum again, stop them all before you recover",
			ErrMemberReachable, alive)
	}
	return ctx.Err()
}

// hasLaterLog reports whether a running member's log, or the one that it has set aside, ends after this node's.
func (p peerSearch) hasLaterLog(ctx context.Context, pool *peernet.Pool, id string) bool {
	own, err := p.n.logEnd()
	if err != nil {
		return false
	}
	var theirs position
	status, body, _, err := pool.Call(ctx, id, kindPosition, nil, false)
	if err != nil || status != statusOK || reportMode.Unmarshal(body, &theirs) != nil {
		return false
	}
	return theirs.Log.compare(own) > 0 || theirs.LostLog.compare(own) > 0
}

// membersAhead returns the members that this node has recorded to be ahead of its files: by their progress,
// or because they have proved its disk old. A record that cannot be read must not prevent a recovery.
func membersAhead(n *Node, s *Survivor) (ahead []string) {
	var seen map[string]peerProgress
	_ = n.dir.readJSON(fileProgress, &seen)
	evidence, _ := n.dir.read(fileOutdated)
	if loss, _ := n.dir.readStateLoss(); loss != nil && loss.isRollback() {
		evidence = append(evidence, loss.Why...)
	}
	end, _ := n.logEnd()
	for _, id := range slices.Sorted(maps.Keys(s.Others)) {
		if seen[id].Index > max(end.Index, s.Index) || bytes.Contains(evidence, []byte(id)) {
			ahead = append(ahead, id)
		}
	}
	return ahead
}

// checkTakeOver fails if the old cluster can continue, or if another member is the better survivor.
func (n *Node) checkTakeOver(ctx context.Context, pool *peernet.Pool, s *Survivor) error {
	if n.clusterVersion() < fsm.VersionSites {
		return fmt.Errorf("%w: it requires cluster version %d. Use kmsd recover --keep-api-ca", ErrTakeOver, fsm.VersionSites)
	}
	if err := n.Fenced(); err != nil {
		return fmt.Errorf("%w: %w", ErrTakeOver, err)
	}
	own, err := n.logEnd()
	if err != nil {
		return err
	}
	var mu sync.Mutex
	positions := map[string]position{n.id: {}}
	objections := askOthers(ctx, s, func(ctx context.Context, id string) string {
		p, objection := n.askPosition(ctx, pool, id, own)
		if objection != "" {
			return fmt.Sprintf("member %s at %s %s", cmp.Or(n.peers.nameOf(id), id), oneLine(s.Others[id]), objection)
		}
		if p != nil {
			mu.Lock()
			defer mu.Unlock()
			positions[id] = *p
		}
		return ""
	})
	if len(objections) > 0 {
		return fmt.Errorf("%w: %s", ErrTakeOver, objections[0])
	}
	for _, p := range positions {
		lost := slices.DeleteFunc(slices.Clone(p.Voters), func(id string) bool { _, ok := positions[id]; return ok })
		if 2*len(lost) < len(p.Voters) {
			return fmt.Errorf("%w: the reachable voters have a quorum. Start this node again", ErrTakeOver)
		}
	}
	return ctx.Err()
}

// askPosition returns a member's position, or why it rules out a take-over, or neither if it is unreachable.
func (n *Node) askPosition(ctx context.Context, pool *peernet.Pool, id string, own logEnd) (p *position, objection string) {
	var (
		asking   sync.WaitGroup
		takeOver *trust.TakeOver
		reached  bool
	)
	asking.Go(func() { takeOver, reached = n.askTakeOver(ctx, id) })
	status, body, sent, err := pool.Call(ctx, id, kindPosition, nil, true)
	asking.Wait()
	switch {
	case takeOver != nil:
		return nil, "reports an earlier take-over. Join the new cluster instead"
	case err != nil && !reached && !sent:
		return nil, ""
	case err != nil || status != statusOK || reportMode.Unmarshal(body, &p) != nil || p == nil:
		return nil, "is running, but does not answer this node. It may be slow, or this node may have been removed or be far behind"
	case p.HasLeader:
		return nil, "has a leader"
	case p.Log.compare(own) > 0:
		return nil, "has a later log. Take over there instead"
	}
	return p, ""
}
