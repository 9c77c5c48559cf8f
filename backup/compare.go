package backup

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/fsm"
)

// A Fate is what happens to a resource when another state is restored over the current one.
type Fate string

// The possible effects of a restore on a resource.
const (
	Lost    Fate = "lost"    // only the current state has it
	Back    Fate = "back"    // only the restored state has it
	Changed Fate = "changed" // both have it, but it differs
)

// A Difference is a resource that differs between two states.
type Difference struct {
	Fate Fate   `json:"fate"`
	Kind string `json:"kind"` // the human-readable resource type
	Name string `json:"name"` // its ARN, if it has one
}

// Material reports whether key material is lost, so that data encrypted under it can never be
// decrypted.
func (d Difference) Material() bool {
	return d.Fate == Lost && (d.Kind == fsm.ChangeOfKey || d.Kind == fsm.ChangeOfMaterial)
}

// Compare returns the changes to a cluster's accounts if the state then replaces the state now,
// sorted by fate, kind and name. It is fsm.Snapshot.PlanRestore with human-readable names.
func Compare(now, then *fsm.Snapshot) []Difference {
	changes, _ := now.PlanRestore(then, false) // can fail only when asked to keep keys
	fates := map[fsm.Fate]Fate{fsm.FateRemoved: Lost, fsm.FateRevived: Back, fsm.FateReverted: Changed}
	var out []Difference
	for _, c := range changes {
		source := then
		if c.Fate != fsm.FateRevived {
			source = now
		}
		out = append(out, Difference{fates[c.Fate], c.Kind, name(&c, source.View())})
	}
	slices.SortFunc(out, func(a, b Difference) int {
		return cmp.Or(cmp.Compare(a.Fate, b.Fate), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	return out
}

// name returns the human-readable name of a resource in v.
func name(c *fsm.Change, v *fsm.View) string {
	_, keyID, _ := strings.Cut(c.Of, ":key/")
	switch c.Kind {
	case "access key", "key store", "custom key store", "service setting":
		return c.Name + " of account " + c.Account
	case "secret version", "parameter version":
		return c.Name + " of " + c.Of
	case "grant":
		return c.Name + " for the key " + keyID
	case fsm.ChangeOfMaterial:
		key, _ := v.Key(c.Region, keyID)
		m, _ := v.Material(key.MaterialOwner(), c.Name)
		return c.Of + ", material " + m.ID[:8] + " of " + time.UnixMilli(max(m.Created, m.Rotated)).UTC().Format(time.RFC3339)
	}
	return c.Name
}
