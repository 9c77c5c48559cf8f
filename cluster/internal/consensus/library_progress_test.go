package consensus_test

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// The correction relies on Raft reading the acknowledged entries from its own request. If it did not, it
// would commit entries that were never sent.
func TestLibrarySendsRequestsOfAnySize(t *testing.T) {
	sweep.Long(t)
	compare(t, func(m *member) bool {
		m.c.kill()
		m.lead()
		m.b.on(func(request any) bool {
			if commit := m.CommitIndex(); commit > m.b.last.Load() {
				m.t.Errorf("entry %d is committed without a quorum", commit)
			}
			r, ok := request.(*raft.AppendEntriesRequest)
			if !ok || len(r.Entries) == 0 {
				return true
			}
			sleep.For(m.t.Context(), 10*time.Millisecond)
			return len(r.Entries) <= 8
		})
		for range 40 {
			m.Apply(make([]byte, 64<<10), 0)
		}
		time.Sleep(5 * time.Second)
		return m.CommitIndex() < m.LastIndex()
	})
}
