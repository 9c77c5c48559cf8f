package kmipserver

import (
	"cmp"
	"net"
	"net/netip"
	"sync"
)

// A pool holds a limited number of connections, and shares its places fairly: first among owners,
// then among an owner's clients. A full pool displaces a connection instead of refusing the new one,
// which would let whoever came first keep every place.
type pool struct {
	limit int

	mu     sync.Mutex
	conns  map[*conn]*share         // guarded by mu
	owners map[string]int           // guarded by mu: number of connections
	turns  map[string]chan struct{} // guarded by mu: by owner
	shares map[shareID]*share       // guarded by mu
}

type shareID struct{ owner, client string }

// A share is what one client's connections have in common.
type share struct {
	shareID
	count int // guarded by the pool's mu
	// turns has an element for each request in progress, and ownerTurns for each of the owner's.
	turns, ownerTurns chan struct{}
}

func newPool(limit int) *pool {
	return &pool{limit: limit, conns: map[*conn]*share{}, owners: map[string]int{}, turns: map[string]chan struct{}{}, shares: map[shareID]*share{}}
}

// add adds a connection and sets its share. It reports whether it closed another one to make room.
func (p *pool) add(c *conn, owner, client string) (displaced bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	id := shareID{owner, client}
	if p.turns[owner] == nil {
		p.turns[owner] = make(chan struct{}, maxAccountRequests)
	}
	if p.shares[id] == nil {
		p.shares[id] = &share{shareID: id, turns: make(chan struct{}, maxClientRequests), ownerTurns: p.turns[owner]}
	}
	c.share = p.shares[id]
	c.share.count++
	c.touch()
	p.owners[owner]++
	if displaced = len(p.conns) >= p.limit; displaced {
		victim := p.victim()
		p.forget(victim)
		victim.abort()
	}
	p.conns[c] = c.share
	return displaced
}

// victim returns the least recently used connection of the largest client of the largest owner.
func (p *pool) victim() (worst *conn) {
	for c, s := range p.conns {
		w := p.conns[worst]
		if w == nil || cmp.Or(p.owners[s.owner]-p.owners[w.owner], s.count-w.count, cmp.Compare(worst.used.Load(), c.used.Load())) > 0 {
			worst = c
		}
	}
	return worst
}

// remove removes a connection, if the pool still has it.
func (p *pool) remove(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forget(c)
}

func (p *pool) forget(c *conn) {
	s, ok := p.conns[c]
	if !ok {
		return
	}
	delete(p.conns, c)
	s.count--
	p.owners[s.owner]--
	if s.count == 0 {
		delete(p.shares, s.shareID)
	}
	if p.owners[s.owner] == 0 {
		delete(p.owners, s.owner)
		delete(p.turns, s.owner)
	}
}

func (p *pool) each(f func(*conn)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		f(c)
	}
}

func (p *pool) size() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.conns)
}

// hostBits is the length of the IPv6 prefix that one host usually controls.
const hostBits = 64

// networkOf names the host behind an address.
func networkOf(addr net.Addr) string {
	ip := ipOf(addr)
	if ip.Is6() {
		return netip.PrefixFrom(ip, hostBits).Masked().String()
	}
	return ip.String()
}

func ipOf(addr net.Addr) netip.Addr {
	parsed, _ := netip.ParseAddrPort(addr.String())
	return parsed.Addr().Unmap().WithZone("")
}
