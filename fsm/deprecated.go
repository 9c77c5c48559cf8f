package fsm

import "github.com/kmsd/kmsd/kms"

// Deprecated: Use CheckConflicts.
func (s *CustomStore) FitsAmong(stores []*CustomStore) *kms.Error { return s.CheckConflicts(stores) }

// Deprecated: Use CheckKeyQuota.
func (v *View) RoomForKey(account, region string) *kms.Error { return v.CheckKeyQuota(account, region) }

// Deprecated: Use ErrMaterialChanged.
var ErrMaterialMade = ErrMaterialChanged

// Deprecated: Use MaterialChangedSince.
func (s *Snapshot) MadeSince(index uint64) bool { return s.MaterialChangedSince(index) }

// Deprecated: Use ChangesState.
func (r *SecretRead) IsNews(v *View) bool { return r.ChangesState(v) }
