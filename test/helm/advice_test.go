//go:build slow

package helm_test

import (
	"encoding/json"
	"strings"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// advice is the next step of kmsd doctor.
type advice struct {
	ID, Cause string
	Actions   []struct{ Commands []string }
}

// askDoctor returns the next step of doctor in a pod, and its whole report. That is empty if there is none.
func (s *site) askDoctor(name, flags string) (next advice, report string) {
	var out struct{ Next advice }
	report, _ = s.try("kubectl exec " + name + " -- kmsd doctor --json " + flags + " 2>/dev/null") // it fails if a check does
	if json.Unmarshal([]byte(report), &out) != nil {
		return advice{}, ""
	}
	return out.Next, report
}

// awaitAdvice waits until doctor's next step has that ID. The empty ID means that it has none.
func (s *site) awaitAdvice(name, flags, id string) (next advice) {
	s.t.Helper()
	var logged string
	realcluster.Until(s.t, "doctor's step "+id, func() bool {
		var report string
		next, report = s.askDoctor(name, flags)
		if next.ID != id && next.Cause != logged {
			logged = next.Cause
			s.t.Logf("doctor's step is %q, not yet %q: %s", next.ID, id, next.Cause)
		}
		return report != "" && next.ID == id
	})
	return next
}

// script returns the commands of all actions. values are pairs of a placeholder and its value.
func (a advice) script(values ...string) string {
	var commands []string
	for _, action := range a.Actions {
		commands = append(commands, action.Commands...)
	}
	return fillIn(strings.Join(commands, " &&\n"), values...)
}

func fillIn(command string, values ...string) string {
	return strings.NewReplacer(append(values,
		"RELEASE", "kmsd", "CHART", "deploy/helm/kmsd", "--endpoint URL", "--endpoint $AWS_ENDPOINT_URL",
		"RECOVERY-FILE", "recovery.txt", "BACKUP-FILE", "kmsd.backup", "BACKUP", "kmsd.backup")...).Replace(command)
}

func (s *site) followAdvice(a advice, values ...string) {
	s.t.Helper()
	s.sh(a.script(values...))
}
