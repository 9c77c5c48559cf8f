//go:build slow

package adoption

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// testTokens issues a token after each command of a rotation. Both libraries must accept all that are still valid.
func testTokens(u *user) {
	u.check(os.Symlink(manual.Path(u, "test/clients/testdata/js/node_modules"), filepath.Join(u.shell.Dir, "node_modules")))
	u.run(0, "cp "+manual.Path(u, "examples/python/sign_jwt.py")+" "+manual.Path(u, "test/adoption/testdata")+"/verify_jwt.* .")
	u.shell.Replace = []string{"python3", "/usr/bin/python3"}
	verify := func(tokens []string, want ...string) {
		u.Helper()
		for _, program := range []string{"python3 verify_jwt.py", "node verify_jwt.mjs"} {
			u.run(0, program+" jwks.json "+strings.Join(tokens, " "), "^"+strings.Join(want, "\n")+"\n$")
		}
	}
	u.follow(manual.Signing, "Sign JWTs")

	var live, old []string
	signed := 1 // the page's token
	for i, step := range manual.Steps(manual.Section(u, manual.Signing, "Rotate a signing key")) {
		switch {
		case strings.Contains(step.Command, "--move"):
			old = slices.Clone(live)
		case strings.Contains(step.Command, "key disable"): // the page waits until the old key's tokens have expired
			live = live[len(old):]
		}
		u.shell.Run(u, []manual.Step{step})
		name := "token-" + string(rune('a'+i))
		u.run(0, "set -a; . ./issuer.env; python3 sign_jwt.py "+name+" >"+name)
		live, signed = append(live, name), signed+1
		verify(live, live...)
	}
	verify([]string{old[0], live[0]}, "refused", live[0])
	u.wantSignatures("issuer", signed)

	u.run(1, "kmsd key disable jwt-2 --yes; kmsd key public --jwks jwt-1 jwt-2 -o jwks.json", "the set is empty")
	verify(live[:1], "refused")
	u.run(0, "stat -c %a jwks.json", "644") // for the web server
}
