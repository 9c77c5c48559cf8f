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
		m.wantCalm(during, runOnce(f.t, binary, append([]string{"KMSD_CONFIG=" + m.config}, m.env...), "doctor").stdout)
	}
}

// wantCalm checks one output of kmsd doctor.
func (m *member) wantCalm(during, out string) {
	m.f.t.Helper()
	if drasticAdvice.MatchString(out) || !strings.Contains(out, " failed, ") {
		m.f.t.Errorf("%s, kmsd doctor on %s prints:\n%s", during, m.name, out)
	}
}
