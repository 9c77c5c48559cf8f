package keycmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func TestNoMaterialIsImportedBeyondTheRotationLimit(t *testing.T) {
	t.Parallel()
	existing := slices.Repeat([]keyMaterial{{ID: "earlier", State: "NON_CURRENT"}}, 25)
	existing = append(existing, keyMaterial{ID: "latest", State: "CURRENT"})
	withoutClient := new(key)
	_, err := withoutClient.rotateTo(t.Context(), make([]byte, 32), existing)
	if cli.ExitCode(err) != cli.ExitRefused || !strings.Contains(err.Error(), "limit of 25 rotations") {
		t.Errorf("got %v, want a refusal because of the limit", err)
	}
}
