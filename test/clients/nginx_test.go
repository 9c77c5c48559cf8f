package clients_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/smithy-go"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// The addresses from which nginx and two clients connect.
const nginxSource, insider, outsider = "127.0.0.2", "127.0.0.3", "127.0.0.4"

// TestNginx checks that policies see the clients' addresses through the shipped configuration, and that
// it skips a dead node.
func TestNginx(t *testing.T) {
	t.Parallel()
	c := realcluster.StartWith(t, 3, realcluster.Options{Binary: binaryPath, Settings: []string{"KMSD_API_PROXY_PROTOCOL=" + nginxSource + "/32"}})
	address := startNginx(t, c.Endpoints())
	key, err := c.KMS().CreateKey(t.Context(), &kms.CreateKeyInput{Policy: new(`{"Version": "2012-10-17", "Statement": [
		{"Effect": "Allow", "Principal": {"AWS": "` + realcluster.Account + `"}, "Action": "kms:*", "Resource": "*"},
		{"Effect": "Deny", "Principal": "*", "Action": "kms:Encrypt", "Resource": "*", "Condition": {"NotIpAddress": {"aws:SourceIp": "` + insider + `/32"}}}]}`)})
	if err != nil {
		t.Fatal(err)
	}
	encrypt := func(source string) error {
		_, err := clientFrom(c, source, address).Encrypt(t.Context(), &kms.EncryptInput{KeyId: key.KeyMetadata.Arn, Plaintext: []byte("x")})
		return err
	}
	callEachNode := func(when string) {
		for range c.Nodes {
			if err := encrypt(insider); err != nil {
				t.Fatalf("%s: %v", when, err)
			}
		}
		err := encrypt(outsider)
		if denial, ok := errors.AsType[smithy.APIError](err); !ok || denial.ErrorCode() != "AccessDeniedException" {
			t.Fatalf("%s, a call from outside: %v", when, err)
		}
	}
	callEachNode("with all nodes")
	c.Kill(c.Nodes[1])
	c.NewKey("alias/elected") // waits for a leader
	callEachNode("with a dead node")
}

// By default, nginx avoids a server for ten seconds after it has refused a connection, even if no other is left.
func TestNginxReturnsToRestartedNodes(t *testing.T) {
	t.Parallel()
	nodes := []string{testport.Addr(t), testport.Addr(t), testport.Addr(t)}
	address := startNginx(t, nodes)
	reachesNode := func() bool {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_, err = conn.Read(make([]byte, 1))
		return err == nil
	}
	if reachesNode() {
		t.Fatal("a node answered before it started")
	}
	for _, node := range nodes {
		serveTCP(t, node, func(c net.Conn) { _, _ = io.Copy(c, c) }) // echoes the PROXY header
	}
	<-time.After(3 * time.Second) // nginx counts whole seconds
	if !reachesNode() {
		t.Error("nginx still avoids the nodes")
	}
}

// clientFrom returns a client without retries that connects from a source address.
func clientFrom(c *realcluster.Cluster, source, address string) *kms.Client {
	config := c.AWSConfig(c.Nodes[0])
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}
	transport := config.HTTPClient.(*http.Client).Transport.(*http.Transport)
	transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dialer.DialContext(ctx, network, address)
	}
	return kms.NewFromConfig(config, func(o *kms.Options) { o.Retryer = aws.NopRetryer{} })
}

// startNginx runs the shipped configuration on loopback, and returns its address.
func startNginx(t *testing.T, nodes []string) string {
	address, dir := testport.Addr(t), t.TempDir()
	local := []string{"listen 443;", "listen " + address + "; proxy_bind " + nginxSource + ";"}
	for i, host := range []string{"kms1", "kms2", "kms3"} {
		local = append(local, host+".example.com:9400", strings.TrimPrefix(nodes[i], "https://"))
	}
	config := "load_module " + streamModule(t) + "; daemon off; master_process off; pid nginx.pid; error_log stderr; events {}\n" +
		strings.NewReplacer(local...).Replace(manual.Read(t, "deploy/nginx/kmsd.conf"))
	path := filepath.Join(dir, "nginx.conf")
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	realcluster.StartDaemon(t, exec.Command("nginx", "-e", "stderr", "-p", dir, "-c", path))
	realcluster.Until(t, "nginx", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return address
}

// streamModule finds nginx's module on the PATH, where CI unpacks it, or where Debian installs it.
func streamModule(t *testing.T) string {
	for _, dir := range append(filepath.SplitList(os.Getenv("PATH")), "/usr/lib/nginx/modules") {
		path := filepath.Join(dir, "ngx_stream_module.so")
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	t.Fatal("nginx's stream module must be installed (apt-get install nginx libnginx-mod-stream)")
	return ""
}
