//go:build slow

package helm_test

import (
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/test/kit/manual"
)

const custodyRefusal = "only at a node's admin socket"

// asRoot returns a command with which the root user calls a pod from the workstation.
func (s *site) asRoot(name, arguments string) string {
	return "AWS_SHARED_CREDENTIALS_FILE=root.ini kmsd " + arguments + " --ca-bundle kmsd-ca.pem --endpoint " + s.forwardPort(name)
}

// checkCustody checks that every pod refuses a join token over the network, and that one is available in a pod.
func (s *site) checkCustody() {
	s.t.Helper()
	for _, p := range s.current() {
		s.wantFailure(s.asRoot(p.Metadata.Name, "token create"), custodyRefusal)
	}
	example := regexp.MustCompile("kubectl exec [^`]* token create[^`]*")
	s.sh(example.FindString(manual.Section(s.t, manual.Kubernetes, "Key custody")) + " | grep .")
}

// testCustody checks the page's installation, whose pods have credentials for a bucket, and then chooses network.
func testCustody(s *site) {
	s.install("", "")
	if settings := s.sh("kubectl get statefulset kmsd -o yaml"); strings.Contains(settings, "CUSTODY") {
		s.t.Fatalf("want the server's default, got:\n%s", settings)
	}
	s.checkCustody()
	s.checkRefusedCommands()
	s.checkOtherPorts()
	ciphertext := s.encrypt()
	s.checkCommandsInPod()

	// The new pods must also open the root key that those commands have rotated.
	s.sh("helm upgrade kmsd deploy/helm/kmsd --reset-then-reuse-values --set extraEnv[0].name=KMSD_API_CUSTODY,extraEnv[0].value=network --wait")
	s.wantVoters(3)
	s.wantDecrypts(ciphertext)
	for _, p := range s.current() {
		s.sh(s.asRoot(p.Metadata.Name, "token create"))
	}
}

func (s *site) checkRefusedCommands() {
	before := s.wantVoters(3)
	recipient := strings.TrimSpace(s.sh("kmsd kubernetes identity other.txt 2>/dev/null"))
	s.sh(s.asRoot("kmsd-0", "account create --account-id 222233334444"))
	for _, arguments := range []string{
		"token create",
		"backup recipients --keep-root " + recipient,
		"rotate-recovery --rotate-root",
		"account reset-root 222233334444",
		"account close 222233334444",
		"leave kmsd-0",
		"remove-peer kmsd-2",
	} {
		for _, p := range s.current() {
			s.wantFailure(s.asRoot(p.Metadata.Name, arguments), custodyRefusal)
		}
	}
	after := s.wantVoters(3)
	if !slices.EqualFunc(before, after, func(a, b member) bool { return a.MemberID == b.MemberID }) {
		s.t.Errorf("the members were %v and are %v", before, after)
	}
}

// checkOtherPorts covers the ports that pass their probes to the API's handler.
func (s *site) checkOtherPorts() {
	client := &http.Client{Transport: new(http.Transport)} // without a proxy
	for _, port := range []string{"health", "metrics"} {
		response, err := client.Post("http://"+s.pod("kmsd-0").address(port)+"/v1/tokens", "application/json", strings.NewReader("{}"))
		check(s.t, err)
		response.Body.Close()
		if response.StatusCode != http.StatusNotFound {
			s.t.Errorf("the %s port answers a request for a join token with %s, want 404", port, response.Status)
		}
	}
}

// checkCommandsInPod runs custody commands beside the credentials for the bucket.
func (s *site) checkCommandsInPod() {
	const inPod = "kubectl exec -i kmsd-0 -- kmsd "
	s.wantFailure(inPod+"rotate-recovery --keep-root", "add --no-sign-request")
	s.wantFailure(inPod+"rotate-recovery --no-sign-request --yes", "--keep-root")
	s.sh(inPod + "rotate-recovery --no-sign-request --rotate-root | grep 'root key was rotated'")
	s.sh(inPod + "account reset-root 222233334444")
}
