package compare

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A Route is the way in which the source's writes can return.
type Route int

// The routes.
const (
	// ByParts is for a live state that has changes of its own, or may have.
	ByParts Route = iota
	// ByRollback is for a rollback to the source, keeping what is newer, that would undo no change.
	ByRollback
	// LeftBehind is for a live state that had the source's writes, and was rolled back since.
	LeftBehind
	// Unordered is for a live state that was rolled back, perhaps to another copy of the source's history.
	// Either may then have the later writes.
	Unordered
)

// RouteOf chooses the route. In doubt, it does not choose a rollback.
func RouteOf(live, source *fsm.Snapshot) Route {
	c, differences := newComparison(live, source)
	if c.here.rolledBack() && live.Contains(source.Position()) {
		return LeftBehind
	}
	if c.here.rolledBack() {
		return Unordered
	}
	if c.contained || c.here.low != c.here.high || slices.ContainsFunc(differences, c.mayUndo) {
		return ByParts
	}
	plan, err := live.PlanRestore(source, true)
	brings := func(change fsm.Change) bool { return change.Fate != fsm.FateKept }
	loses := func(change fsm.Change) bool { return change.Fate == fsm.FateSuperseded }
	if err != nil || !slices.ContainsFunc(plan, brings) || slices.ContainsFunc(plan, loses) {
		return ByParts
	}
	return ByRollback
}

// mayUndo reports whether such a rollback may undo a change in the live state. Disabling a new key counts.
func (c *comparison) mayUndo(d fsm.Difference) bool {
	switch d.Here.(type) {
	case *fsm.NodeRecord, *fsm.JoinToken:
		return false // they do not belong to clients
	case *fsm.SecretVersion, *fsm.ParameterVersion:
		return true // it is not clear which version should be current
	}
	if d.There == nil && isKeptUnchanged(d.Here) {
		return false
	}
	if d.Here == nil && isUndated(d.There) {
		return true // it may have been deleted here
	}
	if lost, ok := c.lostValue(&d); ok && !c.there.isAfterFork(lost.first) {
		return true // it was destroyed here
	}
	madeThere, _ := c.direction(&d)
	return !madeThere
}

func isKeptUnchanged(record any) bool {
	switch r := record.(type) {
	case *fsm.Secret, *fsm.Parameter, *fsm.KMIPObject:
		return true
	case *fsm.Key:
		return r.Manager == awstypes.ManagerAWS
	case *fsm.Alias:
		return strings.HasPrefix(r.Name, awstypes.ManagedAliasPrefix)
	}
	return false
}
