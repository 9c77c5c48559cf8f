package fsm

import (
	"cmp"
	"slices"
)

// SecretRotation holds a secret's rotation settings, and the state of its latest rotation. Times are
// in milliseconds since 1970, or 0. It is immutable once published.
type SecretRotation struct {
	Enabled     bool   `cbor:"1,keyasint,omitempty"`
	FunctionARN string `cbor:"2,keyasint,omitempty"`
	// AfterDays, Schedule and Duration are the members of AWS's RotationRules.
	AfterDays int64  `cbor:"3,keyasint,omitempty"`
	Schedule  string `cbor:"4,keyasint,omitempty"`
	Duration  string `cbor:"5,keyasint,omitempty"`
	// Last and Next are the dates of the last and the next rotation that DescribeSecret shows.
	Last int64 `cbor:"6,keyasint,omitempty"`
	Next int64 `cbor:"7,keyasint,omitempty"`
	// Start is the earliest time of the next attempt.
	Start int64 `cbor:"8,keyasint,omitempty"`
	// Lease is set while an attempt may be running. No other attempt starts before this time.
	Lease int64 `cbor:"9,keyasint,omitempty"`
	// VersionID is the version of the latest rotation. Active is set until that rotation has ended,
	// and Test if it only tests the function.
	VersionID string `cbor:"10,keyasint,omitempty"`
	Active    bool   `cbor:"11,keyasint,omitempty"`
	Test      bool   `cbor:"12,keyasint,omitempty"`
	// Failures counts consecutive failed attempts, and Failure is the reason for the latest.
	Failures int    `cbor:"13,keyasint,omitempty"`
	Failure  string `cbor:"14,keyasint,omitempty"`
	// Caller describes the principal with whose permissions the built-in function runs. It contains
	// no credential.
	Caller []byte `cbor:"15,keyasint,omitempty"`
}

// RotationDue returns when the secret's next rotation attempt is due, or the highest int64 for never.
func (s *Secret) RotationDue() int64 {
	if !s.rotates() || s.Rotation.Start == 0 {
		return 1<<63 - 1
	}
	return max(s.Rotation.Start, s.Rotation.Lease)
}

func (s *Secret) rotates() bool {
	return s.Rotation != nil && s.Rotation.Enabled && s.Primary == "" && s.Deleted == 0
}

func (s *Secret) rotationIndexEntry() indexEntry {
	return indexEntry{
		index: secretsByRotation, owner: s.Account, key: s.dueKey(s.RotationDue()), weight: min(s.Rotation.Failures, 1),
	}
}

// Stopped returns the record with rotation turned off. It keeps the settings, and the lease of an
// attempt that may still be running. The result for nil has no settings.
func (r *SecretRotation) Stopped() *SecretRotation {
	if r == nil {
		return new(SecretRotation)
	}
	return &SecretRotation{
		FunctionARN: r.FunctionARN, AfterDays: r.AfterDays, Schedule: r.Schedule, Duration: r.Duration,
		Last: r.Last, Lease: r.Lease,
	}
}

// NextSecretRotations returns, for each active account, up to limit secrets in the order in which
// their rotations are due.
// Apply never reads it, so it may change without a cluster version.
func (v *View) NextSecretRotations(limit int) (byAccount [][]Due) {
	for _, o := range v.root.rotatingAccounts() {
		var due []Due
		found, _ := o.page("", limit)
		for _, s := range cast[*Secret](found) {
			due = append(due, Due{At: s.RotationDue(), Account: s.Account, Region: s.Region, Name: s.Name})
		}
		byAccount = append(byAccount, due)
	}
	return byAccount
}

// FailingSecretRotations counts the secrets of active accounts whose latest rotation attempt failed.
// Apply never reads it, so it may change without a cluster version.
func (v *View) FailingSecretRotations() (n int) {
	for _, o := range v.root.rotatingAccounts() {
		n += o.weight
	}
	return n
}

func (r *root) rotatingAccounts() (owners []*ordered) {
	r.indexes[secretsByRotation].each(func(rec record) bool {
		o := rec.(*ordered)
		if account, ok := r.get(tableAccounts, o.owner).(*Account); ok && account.Status == StatusActive {
			owners = append(owners, o)
		}
		return true
	})
	slices.SortFunc(owners, func(a, b *ordered) int { return cmp.Compare(a.owner, b.owner) })
	return owners
}
