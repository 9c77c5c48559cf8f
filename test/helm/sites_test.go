//go:build slow

package helm_test

import (
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// cutOff separates a pod from the other pods, but not from Kubernetes.
func (s *site) cutOff(p *pod) {
	check(s.t, ipWith([]string{"-n", p.id}, "route add blackhole 10.88.1.0/24"))
}

func (s *site) awaitReadyPods(want ...*pod) {
	s.t.Helper()
	realcluster.Until(s.t, "the ready pods", func() bool { return slices.Equal(s.readyPods(), want) })
}

func testSites(s *site) {
	s.runInstall("", "--set 'sites={east,east,east,west},nonVoters=1'")
	realcluster.Until(s.t, "four pods", func() bool { return len(s.readyPods()) == 4 })
	s.sh("AWS_SHARED_CREDENTIALS_FILE=root.ini kmsd config set stale-reads=1h --data " + s.pod("kmsd-1").root() + "/var/lib/kmsd/node")
	ciphertext, west := s.encrypt(), s.pod("kmsd-3")
	east := slices.DeleteFunc(s.current(), func(p *pod) bool { return p == west })
	if out := s.sh("kubectl exec kmsd-3 -- kmsd members"); !strings.Contains(out, "losing site east would") || !strings.Contains(out, "west") {
		s.t.Errorf("the members are:\n%s", out)
	}

	s.cutOff(west)
	s.awaitLog("kmsd-3", "serves stale reads")
	s.awaitReadyPods(east...)
	time.Sleep(10 * time.Second)
	if west.ready.Load() {
		s.t.Error("a stale pod is ready beside current ones")
	}
	newer := s.encrypt()
	for _, p := range east {
		s.cutOff(p)
	}
	s.awaitReadyPods(s.current()...)
	s.wantDecrypts(ciphertext)

	s.follow("Sites")
	for _, p := range east {
		check(s.t, ipWith([]string{"-n", p.id}, "route del blackhole 10.88.1.0/24"))
	}
	s.moveBack()
	s.wantDecrypts(ciphertext)
	s.wantDecrypts(newer)
}

// moveBack finds the first site's newer key both in a backup of its running pods and, after they have restarted, in a volume.
func (s *site) moveBack() {
	s.awaitReadyPods(s.pod("kmsd-3"))
	s.connectWorkstation("kmsd-3")
	var next advice
	realcluster.Until(s.t, "the old site's fence and quorum", func() bool {
		next, _ = s.askDoctor("kmsd-0", "")
		return strings.Contains(next.script(), "backup create")
	})
	missing, _ := s.try(next.script()) // it fails because a key is missing
	key := keyARN.FindString(missing)
	if key == "" {
		s.t.Fatalf("the comparison lists no key:\n%s", missing)
	}

	s.sh("kubectl delete pod/kmsd-{0,1,2}")
	s.awaitLog("kmsd-0", "does not belong")
	s.shell.Replace = append(s.shell.Replace, "kmsd.kmsd.svc", "kmsd."+s.namespace+".svc:9400")
	steps := s.steps("Move back to the first site")
	replace := slices.IndexFunc(steps, func(step manual.Step) bool { return strings.HasPrefix(step.Command, "kubectl delete") })
	s.runSteps(steps[:replace])
	s.sh("kmsd key enable " + key + "; grep CreateKey kmsd-0-audit.jsonl")
	s.runSteps(steps[replace:])
	realcluster.Until(s.t, "the survivor to give its vote back", func() bool {
		return len(s.readyPods()) == 4 && slices.ContainsFunc(s.members(), func(m member) bool { return m.Name == "kmsd-3" && m.Role == "nonvoter" })
	})
}
