package httpapi

import "testing"

func TestReserveSharesMemoryAmongAccounts(t *testing.T) {
	t.Parallel()
	const large = 1 << 20
	m := newMemory(2*large, 50)
	s := &Server{connections: newConnections(1, m)}
	var releases []func()
	for i, step := range []struct {
		account string
		size    int64
		want    bool
	}{{"a", large, true}, {"a", large, false}, {"b", large, true}, {"c", large, false}, {"a", ordinaryResponse, true}, {"c", 1, true}} {
		release, ok := s.Reserve(step.account, step.size)
		if ok != step.want {
			t.Errorf("step %d: got %t", i, ok)
		}
		if ok {
			releases = append(releases, release)
		}
	}
	for _, release := range releases {
		release()
	}
	if m.held.Load() != 0 || len(m.senders) != 0 {
		t.Errorf("%d bytes and %d shares remain", m.held.Load(), len(m.senders))
	}
}
