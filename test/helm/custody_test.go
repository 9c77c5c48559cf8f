//go:build slow

package helm_test

import (
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/test/manual"
)

const (
	custodyRefusal = "only at a node's admin socket"
	// custodyNote is in the notes of a release that lacks the setting.
	custodyNote = "So can an administrator's access key"
)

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

// testCustody sets api.custody in a release that has the chart's default, and whose pods have credentials for a bucket.
func testCustody(s *site) {
	s.shell.Replace = append(s.shell.Replace, "helm install kmsd deploy/helm/kmsd --values custody.yaml", "helm install kmsd deploy/helm/kmsd")
	s.install("", "")
	s.sh(s.asRoot("kmsd-0", "token create"))
	if notes := s.sh("helm get notes kmsd"); !strings.Contains(notes, custodyNote) {
		s.t.Errorf("the notes do not mention the missing setting:\n%s", notes)
	}

	s.whileServing(s.encrypt(), func() { s.follow("Key custody") })
	s.wantVoters(3)
	s.checkRefusedCommands()
	s.checkOtherPorts()
	s.checkCommandsInPod()
	s.checkIssuerValues()
}

func (s *site) checkRefusedCommands() {
	before := s.wantVoters(3)
	recipient := strings.TrimSpace(s.sh("kmsd kubernetes identity other.txt 2>/dev/null"))
	s.sh(s.asRoot("kmsd-0", "account create --account-id 222233334444"))
	for _, arguments := range []string{
		"token create",
		"backup recipients " + recipient,
		"rotate-recovery",
		"account reset-root 222233334444",
		"account close 222233334444",
		"leave kmsd-0",
		"remove-peer kmsd-2",
	} {
		s.wantFailure(s.asRoot("kmsd-0", arguments), custodyRefusal)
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
	s.wantFailure(inPod+"rotate-recovery", "add --no-sign-request")
	s.sh(inPod + "rotate-recovery --no-sign-request")
	s.sh(inPod + "account reset-root 222233334444")
}

// checkIssuerValues applies the page's other extraEnv, which replaces that of the installation.
func (s *site) checkIssuerValues() {
	values := manual.Block(s.t, manual.Section(s.t, manual.Kubernetes, "Let a pod read a secret"), "yaml")
	check(s.t, os.WriteFile(s.shell.Dir+"/issuer.yaml", []byte(values), 0o600))
	release := s.sh("helm upgrade kmsd deploy/helm/kmsd --reset-then-reuse-values --values issuer.yaml --dry-run=client")
	if !strings.Contains(release, "name: KMSD_API_CUSTODY") || strings.Contains(release, custodyNote) {
		s.t.Errorf("want the setting, and no note about it:\n%s", release)
	}
}
