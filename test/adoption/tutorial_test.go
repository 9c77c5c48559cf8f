//go:build slow

package adoption

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// testTutorial follows the quick start and then the tutorial, in one shell and on one cluster.
func testTutorial(u *user) {
	pages := manual.Section(u, manual.Readme, "Quick start") + manual.Read(u, manual.Tutorial)
	u.shell.Env = slices.DeleteFunc(u.shell.Env, func(v string) bool { return strings.HasPrefix(v, "AWS_") && !strings.Contains(v, "METADATA") })
	dev := u.start("kmsd dev --listen 127.0.0.1:0 --log-level info --env-file admin.env", "/console/#")
	for _, node := range regexp.MustCompile(`index=(\d) endpoint=(\S+)`).FindAllStringSubmatch(dev.Output(), -1) {
		u.shell.Replace = append(u.shell.Replace, "http://127.0.0.1:940"+node[1], node[2])
	}
	if len(u.shell.Replace) != 6 {
		u.Fatal("kmsd dev has not logged three endpoints")
	}
	u.shell.Replace = append(u.shell.Replace, "kill -USR1 PID", regexp.MustCompile(`kill -USR1 \d+`).FindString(dev.Output()))
	// A reader has a wide terminal, and is slower than the copying of audit records and the leader's failure detection.
	u.shell.Prelude += fmt.Sprintf(`
. ./admin.env
kill() {
	timeout 300 sh -c 'until kmsd audit search --refused --endpoint %[1]s | grep DisabledException; do sleep 0.2; done'
	builtin kill "$@" || return
	timeout 300 sh -c 'until kmsd members --endpoint %[1]s | grep "^2 of 3"; do sleep 0.2; done'
}
kmsd() { if [[ $1 == audit || $* == "secret get payroll/db" ]]; then on_terminal kmsd "$@"; else command kmsd "$@"; fi; }`, u.shell.Replace[3])
	u.shell.Run(u, manual.Steps(pages))
	u.await(dev, "Stopped the node at "+u.shell.Replace[1])
	u.check(dev.Stop())
}
