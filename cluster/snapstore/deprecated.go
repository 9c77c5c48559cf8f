package snapstore

// Deprecated: Use WriteFailure.
type Trouble = WriteFailure

// Deprecated: Use MarkDamaged.
func (s *Store) Condemn(id string, why error) { s.MarkDamaged(id, why) }
