package clients_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// TestBalancerKeepsSlowNodes answers every health check too late for the ordinary servers, as an
// overloaded host does. Requests must then pass through the -stale servers.
func TestBalancerKeepsSlowNodes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ more, failed string }{
		"haproxy.cfg":  {manual.Read(t, "deploy/haproxy/kmip.cfg"), "kmip-health/"},
		"requests.cfg": {"", "kmsd/"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, api := t.TempDir(), testport.Addr(t)
			node := startSlowNode(t, dir)
			local := []string{
				"bind :443", "bind " + api, "bind :5696", "bind " + testport.Addr(t), "/etc/haproxy/", dir + "/",
				"user haproxy", "", "group haproxy", "", "parse-resolv-conf", "", " resolvers system", "", "maxconn 4000", "maxconn 100",
			}
			hosts := []string{"kms1", "kms2", "kms3"}
			for _, host := range hosts {
				local = append(local, host+".example.com:9400", node.Listener.Addr().String(), host+".example.com:5696", node.Listener.Addr().String())
			}
			path := filepath.Join(dir, name)
			config := strings.NewReplacer(local...).Replace(manual.Read(t, "deploy/haproxy/"+name) + c.more)
			if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
				t.Fatal(err)
			}
			haproxy := realcluster.StartDaemon(t, exec.Command("haproxy", "-db", "-f", path))
			realcluster.Until(t, "the -stale servers' checks", func() bool { return node.staleChecks.Load() >= 12 })
			for _, host := range hosts {
				realcluster.Until(t, host+" to fail", func() bool {
					return strings.Contains(haproxy.Output(), "kmsd/"+host+" is DOWN") && strings.Contains(haproxy.Output(), c.failed+host+" is DOWN")
				})
			}
			if strings.Contains(haproxy.Output(), "-stale is DOWN") {
				t.Error("HAProxy has dropped a -stale server")
			}
			client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: node.roots}, DisableKeepAlives: true}}
			response, err := client.Get("https://" + api + "/")
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			if body, _ := io.ReadAll(response.Body); string(body) != "ok" {
				t.Errorf("got %s: %s", response.Status, body)
			}
		})
	}
}

// A slowNode takes two seconds for a health check.
type slowNode struct {
	*httptest.Server
	roots       *x509.CertPool
	staleChecks atomic.Int32
}

// startSlowNode also writes the certificates that HAProxy needs to dir.
func startSlowNode(t *testing.T, dir string) *slowNode {
	chain, key := selfSigned(t)
	for name, text := range map[string]string{"kmsd-ca.pem": string(chain), "kms.pem": string(chain) + string(key)} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	certificate, err := tls.X509KeyPair(chain, key)
	if err != nil {
		t.Fatal(err)
	}
	n := &slowNode{roots: x509.NewCertPool()}
	n.roots.AddCert(certificate.Leaf)
	n.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" {
			time.Sleep(2 * time.Second)
		}
		if r.URL.Query().Has("stale") {
			n.staleChecks.Add(1)
		}
		_, _ = io.WriteString(w, "ok")
	}))
	n.Listener = skipProxyHeaders{n.Listener}
	n.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	n.Config.ErrorLog = log.New(io.Discard, "", 0)
	n.StartTLS()
	t.Cleanup(n.Close)
	return n
}

// skipProxyHeaders drops the PROXY header, of version 2, with which each connection begins.
type skipProxyHeaders struct{ net.Listener }

func (l skipProxyHeaders) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	var fixed [16]byte
	_, _ = io.ReadFull(conn, fixed[:]) // after an error, the handshake fails too
	_, _ = io.CopyN(io.Discard, conn, int64(binary.BigEndian.Uint16(fixed[14:])))
	return conn, nil
}
