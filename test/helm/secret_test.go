//go:build slow

package helm_test

import (
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

const (
	deleteSecret = "kubectl delete secret kmsd-seal\n"
	createSecret = "kubectl create secret generic kmsd-seal --from-file=seal.key="
)

// testSecret loses the seal's Secret twice: it is put back the first time, and is gone for good the second.
func testSecret(s *site) {
	// With automatic backups, doctor would rightly advise comparing one that is newer than the restored one.
	s.install("", "--set backup.url=none")
	ciphertext := s.encrypt()
	s.sh(`kubectl get secret kmsd-seal -o jsonpath='{.data.seal\.key}' | base64 -d >seal.key; head -c 32 /dev/urandom >other.key`)
	s.whileServing(ciphertext, func() {
		s.sh(deleteSecret)
		s.awaitSealWarning("the Secret kmsd-seal does not exist")
		s.wantVoters(3)
		s.followAdvice(s.awaitAdvice("kmsd-0", "", "restore-seal"))
		s.sh("kmsd backup verify kmsd.backup --recovery-identity recovery.txt")
		s.checkNewPodNamesSecret()

		s.sh(createSecret + "other.key")
		s.awaitLog("kmsd-2", "the key in the Secret kmsd-seal does not open")
		s.awaitSealWarning("the key in the Secret kmsd-seal does not open")

		s.sh(deleteSecret + createSecret + "seal.key")
		s.wantVoters(3)
		s.awaitSealWarning("")
		s.awaitAdvice("kmsd-0", "", "")
	})

	ciphertext = s.encrypt()
	s.sh(deleteSecret)
	s.followAdvice(s.awaitAdvice("kmsd-0", "--gone seal", "replace-seal"))
	s.sh("kubectl delete pvc/data-kmsd-{0,1,2} pod/kmsd-{0,1,2}")
	for _, name := range []string{"kmsd-0", "kmsd-1", "kmsd-2"} {
		s.awaitLog(name, "the Secret kmsd-seal does not exist")
	}
	s.followAdvice(s.awaitAdvice("kmsd-0", "--gone all", "restore-cluster"))
	s.wantVoters(3)
	s.wantDecrypts(ciphertext)
	s.followAdvice(s.awaitAdvice("kmsd-0", "", "resume"))
	s.awaitAdvice("kmsd-0", "", "")
}

func (s *site) checkNewPodNamesSecret() {
	s.sh("kubectl delete pod kmsd-2")
	s.awaitLog("kmsd-2", "the Secret kmsd-seal does not exist")
	s.followAdvice(s.awaitAdvice("kmsd-2", "", "restore-seal"), "RUNNING-POD", "kmsd-1")
	out, _ := s.try("kubectl exec kmsd-2 -- kmsd doctor") // it fails
	if !strings.Contains(out, "The Secret kmsd-seal does not open") || strings.Contains(out, "medium") {
		s.t.Errorf("doctor says:\n%s", out)
	}
}

// awaitSealWarning gives every ready pod a minute to show a text in its status and its log, and to raise its
// metric. Without a text, the warning must end.
func (s *site) awaitSealWarning(text string) {
	s.t.Helper()
	start, warns := time.Now(), text != ""
	for _, p := range s.readyPods() {
		realcluster.Until(s.t, "the metric", func() bool { return strings.Contains(s.metrics(p), "\nkmsd_seal_failing 1\n") == warns })
		realcluster.Until(s.t, "the status", func() bool {
			status := s.awaitStatus(p.Metadata.Name)
			return strings.Contains(status, text) && strings.Contains(status, "Secret kmsd-seal") == warns
		})
		if warns {
			s.awaitLog(p.Metadata.Name, "the file seal does not open the node: the Secret kmsd-seal")
		}
	}
	if took := time.Since(start); took > time.Minute {
		s.t.Errorf("the warning %q took %v", text, took)
	}
}

func (s *site) metrics(p *pod) string {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}} // without a proxy
	response, err := client.Get("http://" + p.address("metrics") + "/metrics")
	check(s.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	check(s.t, err)
	return string(text)
}
