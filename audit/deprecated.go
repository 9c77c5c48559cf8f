package audit

// Deprecated: Use Enforce.
func (h *Hold) Insist() { h.Enforce() }

// Deprecated: Use ErrNoSpace.
var ErrNoRoom = ErrNoSpace
