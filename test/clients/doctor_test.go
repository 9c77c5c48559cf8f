package clients_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// followDoctor follows docs/operate/doctor.md on a site whose workstation has a backup and the recovery
// identity. It repeats each command until it passes, because the checks notice a busy machine.
func followDoctor(t *testing.T, s *site) {
	t.Helper()
	d := openDocument(t, manual.Doctor)
	for i, b := range d.blocks {
		d.blocks[i].script = "until rm -f kmsd-bundle.json && " + strings.TrimSpace(b.script) + "; do sleep 1; done\n"
	}
	wantShown(t, d.run(t, s, "Check a node"), `ok +seal .*the file seal opens the node`)
	wantShown(t, d.run(t, s, "Check a cluster from a workstation"), `ok +ports .*TCP and UDP work`)
	wantShown(t, d.run(t, s, "Prove that a backup restores"), `ok +restore +the backup of \S+ restores`)
	d.run(t, s, "Write a support bundle")
	wantShown(t, s.run(t, "kms1", "the bundle", "cat kmsd-bundle.json\n"), `"findings"`)
	d.finish(t)
}
