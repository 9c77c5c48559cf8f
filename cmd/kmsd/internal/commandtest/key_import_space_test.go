package commandtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/test/sweep"
)

func TestHMACImportWarnsOfFinalWhiteSpace(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for end, want := range map[string]bool{"\n": false, " \n": true, "\u00a0": true} {
			got := s.line(0, strings.Repeat("rye", 12)+end, fmt.Sprintf("key import hook%x - --type hmac --trim-newline", end))
			if strings.Contains(got.err, "final white space") != want {
				t.Errorf("%q: got %+v", end, got)
			}
		}
	})
}
