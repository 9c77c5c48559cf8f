//go:build slow

package adoption

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// The test has its own node, because IAM's records of all Regions are in one.
func TestQuickStartDeniesOnlyTheRevokedCall(t *testing.T) {
	u := newUser(t, realcluster.Start(t, 1), "us-east-1")
	u.run(0, "echo OWN=1 >.env")
	u.follow(manual.Readme, "Quick start")
	u.run(0, "cat .env", "^OWN=1\n$")
	u.run(0, "kmsd audit search --refused", "NotFoundException", "NoSuchEntity")
	u.run(0, "kmsd audit search --denied", "^.*courier.*AccessDenied.*\n$")

	u.run(0, "kmsd key disable shop --yes; ! kmsd decrypt hello.enc")
	u.run(0, "kmsd audit search --denied", "DisabledException", "^(.*\n){2}$")
}
