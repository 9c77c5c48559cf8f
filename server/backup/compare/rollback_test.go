package compare_test

import (
	"testing"

	"github.com/kmsd/kmsd/server/backup/compare"
)

func TestRollbackIsChosenOnlyIfItUndoesNothing(t *testing.T) {
	lost := steps{createKey(newKey), aliasKey, putSecret("old", "v2")}
	for name, c := range map[string]struct {
		here, there steps
		want        compare.Route
	}{
		"no writes here":           {nil, lost, compare.ByRollback},
		"only a lost revocation":   {nil, steps{disableKey}, compare.ByRollback},
		"a new secret here":        {steps{putSecret("new", "v1")}, lost, compare.ByRollback},
		"nothing to bring back":    {steps{putSecret("new", "v1")}, nil, compare.ByParts},
		"a new key here":           {steps{createKey(newKey)}, steps{disableKey}, compare.ByParts},
		"a revocation here":        {steps{disableKey}, lost, compare.ByParts},
		"a new alias here":         {steps{aliasKey}, steps{createKey(newKey)}, compare.ByParts},
		"a new tag here":           {steps{tagKey}, lost, compare.ByParts},
		"a new version here":       {steps{putSecret("old", "v3")}, lost, compare.ByParts},
		"a secret destroyed here":  {steps{destroySecret}, steps{createKey(newKey)}, compare.ByParts},
		"destroyed, changed there": {steps{destroySecret}, lost, compare.ByParts},
		"a key destroyed here":     {steps{destroyKey(oldKey)}, steps{describeKey}, compare.ByParts},
		"a rollback here":          {steps{rollBack}, lost, compare.Unordered},
	} {
		for _, electionsThere := range []steps{nil, {elect}} {
			live, source := newState(t), newState(t)
			source.run(append(electionsThere, c.there...)...)
			live.now = source.now
			live.run(append(steps{elect}, c.here...)...)
			if got := compare.RouteOf(live.Snapshot(), source.Snapshot()); got != c.want {
				t.Errorf("%s, after %d elections there: got the route %d, want %d", name, len(electionsThere), got, c.want)
			}
		}
	}
}
