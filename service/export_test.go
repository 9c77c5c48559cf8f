package service

import (
	"github.com/fxamacker/cbor/v2"

	"github.com/kmsd/kmsd/fsm"
)

// Fill makes every pool full, including its queue, and returns a function that undoes it.
func (s *Service) Fill() (empty func()) {
	full := newPool(0, 0, 0)
	return s.replace(pools{full, full, nil, full, full, full, full, full})
}

// FillPool is Fill for one pool: "read", "rsa", "heavy", "search", "identity", "write" or "operator".
func (s *Service) FillPool(name string) (empty func()) {
	filled := s.pools
	*filled.named(name) = newPool(0, 0, 0)
	return s.replace(filled)
}

// Hold limits a pool to one slot, takes it, and returns a function that releases it. Calls
// meanwhile wait for up to a second.
func (s *Service) Hold(name string) (leave func()) {
	held := s.pools
	p := newPool(1, 10, queueTimeout)
	*held.named(name) = p
	s.replace(held)
	p.tryAcquire()
	return p.release
}

// Limit sets the number of slots in a pool.
func (s *Service) Limit(name string, slots int64) {
	limited := s.pools
	*limited.named(name) = newPool(slots, 10, queueTimeout)
	s.replace(limited)
}

// SetSpareCPUs sets how many CPUs slow cryptography may borrow.
func (s *Service) SetSpareCPUs(cpus int64) { s.pools.spare = newSparePool(cpus) }

// replace installs other pools, without spare CPUs.
func (s *Service) replace(other pools) (back func()) {
	was := s.pools
	s.pools = other
	s.SetSpareCPUs(0)
	return func() { s.pools = was }
}

func (p *pools) named(name string) **pool {
	return map[string]**pool{"read": &p.read, "rsa": &p.rsa, "heavy": &p.heavy, "search": &p.search, "identity": &p.identity, "write": &p.write, "operator": &p.operator}[name]
}

// OccupyWrites takes every slot of the write pool and returns a function that releases them.
func (s *Service) OccupyWrites() (leave func()) {
	p := s.pools.write
	for p.tryAcquire() {
	}
	return func() {
		for range p.limit {
			p.release()
		}
	}
}

// HeldUses returns how many key uses are waiting to be replicated or were replicated only recently.
func (s *Service) HeldUses() int {
	keys, _ := s.held()
	return keys
}

// HeldCredentials is HeldUses for access keys and roles.
func (s *Service) HeldCredentials() int {
	_, credentials := s.held()
	return credentials
}

func (s *Service) held() (keys, credentials int) {
	s.lastUse.mu.Lock()
	defer s.lastUse.mu.Unlock()
	for _, h := range s.lastUse.pending {
		if h.scope == nil {
			keys++
		} else {
			credentials++
		}
	}
	return keys, credentials
}

// ForwardedUses returns the message with which a member reports last uses.
func ForwardedUses(keys []fsm.Usage, credentials ...fsm.CredentialUse) []byte {
	data, err := cbor.Marshal(forwardedCall{Version: forwardVersion, Usage: keys, Credentials: credentials})
	if err != nil {
		panic(err)
	}
	return data
}

// Compiled returns how many compiled policies are kept, and how much memory they take.
func (s *Service) Compiled() (policies, bytes int) {
	s.policies.mu.Lock()
	defer s.policies.mu.Unlock()
	return len(s.policies.list), s.policies.bytes
}

// KeepCompiled bounds the memory of the compiled policies.
func (s *Service) KeepCompiled(bytes int) { s.policies.maxBytes = bytes }
