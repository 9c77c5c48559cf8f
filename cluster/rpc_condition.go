package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cluster/peernet"
)

// reachTimeout is how long a member tries to connect to another when it is asked for its condition.
const reachTimeout = time.Second

// A condition is what a member reports about its ability to lead. Later releases may add fields.
type condition struct {
	// Reaches lists the members, of those in the request, that answered over a new connection.
	Reaches []string `cbor:"1,keyasint,omitempty"`
	// Unfit is set if the member could not take writes as the leader, or if its state has diverged.
	Unfit bool `cbor:"2,keyasint,omitempty"`
	// Unhealthy is also set if it is merely low on disk space, has recently stepped down, or has hung writes.
	Unhealthy bool `cbor:"3,keyasint,omitempty"`
	// Busy is set if it is waiting for its disk or its state machine.
	Busy bool `cbor:"4,keyasint,omitempty"`
	// FastDisk is set if its last syncs took less than fastSync.
	FastDisk bool `cbor:"5,keyasint,omitempty"`
	// SteppedDown is set if it has recently stepped down.
	SteppedDown bool `cbor:"6,keyasint,omitempty"`
}

func (c *condition) reaches(id string) bool { return slices.Contains(c.Reaches, id) }

func (n *Node) ownCondition(reaches []string) *condition {
	err := n.healthError()
	steppedDown := n.stepDowns.isRecent(n.clock.Boot())
	return &condition{
		Reaches:     reaches,
		Unfit:       (err != nil && !errors.Is(err, errDisk)) || n.isDiskFull() || n.damage.marked.Load(),
		Unhealthy:   err != nil || steppedDown || n.stall.writes.duration() >= reportStallAfter,
		Busy:        n.raft.WaitsForApply() || n.raft.WaitsForDisk(),
		FastDisk:    n.raft.SyncTime() < fastSync,
		SteppedDown: steppedDown,
	}
}

// askConditions asks the given voters which of each other they reach. Those that do not answer are
// omitted. The value is nil for one that declines.
func (n *Node) askConditions(ctx context.Context, voters []string) map[string]*condition {
	ctx, cancel := n.withTimeout(ctx, 2*reachTimeout)
	defer cancel()
	conditions := map[string]*condition{}
	for id, body := range n.callEach(ctx, voters, kindCondition, encodeCBOR(voters)) {
		c := new(condition)
		if reportMode.Unmarshal(body, c) != nil {
			c = nil
		}
		conditions[id] = c
	}
	return conditions
}

func (n *Node) answerCondition(ctx context.Context, from string, body []byte) (peernet.Status, []byte) {
	var voters []string
	if !n.peers.mayBeMember(from) || decodeCBOR(body, &voters) != nil {
		return statusUnavailable, nil
	}
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	replies := n.callEach(ctx, voters, kindTime, nil)
	reached := slices.DeleteFunc(voters, func(id string) bool {
		_, ok := replies[id]
		return !ok
	})
	return statusOK, encodeCBOR(n.ownCondition(reached))
}

// callEach sends a request to the other members among ids, over new connections, and returns the replies
// that arrive. A refusal is nil.
func (n *Node) callEach(ctx context.Context, ids []string, kind peernet.Kind, request []byte) map[string][]byte {
	var all sync.WaitGroup
	var mu sync.Mutex
	replies := map[string][]byte{}
	for _, id := range n.peers.otherIDs() {
		if !slices.Contains(ids, id) {
			continue
		}
		all.Go(func() {
			status, body, _, err := n.probePools.conditions.Call(ctx, id, kind, request, true)
			if status != statusOK {
				body = nil
			}
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				replies[id] = body
			}
		})
	}
	all.Wait()
	return replies
}

// CheckReachable returns an error if this node and another voter cannot connect to each other in both
// directions. It ignores a voter that has the same problem with all others, such as one that is down.
// It takes up to two seconds.
func (n *Node) CheckReachable(ctx context.Context) error {
	voters := n.raft.Voters()
	conditions := n.askConditions(ctx, voters)
	if len(conditions) == 0 && len(voters) > 1 {
		return errors.New("this node cannot connect to any other voter")
	}
	for id, c := range conditions {
		if c == nil || len(c.Reaches) == 0 {
			continue
		}
		if !c.reaches(n.id) {
			return fmt.Errorf("member %s cannot connect to this node", id)
		}
		for _, other := range c.Reaches {
			if _, answered := conditions[other]; !answered && other != n.id {
				return fmt.Errorf("this node cannot connect to member %s", oneLine(other))
			}
		}
	}
	return nil
}
