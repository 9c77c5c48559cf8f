//go:build slow

package kmip_test

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// balancerSource is the address from which HAProxy connects. The nodes expect a PROXY header from it on
// the API port, as they do after the installation guide.
const balancerSource = "127.0.0.2"

// A site is a cluster of three nodes behind HAProxy.
type site struct {
	*realcluster.Cluster
	address string // of the KMIP frontend
}

// TestProducts shares one site between the products, each of which has its own KMS key and group.
func TestProducts(t *testing.T) {
	s := startSite(t)
	for _, product := range []struct {
		name string
		test func(*testing.T, *site)
	}{
		{"PyKMIP", testPyKMIP},
		{"libmongocrypt", testMongocrypt},
		{"DelegatedMongocrypt", testDelegatedMongocrypt},
		{"pg_tde", testPgTDE},
		{"PerconaMySQL", testPerconaMySQL},
		{"PerconaMongoDB", testPerconaMongoDB},
		{"ceph-csi", testCephCSI},
		{"vSphere", testVSphere},
		{"Synology", testSynology},
		{"Veeam", testVeeam},
		{"LostQuorum", testLostQuorum},
		{"StaleNode", testStaleNode},
		{"HungNode", testHungNode},
		{"StoppingNode", testStoppingNode},
		{"CephRGW", testCephRGW}, // last, because it kills a node
	} {
		t.Run(product.name, func(t *testing.T) { product.test(t, s) })
	}
}

func startSite(t *testing.T) *site {
	s := &site{Cluster: realcluster.StartWith(t, 3, realcluster.Options{
		APINames: []string{"kms.example.com"},
		KMIP:     true,
		Settings: []string{"KMSD_API_PROXY_PROTOCOL=" + balancerSource + "/32", "KMSD_DRAIN=5m"},
	})}
	s.address = s.startBalancer(t, "haproxy.cfg", patientChecks...).kmip
	return s
}

// A client is the result of kmsd kmip client create.
type client struct {
	name     string
	key      string // the ARN of its KMS key
	dir      string
	settings string
}

func (s *site) newClient(t *testing.T, name, product string) client {
	c := client{name: name, key: s.NewKey("alias/" + name), dir: filepath.Join(t.TempDir(), name)}
	c.settings = output(t, s.Command("kmsd", "kmip", "client", "create", name,
		"--key", "alias/"+name, "--product", product, "--server", s.address, "--out", c.dir))
	return c
}

func tlsConfig(t *testing.T, caFile, certFile, keyFile string) *tls.Config {
	certificate, err := tls.LoadX509KeyPair(certFile, keyFile)
	check(t, err)
	ca, err := os.ReadFile(caFile)
	check(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{certificate}}
}

func listens(address string) bool {
	conn, err := net.Dial("tcp", address)
	return err == nil && conn.Close() == nil
}

// output runs a command that must succeed, and returns its standard output.
func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return string(out)
}

func writeFile(t *testing.T, dir, name, text string) string {
	path := filepath.Join(dir, name)
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
