package lease

// Deprecated: Use SampleClocks.
func (l *Leader) Look(now Reading) Clocks { return l.SampleClocks(now) }
