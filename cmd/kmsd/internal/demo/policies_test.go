package demo

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/test/manual"
)

func TestManualHasTheSamplePolicies(t *testing.T) {
	t.Parallel()
	for _, text := range []string{auditorPolicy, keyAdministratorPolicy} {
		if !strings.Contains(manual.Read(t, manual.Console), text) {
			t.Errorf("%s lacks the policy\n%s", manual.Console, text)
		}
	}
}
