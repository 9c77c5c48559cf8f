package backupcmd

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
)

// The next step would move the only copy of the keys out of doctor's view.
func TestRestoreThatMayWorkLaterPrintsNoNextStep(t *testing.T) {
	t.Parallel()
	refused := RefusedResource{ARN: "arn:aws:kms:us-east-1:123456789012:key/1", cause: adminclient.ErrNoCredentials}
	result := RestoreMissingResult{Refused: []RefusedResource{refused}}
	var out strings.Builder
	if err := result.print(&out, &adviser{}); err != nil {
		t.Fatal(err)
	}
	if text := out.String(); !strings.Contains(text, "repeat the command") || strings.Contains(text, "Next") {
		t.Errorf("got:\n%s", text)
	}
}
