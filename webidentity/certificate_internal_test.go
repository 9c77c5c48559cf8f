package webidentity

import (
	"crypto/fips140"
	"crypto/x509"
	"os"
	"os/exec"
	"testing"
)

func TestThumbprintsFailWhereSHA1IsForbidden(t *testing.T) {
	t.Parallel()
	if !fips140.Enforced() {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = []string{"GODEBUG=fips140=only"}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	} else if hasThumbprint(&x509.Certificate{}, []string{""}) {
		t.Error("the thumbprint matches")
	}
}
