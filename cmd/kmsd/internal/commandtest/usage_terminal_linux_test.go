package commandtest

import (
	"path"
	"strings"
	"testing"
)

func TestUsageByKeyIsATable(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		until(t, "the key's usage", func() bool { return strings.Contains(s.run("usage", "--keys").out, s.key) })
		s.onScreen("usage --keys", `^KEY +CALLS +COST\n(?:\(no key\).*\n)?shop +\d+ +\d\.\d\d\n$`)
		s.asUserDenied(`["kms:ListKeys"]`, func() { s.onScreen("usage --keys", `\n`+path.Base(s.key)+` +\d+ `) })
	})
}
