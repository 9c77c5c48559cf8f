//go:build slow

package helm_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

func TestChart(t *testing.T) {
	k := startKubelet(t, startControlPlane(t))
	outer := startOuterCluster(newSite(t, k, nil, "outer"))
	for namespace, test := range map[string]func(*site){
		"volume-loss": testVolumeLoss,
		"upgrade":     testUpgrade,
		"scale":       testScale,
		"recover":     testRecover,
		"restore":     testRestore,
		"rehearsal":   testRehearsal,
		"fork":        testFork,
		"sites":       testSites,
		"move":        testMove,
		"secret":      testSecret,
		"options":     testOptions,
		"custody":     testCustody,
		"backups":     testBackups,
	} {
		t.Run(namespace, func(t *testing.T) {
			t.Parallel()
			test(newSite(t, k, outer, namespace))
		})
	}
}

// reinstall applies the manifests as Argo CD would, without Helm's access to the cluster.
const reinstall = `helm template kmsd deploy/helm/kmsd --values %s --set recoveryRecipient="$(grep -o 'age1.*' recovery.txt)" | kubectl apply -f -`

func testVolumeLoss(s *site) {
	s.install("", "")
	ciphertext, before, marker := s.encrypt(), s.wantVoters(3), s.marker()
	s.checkJoinTokens()

	lost := s.pod("kmsd-0")
	s.whileServing(ciphertext, func() {
		s.follow("Replace a lost volume")
		s.awaitLog("kmsd-0", "this pod has joined the cluster")
		s.wantVoters(3)
	})
	after := s.wantVoters(3)
	for _, m := range before {
		kept := slices.ContainsFunc(after, func(now member) bool { return now.MemberID == m.MemberID })
		if kept == (m.Name == "kmsd-0") {
			s.t.Errorf("the members were %v and are %v, want only kmsd-0 replaced", before, after)
		}
	}
	if now := s.marker(); now.Data["generation"] != marker.Data["generation"] || now.Data["pin"] == marker.Data["pin"] {
		s.t.Errorf("the ConfigMap was %v and is %v, want the same generation with the rotated CA", marker, now)
	}
	s.wantRefused(s.readToken(lost), "kmsd-0", "its pod was deleted")
	s.awaitEvents("RemovePodMember", 1)
	s.checkCustody()
	s.checkNoSecrets()
	s.checkDeletedMarker(ciphertext)
}

// checkDeletedMarker leaves the other pods' volumes as the only sign that the cluster exists.
func (s *site) checkDeletedMarker(ciphertext []byte) {
	id := s.marker().Data["cluster-id"]
	s.sh("kubectl scale statefulset kmsd --replicas=0")
	realcluster.Until(s.t, "the pods to stop", func() bool { return len(s.current()) == 0 })
	s.sh("kubectl delete configmap/kmsd-cluster pvc/data-kmsd-0; kubectl scale statefulset kmsd --replicas=3")
	s.awaitLog("kmsd-0", "this pod has joined the cluster")
	if got := s.marker().Data["cluster-id"]; got != id {
		s.t.Errorf("the cluster is %s, want %s", got, id)
	}
	realcluster.Until(s.t, "two pods", func() bool { return len(s.readyPods()) >= 2 })
	s.wantDecrypts(ciphertext)
}

// checkNoSecrets searches the logs, the release, the namespace's objects and the volumes.
func (s *site) checkNoSecrets() {
	_, password := s.rootCredential()
	secrets := []string{password, regexp.MustCompile(`AGE-SECRET-KEY-\S+`).FindString(s.read("recovery.txt"))}
	text := s.sh("helm list -q | xargs -r helm get all; kubectl get configmaps,pods,statefulsets,events -o yaml")
	if strings.Contains(text, "AGE ENCRYPTED FILE") {
		s.t.Error("the encrypted root credential is still in Kubernetes")
	}
	for _, p := range s.podsIn(s.namespace, func(*pod) bool { return true }) {
		text += p.log() + readFiles(p.root()+"/var/lib/kmsd")
		secrets = append(secrets, s.readToken(p))
	}
	for _, secret := range secrets {
		if strings.Contains(text, secret) {
			s.t.Errorf("a log, an object or a volume contains %.16s…", secret)
		}
	}
}

// readFiles joins the files below dir, without those that a running node removes meanwhile.
func readFiles(dir string) string {
	var all []byte
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error { // never fails
		if err == nil && entry.Type().IsRegular() && entry.Name() != "reserve" {
			data, _ := os.ReadFile(path)
			all = append(all, data...)
		}
		return nil
	})
	return string(all)
}

func testUpgrade(s *site) {
	s.install("", "")
	ciphertext, kept, old := s.encrypt(), s.kept(), s.current()
	s.checkDisruptionBudget()
	s.whileServing(ciphertext, func() { s.follow("Upgrade") })
	s.wantVoters(3)
	s.wantReplaced(old)
	if out := s.sh("kubectl exec kmsd-0 -- kmsd config check"); !regexp.MustCompile(`hold-version:?\s+true`).MatchString(out) {
		s.t.Errorf("the version is not held:\n%s", out)
	}
	s.checkCustody()

	s.sh("helm get values kmsd --output yaml >installed.yaml")
	s.follow("Uninstall")
	realcluster.Until(s.t, "the pods to stop", func() bool { return len(s.current()) == 0 })
	s.sh(fmt.Sprintf(reinstall, "installed.yaml")) // all pods have new IP addresses
	s.wantVoters(3)
	s.wantDecrypts(ciphertext)
	if got := s.kept(); got != kept {
		s.t.Errorf("the Secret, the ConfigMap and the claims are %s, want %s", got, kept)
	}
}

func (s *site) wantReplaced(old []*pod) {
	s.t.Helper()
	if slices.ContainsFunc(old, func(p *pod) bool { return !p.gone.Load() }) {
		s.t.Error("the upgrade has not replaced every pod")
	}
}

func (s *site) checkDisruptionBudget() {
	s.sh("kubectl wait --for=jsonpath='{.status.disruptionsAllowed}'=1 poddisruptionbudget/kmsd --timeout=5m")
	if got := s.sh("kubectl get poddisruptionbudget kmsd -o jsonpath='{.status.desiredHealthy}'"); got != "2" {
		s.t.Errorf("the disruption budget keeps %s pods, want 2", got)
	}
}

func testScale(s *site) {
	s.install("", "")
	ciphertext, first, steps := s.encrypt(), s.current(), s.steps("Scale")
	up, down := steps[:1], steps[1:]
	s.whileServing(ciphertext, func() {
		s.runSteps(up)
		s.wantVoters(5)
		s.runSteps(down)
		s.wantVoters(3)
		s.runSteps(up) // with the volumes of removed members
		s.wantVoters(5)
	})
	if slices.ContainsFunc(first, func(p *pod) bool { return p.gone.Load() }) {
		s.t.Error("scaling has restarted a pod")
	}
	realcluster.Until(s.t, "only the audit log of the removed member to be left", func() bool {
		left, _ := filepath.Glob(s.pod("kmsd-4").root() + "/var/lib/kmsd/removed-*/*")
		return len(left) == 1 && filepath.Base(left[0]) == "audit"
	})
}

// wantWaiting checks that pods with empty volumes wait for the existing cluster.
func (s *site) wantWaiting(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.awaitLog(name, "has not admitted this pod yet")
		if _, err := os.Stat(s.pod(name).root() + "/var/lib/kmsd/node/node.json"); err == nil {
			s.t.Fatalf("%s has a node", name)
		}
	}
}

func testRecover(s *site) {
	s.installWithOutsideValues()
	ciphertext := s.encrypt()
	s.sh("kubectl delete pvc/data-kmsd-{0,1} pod/kmsd-{0,1}")
	s.wantWaiting("kmsd-0", "kmsd-1")
	s.follow("Recover from quorum loss")
	s.wantVoters(3)
	s.checkCustody()
	s.wantDecrypts(ciphertext)
	realcluster.Until(s.t, "the previous state to be deleted", func() bool {
		_, err := os.Stat(s.pod("kmsd-2").root() + "/var/lib/kmsd/node/before-recovery")
		return err != nil
	})
	s.checkRepaired()
}

// checkRepaired checks that backups reach the bucket again, and that doctor has nothing left to advise.
func (s *site) checkRepaired() {
	key, err := s.kms().CreateKey(s.t.Context(), &kms.CreateKeyInput{})
	check(s.t, err)
	s.awaitBackupOf(*key.KeyMetadata.Arn)
	s.awaitAdvice("kmsd-0", "", "")
}

func testRestore(s *site) {
	s.installWithOutsideValues()
	ciphertext, marker := s.encrypt(), s.marker()
	older := s.bucket.Keys()
	s.saveBackup()

	s.follow("Uninstall")
	s.sh("kubectl delete pvc --all")
	realcluster.Until(s.t, "the pods to stop", func() bool { return len(s.current()) == 0 })
	for _, key := range s.bucket.Keys() {
		if strings.HasSuffix(key, ".backup") && !slices.Contains(older, key) {
			s.removeObject(key) // doctor would rightly advise comparing a backup that is newer than the restored one
		}
	}
	s.sh(fmt.Sprintf(reinstall, "values.yaml"))
	s.wantWaiting("kmsd-0", "kmsd-1", "kmsd-2")
	if now := s.marker(); now.Data["generation"] != marker.Data["generation"] {
		s.t.Fatalf("the ConfigMap was %v and is %v", marker, now)
	}

	s.wantFailure("cat kmsd.backup | kubectl exec -i kmsd-0 -- kmsd kubernetes restore", "no identity found")
	s.sh("grep -q ^AGE-SECRET-KEY-PQ-1 recovery.txt")
	s.follow("Restore from a backup")
	s.wantVoters(3)
	s.wantDecrypts(ciphertext)
	s.checkCustody()
	s.checkNoSecrets()
	s.checkRepaired()
}
