package admincmd

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/wire/admin"
)

func TestWarningOfTwoSubjects(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ cliClient, types, want string }{
		{"web", "pairwise", ""},
		{"web", "", ""},
		{"cli", "public", ""},
		{"cli", "pairwise", "Warning: The provider"},
		{"cli", "public pairwise", "Warning: If the provider"},
		{"cli", "", "Warning: If the provider"},
	} {
		var change signOnChange
		change.warnOfTwoSubjects(&admin.SignOn{ClientID: "web", CLIClientID: tt.cliClient}, strings.Fields(tt.types))
		got, _, _ := strings.Cut(strings.Join(change.notes, ""), " uses pairwise subjects")
		if got != tt.want {
			t.Errorf("%+v: got %q", tt, change.notes)
		}
	}
}
