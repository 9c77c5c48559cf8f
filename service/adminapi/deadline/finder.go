// Package deadline decides which deletions, expirations and missed rotations to announce. kmsd status,
// kmsd doctor, the metrics and the console all show its results.
//
// Trust: it authorizes nothing, so a caller passes it only what the viewer may see. A tenant can create
// many deadlines, but only a fixed number of each kind is kept.
package deadline

import (
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// Times and durations are in milliseconds, as in the state.
const (
	day = int64(24 * time.Hour / time.Millisecond)
	// expiryNotice is how long before an expiration it is announced.
	expiryNotice = 30 * day
	// rotationGrace is how late a rotation may be before it is announced.
	rotationGrace = day
)

// A Finder examines resources and collects their deadlines.
type Finder struct {
	Now int64
	// Limit is the number of deadlines that each Group lists.
	Limit int
	// LastRefused returns the time of the last such call, or 0.
	LastRefused func(service.RefusedUse) int64
	// PrefixOf, if set, returns the prefix of the key or secret that is being examined, or "". Deletions that have one
	// reach Found only through AddPrefixes.
	PrefixOf func(name string) string
	Found    Groups

	byPrefix map[prefixOfKind]Group
	stored   map[scope]map[string]int64 // the results of lastStoredByKey
}

// Cluster examines the resources of all open accounts.
func (f *Finder) Cluster(state *fsm.Snapshot) {
	open := map[string]bool{}
	for account := range state.EachAccount() {
		open[account.ID] = account.Status == fsm.StatusActive
	}
	view := state.View()
	for key := range state.KeysWhere(f.concerns) {
		if !open[key.Account] {
			continue
		}
		var lastUsed int64
		if use, _ := view.Usage(key.Region, key.ID); use != nil {
			lastUsed = use.Time
		} else {
			lastUsed = f.LastStored(view, key)
		}
		f.Key(key, lastUsed)
		f.KeyRotation(key)
	}
	for secret := range state.EachSecret() {
		if open[secret.Account] {
			f.Secret(view, secret)
		}
	}
	for parameter := range state.EachParameter() {
		if open[parameter.Account] {
			f.Parameter(parameter)
		}
	}
}

// concerns reports whether a key may have a deadline.
func (f *Finder) concerns(key *fsm.Key) bool {
	due, _, _ := key.DueRotation()
	return isPendingDeletion(key) || key.Incomplete || f.isNear(key.ValidTo) || f.isOverdue(due)
}

func (f *Finder) isNear(expiry int64) bool { return expiry != 0 && expiry <= f.Now+expiryNotice }

func (f *Finder) isOverdue(due int64) bool { return due != 0 && due < f.Now-rotationGrace }

func isPendingDeletion(key *fsm.Key) bool {
	return key.State == awstypes.PendingDeletion || key.State == awstypes.PendingReplicaDeletion
}

// Key examines a key's deletion and its imported material. Any past use counts, because the key of a
// disk is idle between two boots.
func (f *Finder) Key(key *fsm.Key, lastUsed int64) {
	switch {
	case isPendingDeletion(key):
		use := service.RefusedUse{Kind: admin.DeadlineKeyDeletion, ARN: key.ARN(), DeletionDate: key.DeletionDate}
		f.addIfInUse(use, key.ID, lastUsed, key.DeletionDate-int64(key.PendingWindow)*day)
	case key.ImportExpired(f.Now):
		f.addIfInUse(service.RefusedUse{Kind: admin.DeadlineMaterialMissing, ARN: key.ARN()}, key.ID, lastUsed, 0)
	case f.isNear(key.ValidTo):
		f.add(admin.Deadline{Kind: admin.DeadlineMaterialExpiry, ARN: key.ARN(), Name: key.ID, Due: date(key.ValidTo)}, 0)
	}
}

// KeyRotation examines a key's rotation.
func (f *Finder) KeyRotation(key *fsm.Key) {
	if due, _, _ := key.DueRotation(); f.isOverdue(due) {
		f.add(admin.Deadline{Kind: admin.DeadlineKeyRotation, ARN: key.ARN(), Name: key.ID, Due: date(due)}, 0)
	}
}

// Secret examines a secret's deletion and rotation.
func (f *Finder) Secret(view *fsm.View, s *fsm.Secret) {
	if s.Deleted != 0 {
		use := service.RefusedUse{Kind: admin.DeadlineSecretDeletion, ARN: s.ARN(), DeletionDate: s.DeletionDate}
		f.addIfInUse(use, s.Name, view.SecretAccess(s).Day, s.Deleted)
		return
	}
	if s.Rotation == nil || !s.Rotation.Enabled || s.Primary != "" {
		return
	}
	if s.Rotation.Failures > 0 || f.isOverdue(s.Rotation.Next) {
		f.add(admin.Deadline{Kind: admin.DeadlineSecretRotation, ARN: s.ARN(), Name: s.Name, Due: date(s.Rotation.Next)}, 0)
	}
}

// Parameter examines a parameter's expiration. Reads of parameters are not tracked, so all count as used.
func (f *Finder) Parameter(p *fsm.Parameter) {
	for _, policy := range p.Policies {
		if policy.Type == fsm.ParameterExpiration && f.isNear(policy.Due) {
			f.add(admin.Deadline{Kind: admin.DeadlineParameterExpiry, ARN: p.ARN(), Name: p.Name, Due: date(policy.Due)}, 0)
		}
	}
}

func (f *Finder) addIfInUse(use service.RefusedUse, name string, lastUsed, scheduled int64) {
	lastRefused := f.LastRefused(use)
	if lastUsed == 0 && lastRefused == 0 {
		return
	}
	f.add(admin.Deadline{
		Kind: use.Kind, ARN: use.ARN, Name: name,
		Due: date(use.DeletionDate), LastUsed: date(lastUsed), LastRefused: date(lastRefused),
	}, scheduled)
}

// add adds a deadline. scheduled is when its waiting period began, if it has one.
func (f *Finder) add(d admin.Deadline, scheduled int64) {
	if f.setAside(d) {
		return
	}
	f.addFound(d, date(scheduled), 1)
}

// addFound lists a deadline, which stands for count resources.
func (f *Finder) addFound(d admin.Deadline, scheduled time.Time, count int) {
	if f.Found == nil {
		f.Found = Groups{}
	}
	group := f.Found[d.Kind]
	group.add(d, scheduled, f.Limit)
	group.Count += count - 1
	f.Found[d.Kind] = group
}

func date(millis int64) time.Time {
	if millis <= 0 {
		return time.Time{}
	}
	return time.UnixMilli(millis).UTC()
}
