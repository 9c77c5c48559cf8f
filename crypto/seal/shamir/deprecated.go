package shamir

import "context"

// Deprecated: Use TakeNewShares.
func (s *Seal) TakeMade() []string { return s.TakeNewShares() }

// Deprecated: Use SetPrompt.
func (s *Seal) Attended(ask func(ctx context.Context, why string) (string, error)) { s.SetPrompt(ask) }
