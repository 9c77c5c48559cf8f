//go:build slow

package kubernetes_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testhost"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// A controlPlane is etcd and an API server on the loopback interface.
type controlPlane struct {
	t                  *testing.T
	dir, etcdURL, addr string
	env                []string // for kubectl and etcdctl
	apiServer          *realcluster.Daemon
}

const kubeconfig = `apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://%s", certificate-authority: certs/apiserver.crt}}]
users: [{name: admin, user: {token: admin-token}}]
contexts: [{name: test, context: {cluster: test, user: admin}}]
current-context: test
`

// newControlPlane starts etcd and prepares the API server's files.
func newControlPlane(t *testing.T) *controlPlane {
	t.Helper()
	p := &controlPlane{t: t, dir: testhost.SocketDir(t), etcdURL: "http://" + testport.Addr(t), addr: testport.Addr(t)}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	p.write("accounts.key", string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})))
	p.write("tokens.csv", "admin-token,admin,1,system:masters\n")
	p.env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + p.dir, "ETCDCTL_ENDPOINTS=" + p.etcdURL,
		"KUBECONFIG=" + p.write("kubeconfig", fmt.Sprintf(kubeconfig, p.addr)),
	}
	peer := "http://" + testport.Addr(t)
	p.startDaemon("etcd", "--data-dir=etcd", "--listen-client-urls="+p.etcdURL, "--advertise-client-urls="+p.etcdURL,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer)
	return p
}

func (p *controlPlane) write(name, content string) (path string) {
	p.t.Helper()
	path = filepath.Join(p.dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		p.t.Fatal(err)
	}
	return path
}

func (p *controlPlane) startDaemon(program string, args ...string) *realcluster.Daemon {
	p.t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = p.dir, []string{}
	return realcluster.StartDaemon(p.t, cmd)
}

// restartAPIServer kills the API server if it is running, and starts it with more flags.
func (p *controlPlane) restartAPIServer(flags ...string) {
	p.t.Helper()
	if p.apiServer != nil {
		p.apiServer.Kill()
	}
	host, port, _ := net.SplitHostPort(p.addr)
	p.apiServer = p.startDaemon("kube-apiserver", append(flags,
		"--etcd-servers="+p.etcdURL, "--bind-address="+host, "--advertise-address="+host, "--secure-port="+port, "--cert-dir=certs",
		"--token-auth-file=tokens.csv", "--service-account-issuer=https://kubernetes.example.com", "--service-account-key-file=accounts.key",
		"--service-account-signing-key-file=accounts.key", "--service-cluster-ip-range=10.0.0.0/24", "--endpoint-reconciler-type=none")...)
}

// try runs kubectl or etcdctl, and returns all its output.
func (p *controlPlane) try(program string, args ...string) (string, error) {
	cmd := exec.CommandContext(p.t.Context(), program, args...)
	cmd.Env = p.env
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (p *controlPlane) run(program string, args ...string) string {
	p.t.Helper()
	out, err := p.try(program, args...)
	if err != nil {
		p.t.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
	return out
}

func (p *controlPlane) ready() bool {
	_, err := p.try("kubectl", "get", "--raw", "/readyz")
	return err == nil
}

func (p *controlPlane) createSecret(name, password string) error {
	_, err := p.try("kubectl", "create", "secret", "generic", name, "--from-literal=password="+password)
	return err
}

func (p *controlPlane) readSecret(name string) (string, error) {
	return p.try("kubectl", "get", "secret", name, "-o", "go-template={{.data.password | base64decode}}")
}

// stored returns a secret as etcd has it.
func (p *controlPlane) stored(name string) string {
	p.t.Helper()
	return p.run("etcdctl", "get", "/registry/secrets/default/"+name, "--print-value-only")
}
