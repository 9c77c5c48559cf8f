package commandtest

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// macOS reports an unknown CA with another error type than Linux. So does Linux if it cannot read the
// system's CAs, which a process does only once.
func TestLoginWithoutTypedCertificateErrors(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	tests := []string{"TestAnInvitationConvertsAStoredUser", "TestInvitationVouchesOnlyForItsCAAndUser", "TestOperatorCredentials"}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^("+strings.Join(tests, "|")+")$")
	empty := t.TempDir()
	cmd.Env = append(os.Environ(), "SSL_CERT_FILE="+empty, "SSL_CERT_DIR="+empty)
	out, err := cmd.CombinedOutput()
	for _, name := range tests {
		if err != nil || !strings.Contains(string(out), "--- PASS: "+name+" ") {
			t.Fatalf("%v, want %s to pass:\n%s", err, name, out)
		}
	}
}
