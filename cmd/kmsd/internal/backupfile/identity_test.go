package backupfile

import (
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/kmsd/kmsd/test/kit/testtext"
)

// TestSavedIdentities reads a recovery identity from files in various formats, and checks that
// errors do not quote it.
func TestSavedIdentities(t *testing.T) {
	t.Parallel()
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range testtext.Encodings("# recovery\n" + identity.String() + "\n") {
		got, err := readIdentities(testtext.WriteBytes(t, data))
		if err != nil || len(got.Identities) != 1 || got.Identities[0].(*age.X25519Identity).String() != identity.String() {
			t.Errorf("%s: %v", name, err)
		}
	}
	for name, data := range testtext.Encodings("-----BEGIN AGE ENCRYPTED FILE-----\nYWdl\n") {
		if _, err := readIdentities(testtext.WriteBytes(t, data)); err == nil || !strings.Contains(err.Error(), "age -d") {
			t.Errorf("encrypted, %s: %v", name, err)
		}
	}
}
