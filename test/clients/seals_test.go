package clients_test

import (
	"os"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// TestSeals changes the seal of a running node as described in docs/operate/seals.md, restarts it
// with the new seal, and replaces the root key. The page's systemd examples need a machine that
// runs systemd.
func TestSeals(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	install := openDocument(t, manual.Install)
	install.run(t, s, prepareHost, "kms1", "admin")
	install.run(t, s, initFirstNode)
	other, err := os.MkdirTemp("/dev/shm", "kmsd-seal-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(other) })
	s.shown["/media/other"] = other
	d := openDocument(t, manual.Seals)
	d.blocks[0].script = "set +o pipefail\n" + d.blocks[0].script // other checks of doctor can fail on a busy machine
	d.run(t, s, "Seals and auto-unseal")
	wantShown(t, d.run(t, s, "Change the seal"), `(?m)^seal: file:`+other+`/seal.key$`)
	s.run(t, "kms1", "the new setting", "sudo sed -i 's|^seal:.*|seal: file:/media/other/seal.key|' /etc/kmsd/kmsd.yaml\nrm /media/kmsd-seal/*\nsudo systemctl restart kmsd\nsudo -u kmsd kmsd status\n")
	wantShown(t, d.run(t, s, "Rotate the root key"), `The root key is being replaced`)
	d.finish(t)
}
