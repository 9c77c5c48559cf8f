package httpapi

import (
	"net/netip"
	"sync"
	"sync/atomic"
)

// memory limits the memory that requests use beyond their connections' allowances, both in total
// and per client address. A request for more is refused immediately, because a waiting request uses
// memory too. Ordinary requests stay within their allowance and never take this lock.
type memory struct {
	limit, shareLimit int64 // bytes
	held              atomic.Int64
	refused           atomic.Uint64

	mu      sync.Mutex
	senders map[sender]*share // guarded by mu
}

// A sender is a network or, for Server.Reserve, an account.
type sender struct {
	network netip.Prefix
	account string
}

// share accounts for the memory used by the requests from one sender.
type share struct {
	all   *memory
	from  sender
	users int // guarded by all.mu; the number of connections
	held  atomic.Int64
}

// newMemory bounds the sum to limit bytes and one address to percent of it.
func newMemory(limit int64, percent int) *memory {
	return &memory{limit: limit, shareLimit: limit / 100 * int64(percent), senders: map[sender]*share{}}
}

func (m *memory) take(n int64) bool {
	held := m.held.Add(n)
	if held <= m.limit {
		return true
	}
	m.held.Add(-n)
	m.refused.Add(1)
	return false
}

func (m *memory) give(n int64) { m.held.Add(-n) }

// shareOf returns the share of a client address ("IP:port") and counts one more connection as using
// it. IPv6 addresses are grouped by /64 network, because a client usually has a whole one.
func (m *memory) shareOf(addr string) *share {
	peer, _ := netip.ParseAddrPort(addr) // all malformed addresses share the zero address
	ip := peer.Addr().Unmap().WithZone("")
	bits := min(ip.BitLen(), 64)
	network, _ := ip.Prefix(bits) // cannot fail: bits is within the address's length
	return m.join(sender{network: network})
}

func (m *memory) join(from sender) *share {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.senders[from]
	if s == nil {
		s = &share{all: m, from: from}
		m.senders[from] = s
	}
	s.users++
	return s
}

func (m *memory) leave(s *share) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s.users--
	if s.users == 0 {
		delete(m.senders, s.from)
	}
}

func (s *share) take(n int64) bool {
	held := s.held.Add(n)
	if held > s.all.shareLimit {
		s.held.Add(-n)
		s.all.refused.Add(1)
		return false
	}
	if !s.all.take(n) {
		s.held.Add(-n)
		return false
	}
	return true
}

// add counts n bytes without checking the limits.
func (s *share) add(n int64) {
	s.held.Add(n)
	s.all.held.Add(n)
}

// Reserve charges a message of another listener to Config.MaxMemory, by the rule for responses. An account
// has the same share as an address. If ok is true, the caller must call release once.
func (s *Server) Reserve(account string, size int64) (release func(), ok bool) {
	if size <= connectionAllowance {
		return func() {}, true
	}
	m := s.connections.memory
	own := m.join(sender{account: account})
	switch {
	case size <= ordinaryResponse:
		own.add(size)
	case own.take(ordinaryResponse):
		own.add(size - ordinaryResponse)
	default:
		m.leave(own)
		return nil, false
	}
	return func() {
		own.add(-size)
		m.leave(own)
	}, true
}
