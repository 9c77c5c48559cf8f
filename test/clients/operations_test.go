package clients_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	cryptorand "crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// TestOperations runs the pages on installation, monitoring, upgrades and node management with real
// processes, HAProxy and the AWS CLI. Meanwhile SDKs run their basic workload through both HAProxy
// configurations. With request balancing, neither HAProxy nor the clients retry, and no client may
// notice a restart, a join or a leave. With TLS passthrough, clients use the SDK's default retries.
//
// It is not parallel, because an overloaded machine causes leader changes that clients would
// notice.
func TestOperations(t *testing.T) {
	s, install, d := newSite(t), openDocument(t, manual.Install), openDocument(t, manual.Operations)
	install.run(t, s, prepareHost)
	install.run(t, s, initFirstNode)
	wantShown(t, install.run(t, s, joinOtherNodes), `3 members and 3 voters`)
	install.run(t, s, setUpAdmin)
	install.run(t, s, setUpBalancer)
	wantShown(t, install.run(t, s, "Create an administrator"), `Principal +\S+:user/kmsd-user/alex`)
	wantShown(t, install.run(t, s, "Store the first secret"), `(?s)swordfish.*contains 1 key, 1 secret .*In no backup +0 keys and 0 key materials\n`)
	await(t, "an automatic backup", func() bool {
		found, err := filepath.Glob(filepath.Join(s.dir, "kms*", "var", "backups", "kmsd", "*.backup"))
		return err == nil && len(found) > 0
	})
	install.finish(t)
	runPage(t, s, manual.Monitoring, "Monitoring and alerts")
	runPage(t, s, manual.Troubleshooting, "Troubleshooting")

	through := s.cluster(filepath.Join(s.hosts["admin"].home, "kmsd-ca.pem"))
	s.mainJobs(t, through, "eu-west-1", "eu-west-2")
	load := startTraffic(t, through, "eu-south-1", sdkRetries)
	d.run(t, s, "Manage nodes and rotate certificates")
	d.run(t, s, "Rolling restart")
	load.stop(t)

	through = s.balanceRequests(t)
	s.mainJobs(t, through, "eu-west-3", "eu-central-1")
	load = startTraffic(t, through, "eu-north-1", noRetries)
	runPage(t, s, manual.Upgrade, "Hold the cluster version", "Rolling upgrade", "Release the hold")
	install.run(t, s, prepareHost, "kms4")
	d.run(t, s, "Add or replace a node")
	load.stop(t)
	d.run(t, s, "Update the load balancer")
	load = startTraffic(t, through, "eu-north-1", noRetries)
	d.run(t, s, "Remove a running node")
	load.stop(t)

	if s.hosts["kms3"].units["kmsd"].active() {
		t.Error("the node that has left runs")
	}

	dead := s.hosts["kms2"].units["kmsd"]
	event, region := s.lastRecord(t, "kms2")
	s.finds(t, event, region)
	dead.kill()
	s.finds(t, event, region)
	d.run(t, s, "Remove a failed node")
	for _, code := range []int{0, 78} { // it learns this from the others, then from its own directory
		if err := dead.start(); err == nil {
			t.Error("the removed node runs")
		}
		if got := dead.code(); got != code {
			t.Errorf("the removed node exited with code %d, want %d\n%s", got, code, dead.tail())
		}
	}
	d.run(t, s, "Rejoin a removed node")
	wantShown(t, s.run(t, "kms2", "the removed node's audit log", "find /var/lib/kmsd-audit-* -maxdepth 1 -type f\n"), `\.jsonl`)
	const describe = "aws --endpoint-url https://kms.example.com kms describe-key --key-id alias/orders --query KeyMetadata.KeyState --output text\n"
	wantShown(t, s.run(t, "admin", "the first key", describe), `^Enabled`)
	d.run(t, s, rotateAPICA) // last, because the load balancer keeps the old CA
	d.finish(t)
}

// rotateAPICA is the section of the operations page that the compromise page refers to.
const rotateAPICA = "Rotate the API CA"

// runPage runs a page whose commands are all in one section.
func runPage(t *testing.T, s *site, page string, sections ...string) {
	t.Helper()
	d := openDocument(t, page)
	for _, section := range sections {
		d.run(t, s, section)
	}
	d.finish(t)
}

// mainJobs runs the SDKs that other tests run against kmsd dev, and looks for the
// address of a client in the audit records, where the balancer's must not be.
func (s *site) mainJobs(t *testing.T, c *cluster, boto, js string) {
	t.Helper()
	s.sourceAddress(t, c, boto)
	testBoto3(t, startPython(t, c, debianPython, boto, false))
	testJavaScript(t, startJavaScript(t, c, js))
}

// sourceAddress makes a call from an address of its own.
func (s *site) sourceAddress(t *testing.T, c *cluster, region string) {
	t.Helper()
	address := net.IPv4(127, 0, byte(rand.IntN(250)), byte(2+rand.IntN(250)))
	client := c.http(t)
	client.Transport.(*http.Transport).DialContext = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: address}}).DialContext
	got[kms.GenerateRandomOutput](t)(c.clientOver(client, region, noRetries).GenerateRandom(t.Context(), &kms.GenerateRandomInput{NumberOfBytes: aws.Int32(1)}))
	want := `"sourceIPAddress":"` + address.String() + `"`
	for _, h := range s.hosts {
		files, err := filepath.Glob(filepath.Join(h.path("/var/lib/kmsd/audit"), "*"))
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			if text, err := os.ReadFile(f); err == nil && bytes.Contains(text, []byte(want)) {
				return
			}
		}
	}
	t.Errorf("no audit record holds %s", want)
}

// balanceRequests makes HAProxy terminate TLS with the operator's certificate.
func (s *site) balanceRequests(t *testing.T) *cluster {
	t.Helper()
	lb := s.hosts["lb"]
	chain, key := selfSigned(t)
	ca := filepath.Join(s.dir, "operator-ca.pem")
	for path, text := range map[string][]byte{ca: chain, lb.path("/etc/haproxy/kms.pem"): append(chain, key...)} {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s.run(t, "lb", "deploy/haproxy/requests.cfg", "sudo install -m 0644 deploy/haproxy/requests.cfg /etc/haproxy/haproxy.cfg\n")
	s.forbidRetries(t)
	s.run(t, "lb", "deploy/haproxy/requests.cfg", "sudo systemctl restart haproxy\n")
	// The page's later commands trust this file.
	s.run(t, "admin", "the operator's certificate", "cat "+ca+" >>kmsd-ca.pem\n")
	return s.cluster(ca)
}

// forbidRetries turns off the load balancer's retries, which would hide requests that the nodes
// lose.
func (s *site) forbidRetries(t *testing.T) {
	t.Helper()
	path := s.hosts["lb"].path("/etc/haproxy/haproxy.cfg")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	const shipped, strict = "    retries 2\n    retry-on conn-failure\n    option redispatch 1\n", "    retries 0\n    no option redispatch\n"
	if !bytes.Contains(text, []byte(shipped)) {
		t.Fatalf("%s does not say how often it tries", path)
	}
	if err := os.WriteFile(path, bytes.Replace(text, []byte(shipped), []byte(strict), 1), 0o644); err != nil {
		t.Fatal(err)
	}
}

// selfSigned returns a certificate for loopback and its key, PEM.
func selfSigned(t *testing.T) (cert, key []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), cryptorand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "kms.example.com"},
		DNSNames: []string{"kms.example.com"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(cryptorand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw})
}
