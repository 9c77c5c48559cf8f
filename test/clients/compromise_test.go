package clients_test

import (
	"testing"

	"github.com/kmsd/kmsd/internal/test/manual"
)

// TestCompromise follows docs/operate/compromise.md for a compromised node, up to the reset of
// the root access key.
func TestCompromise(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	install := openDocument(t, manual.Install)
	for _, section := range []string{prepareHost, initFirstNode, joinOtherNodes, setUpAdmin} {
		install.run(t, s, section)
	}
	d := openDocument(t, manual.WrongHands)
	d.run(t, s, "Compromised node")
	wantShown(t, openDocument(t, manual.Operations).run(t, s, rotateAPICA), `The next API CA is in use`)
	const list = "aws --endpoint-url https://kms1.example.com:9400 kms list-keys --query 'Keys' --output json 2>&1 || true\n"
	wantShown(t, s.run(t, "admin", "a client with the next API CA", list), `^\[\]`)
	s.run(t, "kms1", "a new root access key", "sudo -u kmsd kmsd root-credential reset --yes\n")
	wantShown(t, s.run(t, "admin", "the old credential", list), `UnrecognizedClientException`)
	d.finish(t)
}
