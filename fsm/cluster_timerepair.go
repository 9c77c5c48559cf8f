package fsm

import (
	"cmp"
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// RepairTime sets the state's time back, and corrects the dates that wrong clocks have put into the
// future. A deletion that is further away than its whole waiting period starts that period again.
// Join tokens, console links and agreements are dropped, because their real age is unknown. Dates
// that clients chose stay.
type RepairTime struct {
	// To is the correct time, in milliseconds since 1970. It must be the command's time, which a
	// majority of the clocks confirm.
	To int64 `cbor:"1,keyasint"`
	// GuardDeletions sets Cluster.SetBackAfter, in case the clocks are behind. It selects version 2.
	GuardDeletions bool `cbor:"2,keyasint,omitempty"`
}

func (c RepairTime) command() (Type, uint8) {
	if c.GuardDeletions {
		return TypeRepairTime, 2
	}
	return TypeRepairTime, 1
}

func (c RepairTime) check() error {
	if c.To <= 0 {
		return errors.New("a repair without a time")
	}
	return nil
}

func repairTime(t *txn, c *RepairTime) (*awstypes.Error, error) {
	if t.meta.Time != c.To || t.meta.StateTime != 0 {
		return conflictError("The clocks have jumped ahead of the cluster's time. Correct them, or run kmsd resume if they are right."), nil
	}
	t.now, t.time = c.To, c.To
	r := timeRepair{t, func(TimeChange) {}}
	r.records()
	t.dropStaged()
	return t.changeCluster(func(next *Cluster) {
		if c.GuardDeletions && t.state.time-c.To > hour {
			next.SetBackAfter = cmp.Or(next.SetBackAfter, t.index-1)
		}
		r.cluster(next)
	})
}

// A TimeChange is a change by RepairTime that users notice.
type TimeChange struct {
	// Action is DeleteKey, RotateKey, DeleteSecret or RotateSecret for a task whose date moves, or
	// ValidAgain, DropJoinToken or DropAgreement.
	Action   string
	Resource string // an ARN, or the ID of a token
	From, To int64  // milliseconds since 1970; To is 0 unless the date moves
}

// PreviewTimeRepair reports what RepairTime would change, and returns the number of changed records.
func (s *Snapshot) PreviewTimeRepair(to int64, report func(TimeChange)) (records int) {
	r := timeRepair{&txn{state: &state{root: *s.root}, now: to}, report}
	r.records()
	return len(r.changes)
}

// rewrite passes a copy of each record of a table to change, and writes those for which it returns true.
func rewrite[R any, P interface {
	*R
	record
}](t *txn, table uint8, change func(P) bool) {
	t.state.tables[table].each(func(rec record) bool {
		if next := *rec.(P); change(&next) {
			t.put(table, P(&next))
		}
		return true
	})
}

type timeRepair struct {
	*txn
	report func(TimeChange)
}

func (r timeRepair) records() {
	rewrite(r.txn, tableKeys, r.key)
	rewrite(r.txn, tableSecrets, r.secret)
	rewrite(r.txn, tableAccounts, r.account)
	rewrite(r.txn, tableCredentialUses, r.credentialUse)
	rewrite(r.txn, tableSecretAccess, r.secretAccess)
	rewrite(r.txn, tableUsage, func(u *Usage) bool { return r.past(&u.Time) })
	rewrite(r.txn, tableAliases, func(a *Alias) bool { return r.past(&a.Created, &a.Updated) })
	rewrite(r.txn, tableKMIPObjects, func(o *KMIPObject) bool { return r.past(&o.Created, &o.Metadata.Changed) })
	rewrite(r.txn, tableKMIPDestroyed, func(o *destroyedKMIPObject) bool { return r.past(&o.Created, &o.Metadata.Changed) })
	rewrite(r.txn, tableNodes, func(n *NodeRecord) bool { return r.past(&n.Added) })
	rewrite(r.txn, tableErasures, func(e *Erasure) bool { return r.past(&e.Time) })
	rewrite(r.txn, tableOnce, func(o *IdempotencyRecord) bool { return r.past(&o.Time) })
	for _, table := range []uint8{tableJoinTokens, tableConsoleLinks} {
		r.state.tables[table].each(func(rec record) bool {
			if j, ok := rec.(*JoinToken); ok {
				r.report(TimeChange{Action: "DropJoinToken", Resource: j.ID, From: j.Expires})
			}
			r.drop(table, rec)
			return true
		})
	}
}

// past moves the dates of past events from the future to the present, and reports whether any moved.
func (r timeRepair) past(dates ...*int64) (moved bool) {
	for _, date := range dates {
		moved = moved || *date > r.now
		*date = min(*date, r.now)
	}
	return moved
}

// reschedule makes a task due no later than latest.
func (r timeRepair) reschedule(action string, of interface{ ARN() string }, date *int64, latest int64) {
	if *date > latest {
		r.report(TimeChange{action, of.ARN(), *date, latest})
		*date = latest
	}
}

func (r timeRepair) key(k *Key) bool {
	before := *k
	r.past(&k.Created, &k.OnDemandStart)
	r.reschedule("DeleteKey", k, &k.DeletionDate, r.now+int64(k.PendingWindow)*day)
	r.reschedule("RotateKey", k, &k.NextRotation, r.now+int64(k.RotationPeriod)*day)
	if k.ImportExpired(r.state.time) && !k.ImportExpired(r.now) {
		r.report(TimeChange{Action: "ValidAgain", Resource: k.ARN(), From: k.ValidTo})
	}
	return *k != before
}

func (r timeRepair) secret(s *Secret) bool {
	r.reschedule("DeleteSecret", s, &s.DeletionDate, r.now+s.DeletionDate-s.Deleted)
	rotates := s.Rotation != nil && r.rotation(s)
	return r.past(&s.Created, &s.Changed, &s.Deleted) || rotates
}

// rotation moves a rotation that was scheduled in the future by whole weeks, so that its window
// keeps its weekday and hour.
func (r timeRepair) rotation(s *Secret) bool {
	const week = 7 * day
	next := *s.Rotation
	scheduled := next.Last
	switch {
	case next.Failures > 0 || next.Active:
		scheduled = next.Start
	case scheduled <= r.now && next.Start > s.Changed:
		scheduled = s.Changed
	}
	shift := max(0, scheduled-r.now) / week * week
	if next.Start > r.now {
		r.reschedule("RotateSecret", s, &next.Start, max(r.now, next.Start-shift))
	}
	next.Next = min(next.Next, max(r.now, next.Next-shift))
	next.Lease = min(next.Lease, r.now+day)
	changed := r.past(&next.Last) || shift > 0 || next.Lease != s.Rotation.Lease
	s.Rotation = &next
	return changed
}

func (r timeRepair) account(a *Account) (changed bool) {
	for _, g := range slices.Concat(a.Agreements, a.PolicyResets) {
		changed = true
		if g.Until > r.now {
			r.report(TimeChange{Action: "DropAgreement", Resource: g.Key, From: g.Until})
		}
	}
	a.Agreements, a.PolicyResets = nil, nil
	if a.Issuer != nil {
		issuer := *a.Issuer
		issuer.Keys, a.Issuer = slices.Clone(issuer.Keys), &issuer
		for i := range issuer.Keys {
			changed = r.past(&issuer.Keys[i].Retired) || changed
		}
	}
	return changed
}

// credentialUse and secretAccess correct dates that would hide every later use.
func (r timeRepair) credentialUse(u *CredentialUse) bool {
	u.Others = slices.Clone(u.Others)
	for i := range u.Others {
		r.past(&u.Others[i].Time)
	}
	return r.past(&u.Time)
}

func (r timeRepair) secretAccess(a *SecretAccess) bool {
	if a.Day <= r.now {
		return false
	}
	a.Day, a.Versions = r.now/day*day, slices.Clone(a.Versions)
	for i := range a.Versions {
		a.Versions[i].Day = min(a.Versions[i].Day, a.Day)
	}
	return true
}

func (r timeRepair) cluster(c *Cluster) {
	c.JumpsUntil, c.DatedAhead, c.LastBackup = 0, 0, c.LastBackupBy(r.now)
	c.BehindSince, c.TimeRepaired = 0, r.now
	r.past(&c.Suspended, &c.ResumedFrom, &c.ResumedTo, &c.BackedUp.Made, &c.BackedUpOffNodes.Made)
	if c.KeptBackup != nil && c.KeptBackup.Made > r.now {
		c.KeptBackup = nil
	}
	if c.Files != nil {
		c.Files = new(*c.Files)
		if c.Files.Counted.Backup.Made > r.now {
			c.Files.Counted = BackupFile{}
		}
		c.Files.Retained = slices.Clone(c.Files.Retained)
		for i := range c.Files.Retained {
			r.past(&c.Files.Retained[i].Made)
		}
	}
	if c.RootRotation != nil {
		c.RootRotation = new(*c.RootRotation)
		r.past(&c.RootRotation.Since)
	}
}
