//go:build slow

package helm_test

import (
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/test/realcluster"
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
	for _, p := range east {
		s.cutOff(p)
	}
	s.awaitReadyPods(s.current()...)
	s.wantDecrypts(ciphertext)

	s.follow("Sites")
	s.sh("kubectl delete pvc/data-kmsd-{0,1,2} pod/kmsd-{0,1,2}")
	realcluster.Until(s.t, "the new members", func() bool { return len(s.readyPods()) == 3 && len(s.members()) == 4 })
	s.wantDecrypts(s.encrypt())
	s.sh("kubectl delete pvc/data-kmsd-3 pod/kmsd-3")
	realcluster.Until(s.t, "the survivor to give its vote back", func() bool {
		return len(s.readyPods()) == 4 && slices.ContainsFunc(s.members(), func(m member) bool { return m.Name == "kmsd-3" && m.Role == "nonvoter" })
	})
	s.wantDecrypts(ciphertext)
}
