package adminapi_test

import (
	"encoding/pem"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// Clients trust both API CAs between the two steps.
func TestRotateAuthority(t *testing.T) {
	t.Parallel()
	s := start(t)
	trusted := func() (certs []string) {
		rest := []byte(s.AdminAnonymous(t, "GetAuthority", ``).Body["certificate"].(string))
		for block, rest := pem.Decode(rest); block != nil; block, rest = pem.Decode(rest) {
			certs = append(certs, string(block.Bytes))
		}
		return certs
	}
	wantRefusal(t, s.Admin(t, testkit.Root, "RotateAuthority", `{"finish":true}`), "ConflictException", "There is no next API CA: create one first.")
	wantSame(t, trusted(), []string{"api"})
	wantOK(t, s.Admin(t, testkit.Root, "RotateAuthority", `{}`))
	wantSame(t, trusted(), []string{"api", "next api"})
	if got := string(s.Machine.View().Authority().API.Cert); got != "api" {
		t.Errorf("%q is in use too early", got)
	}
	wantRefusal(t, s.Admin(t, testkit.Root, "RotateAuthority", `{}`), "ConflictException", "A next API CA already exists. Finish the rotation to activate it.")
	wantOK(t, s.Admin(t, testkit.Root, "RotateAuthority", `{"finish":true}`))
	wantSame(t, trusted(), []string{"next api"})
}
