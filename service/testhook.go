package service

import (
	"github.com/fxamacker/cbor/v2"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service/internal/testhook"
)

func init() {
	testhook.Of = func(service any) testhook.Hooks { return testHooks{service.(*Service)} }
	testhook.ForwardedUses = forwardedUses
}

// testHooks implements testhook.Hooks, which documents the methods. Only tests call them.
type testHooks struct{ *Service }

func (s testHooks) Fill() (empty func()) {
	full := newPool(0, 0, 0)
	return s.replace(pools{full, full, nil, full, full, full, full, full})
}

func (s testHooks) FillPool(name string) (empty func()) {
	filled := s.pools
	*filled.named(name) = newPool(0, 0, 0)
	return s.replace(filled)
}

func (s testHooks) Hold(name string) (leave func()) {
	held := s.pools
	p := newPool(1, 10, queueTimeout)
	*held.named(name) = p
	s.replace(held)
	p.tryAcquire()
	return p.release
}

func (s testHooks) Limit(name string, slots int64) {
	limited := s.pools
	*limited.named(name) = newPool(slots, 10, queueTimeout)
	s.replace(limited)
}

func (s testHooks) SetSpareCPUs(cpus int64) { s.pools.spare = newSparePool(cpus) }

// replace installs other pools, without spare CPUs.
func (s testHooks) replace(other pools) (back func()) {
	was := s.pools
	s.pools = other
	s.SetSpareCPUs(0)
	return func() { s.pools = was }
}

func (p *pools) named(name string) **pool {
	return map[string]**pool{"read": &p.read, "rsa": &p.rsa, "heavy": &p.heavy, "search": &p.search, "identity": &p.identity, "write": &p.write, "operator": &p.operator}[name]
}

func (s testHooks) OccupyWrites() (leave func()) {
	p := s.pools.write
	for p.tryAcquire() {
	}
	return func() {
		for range p.limit {
			p.release()
		}
	}
}

func (s testHooks) HeldUses() int {
	keys, _ := s.held()
	return keys
}

func (s testHooks) HeldCredentials() int {
	_, credentials := s.held()
	return credentials
}

func (s testHooks) held() (keys, credentials int) {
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

func forwardedUses(keys []fsm.Usage, credentials ...fsm.CredentialUse) []byte {
	data, err := cbor.Marshal(forwardedCall{Version: forwardVersion, Usage: keys, Credentials: credentials})
	if err != nil {
		panic(err)
	}
	return data
}

func (s testHooks) Compiled() (policies, bytes int) {
	s.policies.mu.Lock()
	defer s.policies.mu.Unlock()
	return len(s.policies.list), s.policies.bytes
}

func (s testHooks) KeepCompiled(bytes int) { s.policies.maxBytes = bytes }
