package admincmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestTerminalsShowDestroyedSecretsThatNeedAction(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		warning      *doctor.Kind
		inKeptCopies bool
		rows         int
	}{{doctor.WarnPaused, false, 0}, {doctor.WarnNotErased, false, 1}, {doctor.WarnKeptCopy, true, 1}} {
		s := &admin.GetStatusResponse{
			DestroyedSecrets: &admin.DestroyedSecrets{}, DestroyedInBackups: &admin.DestroyedInBackups{InKeptCopies: c.inKeptCopies},
			Warnings: []string{"text"}, Fixes: []admin.Fix{c.warning.New("text")},
		}
		onTerminal := strings.Count(fmt.Sprint(terminalStatusRows(s, nil)), "Destroyed secrets")
		piped := strings.Count(fmt.Sprint(statusRows(s)), "Destroyed secrets")
		if onTerminal != c.rows || piped != 2 {
			t.Errorf("%s: got %d rows on a terminal and %d in a pipe, want %d and 2", c.warning.ID, onTerminal, piped, c.rows)
		}
	}
}

func TestNextCommandHasNoComment(t *testing.T) {
	t.Parallel()
	w := doctor.WarnTwoClusters.New("the history has forked")
	rows := warningRows(&admin.GetStatusResponse{Warnings: []string{w.Warning}, Fixes: []admin.Fix{w}})
	if len(rows) != 3 || !strings.HasSuffix(rows[1][1], "--endpoint URL") || rows[2][0] != "Note" {
		t.Errorf("got %q", rows)
	}
}
