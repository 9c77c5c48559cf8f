//go:build drill || upgrade

package integration_test

import (
	"regexp"
	"strings"
)

var drasticAdvice = regexp.MustCompile(`kmsd (recover|restore|remove-peer|backup compare|setup)|--from-backup`)

// wantCalmAdvice checks that kmsd doctor advises nothing that only an accident calls for.
func (f *deployment) wantCalmAdvice(during string, members ...*member) {
	f.t.Helper()
	for _, m := range members {
		out := runOnce(f.t, binary, append([]string{"KMSD_CONFIG=" + m.config}, m.env...), "doctor").stdout
		if drasticAdvice.MatchString(out) || !strings.Contains(out, " failed, ") {
			f.t.Errorf("%s, kmsd doctor on %s prints:\n%s", during, m.name, out)
		}
	}
}
