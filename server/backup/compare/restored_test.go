package compare

import (
	"testing"

	"github.com/kmsd/kmsd/fsm"
)

func TestWhichRestoresAreUntraced(t *testing.T) {
	const fork = 10
	traced := new(fsm.RestoreTrace)
	for name, test := range map[string]struct {
		marks []*fsm.Mark
		want  uint64
	}{
		"no marks":             {nil, fork},
		"pruned marks":         {[]*fsm.Mark{{Index: 20, Restores: traced}}, fork},
		"upgraded at the fork": {[]*fsm.Mark{{Index: 5, End: fork}, {Index: 12, Restores: traced}}, allTraced},
		"upgraded later":       {[]*fsm.Mark{{Index: 5, End: 11}, {Index: 12, Restores: traced}}, 5},
		"too many restores":    {[]*fsm.Mark{{Index: 5, Restores: &fsm.RestoreTrace{Overflow: 30}}}, 30},
	} {
		if got := restoresSince(test.marks, fork).untraced; got != test.want {
			t.Errorf("%s: restores are untraced from index %d, want %d", name, got, test.want)
		}
	}
}
