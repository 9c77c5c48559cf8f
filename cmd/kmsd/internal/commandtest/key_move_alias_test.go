package commandtest

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestMovedAliasEncryptsWithTheNewKey(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		next := s.newKey("next", appInput{})
		app := s.app(0, "create billing --key shop")
		old := s.line(0, "hello", "encrypt --key shop").out
		const move = "key alias next shop --move"
		s.line(3, "yes", "key alias next absent --move", "leave out --move")
		s.pasteAfter(s.line(3, "yes", move, "kmsd key alias "+s.key+" shop-old"), "First give it another name: ")
		s.refusesAfter("key disable next --yes", move, "Disabled")
		s.line(3, "yes", move, "Disabled")
		s.line(0, "", "key enable next")
		s.line(2, "no", move, `Loses access +\S+/billing \(decrypt`, "kmsd rewrap --from-key "+s.key)
		s.asUserDenied(`["kmsd:*"]`, func() { s.line(2, "no", move, `Not checked .*who loses access \(no permission\)`) })
		s.line(0, old, "decrypt --key shop", "^hello$")
		s.line(0, "", "key share next --app billing")
		s.line(0, "yes", move+" --json", "Loses access +none", `"previousKey": "`+s.key)
		s.line(0, "", move, next)
		s.as(app, func() {
			s.line(0, s.line(0, "new", "encrypt --key shop").out, "decrypt --key "+next, "^new$")
			s.line(1, old, "decrypt --key shop", "alias may have moved")
			s.line(0, old, "decrypt", "^hello$")
		})
		s.newKey("third", appInput{})
		s.refusesAfter("key alias third shop --move --yes", "key alias shop-old shop --move", "in the meantime")
		s.line(0, "", "key delete next --yes")
		s.line(0, "yes", "key alias third next --move")
	})
}

func TestMovedAliasExplainsOldSignatures(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "", "key create release --type signing")
		s.line(0, "", "key create next --type ECC_NIST_P384")
		verify := "verify --signature " + testtext.WriteFile(t, s.line(0, "x", "sign --key release").out)
		s.line(3, "", "key rotate release", "--move")
		s.line(0, "", "key alias release old")
		s.line(3, "yes", "key alias shop release --move", "another kind of key")
		s.line(0, "yes", "key alias next release --move", "from ECC_NIST_P256 to ECC_NIST_P384", "Older signatures")
		s.line(1, "x", verify+" --key release", "alias may have moved")
		s.line(0, "x", verify+" --key old")
	})
}
