package gossip

import (
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// A Member is what gossip knows about a node.
type Member struct {
	ID    string
	Addr  string // host:port to dial; the host may be a DNS name
	Meta  Meta
	Alive bool
	Since time.Time // when Alive last changed
}

// forgetAfter is how long a node must be dead before its roster entry can be reused for a new name.
// memberlist removes dead nodes earlier, after 30 seconds and a round of probes, so its own table
// is bounded too.
const forgetAfter = 2 * time.Minute

// A record is a node's entry in the roster.
type record struct {
	Member
	packets netip.AddrPort // where memberlist sends packets
	started int64          // wireMeta.Started of the metadata that set Addr and Meta
	seen    bool           // memberlist reported it
}

// A roster records what memberlist reports about nodes. It implements memberlist.AliveDelegate,
// EventDelegate and ConflictDelegate. Their methods run under memberlist's lock, so they must not
// call memberlist.
type roster struct {
	self    string
	refused func()

	knownMu sync.Mutex
	known   func(nodeID string) bool // guarded by knownMu, also during a call

	mu      sync.Mutex
	records map[string]*record // guarded by mu; at most maxMembers
}

var (
	errNotMember    = errors.New("not a member")
	errTooManyNames = errors.New("too many names")
	errAddress      = errors.New("not an address")
)

// NotifyAlive implements memberlist.AliveDelegate. memberlist calls it for every name
// before it stores anything about it.
func (r *roster) NotifyAlive(n *memberlist.Node) error {
	err := r.admit(n)
	if err != nil {
		r.refused()
	}
	return err
}

func (r *roster) isKnown(nodeID string) bool {
	r.knownMu.Lock()
	defer r.knownMu.Unlock()
	return r.known == nil || r.known(nodeID)
}

// close ends the calls of Config.Known. memberlist's Shutdown does not wait for its goroutines, so
// one of them may still report a node.
func (r *roster) close() {
	r.knownMu.Lock()
	defer r.knownMu.Unlock()
	r.known = func(string) bool { return false }
}

func (r *roster) admit(n *memberlist.Node) error {
	if n.Name != r.self && (!uuid.MatchString(n.Name) || !r.isKnown(n.Name)) {
		return errNotMember
	}
	if _, ok := packetAddr(n); !ok {
		return errAddress
	}
	if _, err := parseMeta(n.Meta); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.records[n.Name] != nil {
		return nil
	}
	if len(r.records) >= maxMembers && !r.forget() {
		return errTooManyNames
	}
	r.records[n.Name] = &record{ID: n.Name, Since: time.Now()}
	return nil
}

// forget evicts one node that has been dead for longer than forgetAfter, and reports whether there
// was one.
func (r *roster) forget() bool {
	for id, m := range r.records {
		if !m.Alive && time.Since(m.Since) > forgetAfter {
			delete(r.records, id)
			return true
		}
	}
	return false
}

func packetAddr(n *memberlist.Node) (netip.AddrPort, bool) {
	ip, ok := netip.AddrFromSlice(n.Addr)
	ip = ip.Unmap()
	return netip.AddrPortFrom(ip, n.Port), ok && validIP(ip) && n.Port != 0
}

// NotifyJoin implements memberlist.EventDelegate: a node is new or alive again.
func (r *roster) NotifyJoin(n *memberlist.Node) { r.update(n, true) }

// NotifyUpdate implements memberlist.EventDelegate: its metadata changed.
func (r *roster) NotifyUpdate(n *memberlist.Node) { r.update(n, true) }

// NotifyLeave implements memberlist.EventDelegate: the node seems dead, or left.
func (r *roster) NotifyLeave(n *memberlist.Node) { r.update(n, false) }

func (r *roster) update(n *memberlist.Node, alive bool) {
	at, _ := packetAddr(n)
	c, err := parseMeta(n.Meta)
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.records[n.Name]
	if m == nil || err != nil {
		return // cannot happen: admit has validated the metadata
	}
	// A node that is alive again always has its metadata accepted, whatever its clock shows.
	// Otherwise, NotifyConflict may already have stored newer metadata than memberlist has.
	if alive && (!m.Alive || c.Started >= m.started) {
		m.setMeta(c)
	}
	if !m.seen || m.Alive != alive {
		m.Alive, m.Since = alive, time.Now()
	}
	m.seen, m.packets = true, at
}

func (m *record) setMeta(c wireMeta) {
	m.Addr, m.started = c.Address, c.Started
	m.Meta = Meta{APIAddress: c.APIAddress, Version: c.Version}
}

// NotifyConflict implements memberlist.ConflictDelegate. It is called when a message gives a
// different address for a node that appears alive. That happens after a member restarts at a new
// address, until the old address is declared dead. The metadata with the later start time wins.
func (r *roster) NotifyConflict(_, other *memberlist.Node) {
	c, err := parseMeta(other.Meta)
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.records[other.Name]
	if err == nil && m != nil && m.seen && m.ID != r.self && c.Started > m.started {
		m.setMeta(c)
	}
}

// member returns a copy of what is known of a node.
func (r *roster) member(id string) (Member, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if m := r.records[id]; m != nil && m.seen {
		return m.Member, true
	}
	return Member{}, false
}

// living returns both the advertised and the UDP addresses of the members that appear alive.
func (r *roster) living() map[string]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	addrs := map[string]bool{}
	for _, m := range r.records {
		if m.Alive {
			addrs[m.Addr], addrs[m.packets.String()] = true, true
		}
	}
	return addrs
}

// alive counts the members that seem alive, this node included.
func (r *roster) alive() (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.records {
		if m.Alive {
			n++
		}
	}
	return n
}
