//go:build netns && failover

package integration_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"io"
	"math/big"
	mathrand "math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/test/kit/testport"
)

// writeCertificates writes the files that HAProxy and the clients need.
func (c *illCluster) writeCertificates() {
	t := c.t
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, "making a key", key, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{"localhost"}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	template.Subject.CommonName = "localhost"
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(t, "making a certificate", der, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, "encoding a key", keyDER, err)
	ca, err := os.ReadFile(c.root.APICAFile)
	must(t, "reading the API CA", ca, err)

	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	c.trusted.AppendCertsFromPEM(cert)
	c.proxyDir = t.TempDir()
	c.caBundle = c.writeProxyFile("bundle.pem", slices.Concat(ca, cert))
	c.writeProxyFile("kmsd-ca.pem", ca)
	c.writeProxyFile("kms.pem", slices.Concat(cert, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})))
}

func (c *illCluster) writeProxyFile(name string, content []byte) (path string) {
	path = filepath.Join(c.proxyDir, name)
	must(c.t, "writing "+name, 0, os.WriteFile(path, content, 0o600))
	return path
}

func (c *illCluster) readShipped(path string) string {
	text, err := os.ReadFile(filepath.Join("..", "..", "deploy", path))
	must(c.t, "reading "+path, text, err)
	return string(text)
}

func localURL(addr string) string {
	return "https://" + strings.Replace(addr, "127.0.0.1", "localhost", 1)
}

// startHAProxy runs a shipped file with this cluster's addresses, and returns its URL.
func (c *illCluster) startHAProxy(name string) string {
	addr := testport.Addr(c.t)
	text := strings.NewReplacer(
		"kms1.example.com", clientIP(0), "kms2.example.com", clientIP(1), "kms3.example.com", clientIP(2), "kms.example.com", "localhost",
		"/etc/haproxy", c.proxyDir, "bind :443", "bind "+addr, "    user haproxy\n", "", "    group haproxy\n", "",
	).Replace(c.readShipped("haproxy/" + name))
	cmd := exec.CommandContext(c.t.Context(), "haproxy", "-db", "-f", c.writeProxyFile(name, []byte(text)))
	var log strings.Builder
	cmd.Stdout = &log
	must(c.t, "starting HAProxy", 0, cmd.Start())
	c.t.Cleanup(func() {
		_ = cmd.Wait() // it is killed
		if c.t.Failed() {
			c.t.Logf("the log of %s:\n%s", name, &log)
		}
	})
	until(c.t, "HAProxy", func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	})
	return localURL(addr)
}

const steering = "steering only"

// A steerer stands in for a Kubernetes Service. It sends new connections to the nodes that pass the Helm
// chart's readiness probe, and never closes one.
type steerer struct {
	url      string
	random   atomic.Bool // until it is set, the nodes take turns
	failures [3]atomic.Int64
	limit    int64 // of consecutive failures
}

func (c *illCluster) startSteering() *steerer {
	_, chart, _ := strings.Cut(c.readShipped("helm/kmsd/templates/statefulset.yaml"), "readinessProbe:")
	setting := func(name string) int64 {
		n, err := strconv.ParseInt(regexp.MustCompile(name + `: (\d+)`).FindStringSubmatch(chart)[1], 10, 64)
		must(c.t, "reading the chart's "+name, n, err)
		return n
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(c.t, "listening", l, err)
	context.AfterFunc(c.t.Context(), func() { _ = l.Close() })
	s := &steerer{url: localURL(l.Addr().String()), limit: setting("failureThreshold")}
	for i, m := range c.members {
		p := m.newProbe()
		p.client.Timeout = time.Duration(setting("timeoutSeconds")) * time.Second
		go s.probe(c.t.Context(), i, p, time.Duration(setting("periodSeconds"))*time.Second)
	}
	go s.serve(c.t.Context(), l)
	return s
}

func (s *steerer) probe(ctx context.Context, node int, p probe, period time.Duration) {
	defer p.close()
	time.Sleep(mathrand.N(period))
	for tick := time.Tick(period); ctx.Err() == nil; <-tick {
		if p.isReady() {
			s.failures[node].Store(0)
		} else {
			s.failures[node].Add(1)
		}
	}
}

func (s *steerer) serve(ctx context.Context, l net.Listener) {
	for turn := 0; ; turn++ {
		client, err := l.Accept()
		if err != nil {
			return
		}
		ready := slices.DeleteFunc([]int{0, 1, 2}, func(i int) bool { return s.failures[i].Load() >= s.limit })
		if len(ready) == 0 {
			_ = client.Close()
			continue
		}
		if s.random.Load() {
			turn = mathrand.IntN(len(ready))
		}
		go forward(ctx, client, clientIP(ready[turn%len(ready)])+":9400")
	}
}

func forward(ctx context.Context, client net.Conn, addr string) {
	defer client.Close()
	node, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return
	}
	defer context.AfterFunc(ctx, func() { _ = node.Close() })()
	go func() {
		_, _ = io.Copy(node, client)
		_ = node.Close()
	}()
	_, _ = io.Copy(client, node)
}
