package cluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/internal/sys/writeguard"
)

// A clone is a process that starts from a copy of a member's disk while that member is running. If the
// other members recorded its start, they would later take the original's disk for an older one.
//
// A starting process therefore first announces its random process ID. Each member calls the registered
// address. If another process answers there, that process signs the ID, and the member returns the
// signature and records nothing. A restart is never mistaken for this, because the directory's lock ends
// the old process first. If nothing answers, the process is admitted: the node may have moved.
// A process that reaches no member runs, but repeats its claim, and asks nothing of a leader before an answer.
const (
	// exitNotMember is the exit code of a clone and of an outdated node. A restart does not help.
	exitNotMember = 78
	// challengeTimeout bounds the call to the registered address, and claimTimeout the whole exchange.
	challengeTimeout = time.Second
	claimTimeout     = challengeTimeout + 500*time.Millisecond
	// claimRetryDelay is the interval between further claims while no member has answered.
	claimRetryDelay = 2 * time.Second
	// cloneWarningTTL is how long a member reports a clone that it has refused.
	cloneWarningTTL = time.Hour
	// keptProcesses is how many of a member's admitted processes are remembered.
	keptProcesses = 8

	purposeClone = "other-process"
)

var errClone = errors.New("this node is a copy of a member that is running, and was refused. " +
	"Switch this machine off, and run kmsd doctor on a member")

// A claimVerdict is what the process at a member's address says about a process ID. It is empty if
// none has answered.
type claimVerdict struct {
	Same bool `cbor:"1,keyasint,omitempty"`
	// Other is set if the process has another ID. Its text is the ID in question.
	Other *trust.Notice `cbor:"2,keyasint,omitempty"`
}

// A cloneCheck plays all three parts of the exchange. It is safe for concurrent use.
type cloneCheck struct {
	n        *Node
	admitted chan struct{} // closed once no member has refused this process
	answered atomic.Bool   // set once a member has answered without refusing it
	exit     sync.Once

	mu      sync.Mutex
	checked map[string][]uint64 // guarded by mu; the last admitted processes of each member, the newest first
	refused map[string]sighting // guarded by mu; the last clone of each member
}

func newCloneCheck(n *Node) *cloneCheck {
	return &cloneCheck{n: n, admitted: make(chan struct{}), checked: map[string][]uint64{}, refused: map[string]sighting{}}
}

// claim announces this process, and stops the node if it is a clone. It reports whether the node may continue.
func (c *cloneCheck) claim() bool {
	n := c.n
	others := n.peers.otherIDs()
	verdicts := make(chan *claimVerdict, len(others))
	for _, id := range others {
		n.work.Go(func() { verdicts <- c.announce(n.ctx, id, claimTimeout) })
	}
	answered := len(others) == 0
	for range others {
		v := <-verdicts
		if v == nil {
			continue
		}
		if c.obey(v) != nil {
			return false
		}
		answered = true
		if v.Same {
			break
		}
	}
	if answered {
		c.answered.Store(true)
	} else {
		n.work.Go(c.repeatClaim)
	}
	close(c.admitted)
	return true
}

// repeatClaim asks one member after another until one answers. A clone's network may come up after its start.
func (c *cloneCheck) repeatClaim() {
	n := c.n
	for attempt := 0; sleep.For(n.ctx, claimRetryDelay); attempt++ {
		member := n.peers.pickMember(attempt)
		if member == "" || c.confirm(n.ctx, member) == nil {
			return
		}
	}
}

// confirm announces this process to a member, unless one has already answered. After an error, the node
// must not ask that member to change anything.
func (c *cloneCheck) confirm(ctx context.Context, member string) error {
	if c.answered.Load() {
		return nil
	}
	v := c.announce(ctx, member, askTimeout)
	if v == nil {
		return fmt.Errorf("%w: %w", awstypes.ErrUnavailable, errNoReply)
	}
	if err := c.obey(v); err != nil {
		return err
	}
	c.answered.Store(true)
	return nil
}

// announce returns nil if the member is unreachable, and an empty verdict if it refuses the claim.
func (c *cloneCheck) announce(ctx context.Context, member string, timeout time.Duration) *claimVerdict {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	status, body, _, err := c.n.callPool.Call(ctx, member, kindClaim, appendWords(nil, c.n.processID), false)
	if err != nil {
		return nil
	}
	v := new(claimVerdict)
	if status != statusOK || decodeCBOR(body, v) != nil {
		return new(claimVerdict)
	}
	return v
}

// obey stops the node and returns errClone if another process with this node's key has signed this process's ID.
// The start then does not count, or repeated starts would make the clone's disk look newer than the original's.
func (c *cloneCheck) obey(v *claimVerdict) error {
	n := c.n
	if _, err := n.certs.current().VerifyNotice(purposeClone, v.Other); err != nil || !bytes.Equal(v.Other.Text, appendWords(nil, n.processID)) {
		return nil
	}
	c.exit.Do(func() {
		file := n.file
		file.Starts--
		n.fatal.fail(exitNotMember, errors.Join(errClone, n.dir.writeJSON(fileNode, file)))
	})
	return errClone
}

// awaitAdmission returns false if the node stops first.
func (c *cloneCheck) awaitAdmission() bool {
	select {
	case <-c.admitted:
		return true
	case <-c.n.ctx.Done():
		return false
	}
}

// answerClaim answers a starting process of a member.
func (c *cloneCheck) answerClaim(ctx context.Context, member string, from net.Addr, body []byte) (peernet.Status, []byte) {
	if len(body) != 8 {
		return statusFailed, nil
	}
	return statusOK, encodeCBOR(c.check(ctx, member, from, binary.BigEndian.Uint64(body)))
}

// admits reports whether the progress in a request of kindProgress may be recorded. The process may
// have missed the verdict on its claim.
func (c *cloneCheck) admits(member string, from net.Addr, body []byte) bool {
	var claim peerProgress
	if decodeCBOR(body, &claim) != nil {
		return false
	}
	c.mu.Lock()
	checked := c.checked[member]
	c.mu.Unlock()
	return slices.Index(checked, claim.Process) == 0 || c.check(c.n.ctx, member, from, claim.Process).Other == nil
}

// check asks the process at a member's address about a process ID, and records the verdict.
func (c *cloneCheck) check(ctx context.Context, member string, from net.Addr, process uint64) claimVerdict {
	v := c.challenge(ctx, member, process)
	c.mu.Lock()
	defer c.mu.Unlock()
	earlier := c.checked[member]
	if v.Other == nil {
		if ctx.Err() == nil && slices.Index(earlier, process) != 0 {
			c.checked[member] = slices.Concat([]uint64{process}, earlier[:min(len(earlier), keptProcesses-1)])
		}
		return v
	}
	if slices.Contains(earlier, process) { // a late message from a process that has ended is no clone
		return v
	}
	host, _, _ := net.SplitHostPort(from.String())
	clone := SplitNode{ID: member, Name: c.n.peers.nameOf(member), Address: host}
	c.refused[member] = sighting{clone, c.n.clock.Boot()}
	c.n.log.Error("refusing a copy of a member that is running", "member", member, "name", clone.Name, "from", host)
	return v
}

// challenge bypasses the pools, because they also dial the host of the member's last connection, which
// is the claimant's.
func (c *cloneCheck) challenge(ctx context.Context, member string, process uint64) (v claimVerdict) {
	n := c.n
	addrs := n.peers.resolve(member)
	if len(addrs) == 0 {
		return v
	}
	address := addrs[0]
	if !n.isCaughtUp() && n.cfg.Resolve == nil { // the state may be an old snapshot
		address = cmp.Or(n.peers.remembered()[member].address, address)
	}
	ctx, cancel := context.WithTimeout(ctx, challengeTimeout)
	defer cancel()
	raw, err := n.cfg.Host.network().Dial(ctx, address)
	if err != nil {
		return v
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	conn := tls.Client(writeguard.Wrap(raw), n.certs.current().Client(trust.ProtocolRPC, member, n.peers.accept, n.clock.Wall))
	if peernet.WriteRequest(conn, kindChallenge, challengeTimeout, appendWords(nil, process)) != nil {
		return v
	}
	status, body, err := peernet.ReadReply(conn)
	if err != nil || status != statusOK || decodeCBOR(body, &v) != nil {
		return claimVerdict{}
	}
	return v
}

// answerChallenge says whether this process has the given ID.
func (c *cloneCheck) answerChallenge(process []byte) (peernet.Status, []byte) {
	n := c.n
	switch {
	case len(process) != 8 || n.fatal.failed.Load():
		return statusUnavailable, nil
	case binary.BigEndian.Uint64(process) == n.processID:
		return statusOK, encodeCBOR(claimVerdict{Same: true})
	}
	notice, err := n.certs.current().SignNotice(n.certs.storedLineage(), purposeClone, process)
	if err != nil {
		return statusFailed, nil
	}
	return statusOK, encodeCBOR(claimVerdict{Other: notice})
}

// recent returns the clones that were refused recently, sorted by ID.
func (c *cloneCheck) recent() (clones []SplitNode) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(c.refused)) {
		if seen := c.refused[id]; c.n.clock.Boot()-seen.at < cloneWarningTTL {
			clones = append(clones, seen.node)
		}
	}
	return clones
}
