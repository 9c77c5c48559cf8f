package snapstore

// Deprecated: Use MarkDamaged.
func (s *Store) Condemn(id string, why error) { s.MarkDamaged(id, why) }
