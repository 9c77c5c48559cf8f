package adminapi_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/test/kit/manual"
)

// The manual lists every action that a policy can allow. ChangeSeal is not one, because a node
// accepts it only on its own admin socket.
func TestActionsInManual(t *testing.T) {
	t.Parallel()
	page := manual.Read(t, manual.Permissions)
	for _, op := range adminapi.Operations(adminapi.Config{}) {
		for _, action := range op.Actions() {
			if !slices.Contains([]string{"kmsd:ChangeSeal"}, action) && !strings.Contains(page, "`"+action+"`") {
				t.Errorf("%s does not name %s", manual.Permissions, action)
			}
		}
	}
}
