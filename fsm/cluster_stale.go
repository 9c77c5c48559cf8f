package fsm

// MaxStaleReads limits the age of a state that a node serves. It is below the shortest deletion window,
// so that no node uses a key after its scheduled destruction.
const MaxStaleReads = 72 * 60 * 60 * 1000 // milliseconds

// Staleness describes the state of a node that is cut off from its cluster.
type Staleness struct {
	// Age is the time since the node last proved its state current, in milliseconds.
	Age int64
	// Committed is the log index up to which the state is known to be committed. Later changes may vanish.
	Committed uint64
}

// StaleView returns a View that is marked as stale.
func (s *Snapshot) StaleView(staleness Staleness) *View {
	v := s.View()
	v.stale = &staleness
	return v
}

// Stale returns nil unless the View is from StaleView. v may be nil.
func (v *View) Stale() *Staleness {
	if v == nil {
		return nil
	}
	return v.stale
}

// IsCommitted reports whether a record with this ModIndex is certain to be in the cluster's history.
func (v *View) IsCommitted(modIndex uint64) bool {
	return v.stale == nil || max(modIndex, v.root.restored) <= v.stale.Committed
}

// StaleReads returns that setting of the published state.
func (m *Machine) StaleReads() int64 { return m.published.Load().config().StaleReads }

func (c *Config) setStaleReads(limit int64, now int64) {
	if limit < c.StaleReads {
		c.FormerStaleUntil = max(c.FormerStaleUntil, now+c.StaleReads)
	}
	c.StaleReads = limit
}

// keepStaleReads exempts the setting from a rollback, which would change it without naming it to the accounts.
func (t *txn) keepStaleReads(restored Config) {
	if live := t.state.config(); live.StaleReads != restored.StaleReads || live.FormerStaleUntil != restored.FormerStaleUntil {
		restored.StaleReads, restored.FormerStaleUntil = live.StaleReads, live.FormerStaleUntil
		t.put(tableConfig, &restored)
	}
}
