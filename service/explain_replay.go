package service

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/wire/admin"
)

// A Replay decides a key's recorded calls under its current policy and under a proposed one. Both see
// the same rebuilt request and the same state, so only the policies can make a difference. It is valid
// only during its Request.
//
// A proposed policy could test any fact, so the facts that the caller may not read count as unknown.
type Replay struct {
	r                 *Request
	key               *Key
	current, proposed *iam.Policy
	differing         []differingStatement
	// The caller's permissions to read facts about the key.
	readsTags, readsAliases, describes bool
	// hasSelectiveGrant caches findSelectiveGrant.
	hasSelectiveGrant func() bool
	// holders caches what the caller may read of users and roles, by their unique IDs.
	holders map[string]holderAccess
	// verdicts caches the changes of calls whose records differ only in their time and IDs.
	verdicts map[[sha256.Size]byte]verdict
	groups   map[string]int // indexes of out.Changes
	budget   PageLimit
	out      admin.ReplayKeyPolicyResponse
}

// A verdict is the result of replaying one record.
type verdict struct {
	isCall  bool // a policy of the key was evaluated
	changes []admin.PolicyChange
	timed   bool // a condition tested the time
	varies  bool // other calls of the record's group may have another verdict
}

// Replay begins a replay for the call's first key. It returns the errors of PutKeyPolicy for an invalid
// policy, and AccessDeniedException unless the caller may list the key's grants.
func (r *Request) Replay(text string) (*Replay, error) {
	p := &Replay{
		r: r, key: &r.Keys[0], holders: map[string]holderAccess{}, verdicts: map[[sha256.Size]byte]verdict{}, groups: map[string]int{},
		out: admin.ReplayKeyPolicyResponse{Changes: []admin.PolicyChange{}},
	}
	for _, action := range []string{"kms:GetKeyPolicy", "kms:ListGrants"} {
		if err := r.require(action, p.key.ARN); err != nil {
			return nil, err
		}
	}
	p.readsTags = r.May("kms:ListResourceTags", p.key.ARN)
	p.readsAliases = r.May("kms:ListAliases", "*")
	p.describes = r.May(describeKey, p.key.ARN)
	p.hasSelectiveGrant = sync.OnceValue(p.findSelectiveGrant)
	return p, p.compile(text)
}

func (p *Replay) compile(text string) error {
	current, _ := p.r.View.PolicyText(p.key.PolicyHash)
	if err := checkPolicyText(text); err != nil {
		return err
	}
	if err := p.checkNewPrincipals(current, text); err != nil {
		return err
	}
	proposed, err := p.r.NewKeyPolicy(p.key, text, true)
	if err != nil {
		return err
	}
	if p.current, err = p.r.service.policy(p.r.View, p.key.PolicyHash, iam.KeyPolicy); err != nil {
		return err
	}
	if p.proposed, err = iam.Parse(proposed, iam.KeyPolicy); err != nil {
		return err
	}
	p.differing, err = differingStatements(current, proposed)
	return err
}

// Add replays the record of an event of the key's account. It reports false, and ignores the record, if
// the response is full.
func (p *Replay) Add(line []byte, at time.Time) (bool, error) {
	decided, err := p.AddGroup(line, at, 1)
	return decided > 0, err
}

// AddGroup is like Add, for the last record of a search.CallGroup with so many calls. It returns how many
// of them it has decided: all, only this one, or none if the response is full.
func (p *Replay) AddGroup(line []byte, at time.Time, calls int) (decided int, err error) {
	id := fingerprint(line)
	v, known := p.verdicts[id]
	if !known {
		if v, err = p.replay(line); err != nil {
			return 0, err
		}
		if !v.timed {
			p.verdicts[id] = v
		}
	}
	if !p.fits(v.changes) {
		return 0, nil
	}
	if v.varies {
		calls = 1
	}
	p.count(v, line, at, calls)
	return calls, nil
}

// fingerprint hashes a record without its time, its IDs and its position in the log. The names that it
// searches for cannot occur in strings, where quotes are escaped. Members whose names callers choose
// come only between the first occurrence of eventSource and the last of requestID.
func fingerprint(line []byte) [sha256.Size]byte {
	first := func(name string) int { return bytes.Index(line, []byte(name)) }
	last := func(name string) int { return bytes.LastIndex(line, []byte(name)) }
	cuts := []int{0, first(`,"eventTime":`), first(`,"eventSource":`), last(`,"requestID":`), last(`,"readOnly":`), last(`,"managementEvent":`)}
	if !slices.IsSorted(cuts) {
		return sha256.Sum256(line)
	}
	h := sha256.New()
	for i := 0; i < len(cuts); i += 2 {
		h.Write(line[cuts[i]:cuts[i+1]])
	}
	if last(`,"tlsDetails":`) > cuts[len(cuts)-1] {
		h.Write([]byte("TLS"))
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// fits reports whether the response has room for the groups that the changes would add.
func (p *Replay) fits(changes []admin.PolicyChange) bool {
	var added []any
	for i := range changes {
		if _, ok := p.groups[groupOf(&changes[i])]; !ok {
			added = append(added, changes[i], NewUUID())
		}
	}
	return added == nil || p.budget.Take(added...)
}

func (p *Replay) count(v verdict, line []byte, at time.Time, calls int) {
	if !v.isCall {
		return
	}
	p.out.Calls += calls
	p.out.Oldest = &at
	if len(v.changes) == 0 {
		p.out.Unchanged += calls
	}
	for _, change := range v.changes {
		name := groupOf(&change)
		if _, ok := p.groups[name]; !ok {
			p.groups[name] = len(p.out.Changes)
			p.out.Changes = append(p.out.Changes, change)
		}
		total := &p.out.Changes[p.groups[name]]
		total.Count += calls
		if at.After(total.LastTime) {
			rec, _ := parseRecord(line) // a record with the same fingerprint was parsed
			total.LastTime = at
			total.LastEventID = rec.EventID
		}
	}
}

// groupOf returns what the changes of one group have in common.
func groupOf(c *admin.PolicyChange) string {
	parts := []string{c.Effect, c.Likely, c.Principal.ARN, c.Principal.UniqueID, c.Action}
	if s := c.Statement; s != nil {
		parts = append(parts, fmt.Sprint(s.Policy, s.Index))
	}
	return strings.Join(append(parts, c.Missing...), "\x00")
}

// Result returns the response for the records so far, without its period, notes and marker.
func (p *Replay) Result() *admin.ReplayKeyPolicyResponse { return &p.out }

// replay decides each action that a record's call needed on the key.
func (p *Replay) replay(line []byte) (v verdict, err error) {
	rec, err := parseRecord(line)
	if err != nil {
		return v, err
	}
	op := rec.operation(p.r.service)
	if op == nil || !rec.isCall() || op.Service == admin.ServiceName {
		return v, nil
	}
	for i, arn := range rec.keys() {
		if arn != p.key.ARN || i >= len(op.keys) || op.keys[i].identityOnly || op.keys[i].related != nil {
			continue
		}
		c := p.newComparison(rec, op, &op.keys[i])
		change, err := c.run()
		if err != nil {
			return v, err
		}
		v.isCall = true
		v.timed = v.timed || c.timed
		v.varies = v.varies || c.varies || c.sessionMatters()
		if change != nil && (len(v.changes) == 0 || v.changes[0].Action != change.Action) {
			v.changes = append(v.changes, *change)
		}
	}
	return v, nil
}
