package kmipapi_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ovh/kmip-go"

	"github.com/kmsd/kmsd/fsm"
)

func TestRollbackKeepsCompromises(t *testing.T) {
	t.Parallel()
	for _, keepNewer := range []bool{false, true} {
		c := start(t).client("db")
		leaked, destroyed, early, revoked := c.create(), c.create(), c.create(), c.create()
		for _, id := range []string{leaked, destroyed, revoked} {
			c.want(success, activate(id))
		}
		c.want(success, destroy(early))
		backup := c.Machine.Snapshot()
		for _, id := range []string{leaked, destroyed, early} {
			c.want(success, compromise(id))
		}
		c.want(success, destroy(destroyed))
		c.want(success, deactivate(revoked))
		details := []kmip.AttributeName{kmip.AttributeNameCompromiseDate, kmip.AttributeNameCompromiseOccurrenceDate, kmip.AttributeNameRevocationReason}
		before := c.attributes(leaked, details...)

		changes, err := c.Machine.Snapshot().PlanRestore(backup, keepNewer)
		if err != nil {
			t.Fatal(err)
		}
		var listed []string
		for _, change := range changes {
			listed = append(listed, fmt.Sprint(change.Fate, " ", change.Kind, " ", change.Name[len(change.Name)-len(leaked):]))
		}
		want := []string{
			"kept compromise of KMIP object " + leaked, "kept compromise of KMIP object " + destroyed, "kept compromise of KMIP object " + early,
			"revived KMIP object " + destroyed, "reverted KMIP object " + revoked,
		}
		c.same("the preview", slices.Sorted(slices.Values(listed)), slices.Sorted(slices.Values(want)))

		options := &fsm.RestoreOptions{Seen: c.Machine.Index(), Changes: fsm.DigestChanges(changes), KeepNewer: keepNewer}
		c.rollBackWith(backup, fsm.RestoreState{Options: options, DropTokens: true, KeepCompromises: true})
		for id, state := range map[string]kmip.State{
			leaked: kmip.StateCompromised, destroyed: kmip.StateCompromised, early: kmip.StateDestroyedCompromised, revoked: kmip.StateActive,
		} {
			c.same("the state", c.value(id, kmip.AttributeNameState), state)
		}
		c.same("the details", []any{len(before), c.attributes(leaked, details...)}, []any{len(details), before})
		c.get(get(destroyed))
	}
}
