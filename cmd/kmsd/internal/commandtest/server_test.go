package commandtest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

var serverStarted = regexp.MustCompile(`msg="node started" node=\S+ cluster=\S+ api=\[(\S+)\] cluster_port=(\S+)`)

// serve runs "kmsd server" in this process until the test ends or calls n.stop.
func (n *testNode) serve(args ...string) {
	n.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	n.out = &testtext.Buffer{}
	var log io.Writer = n.out
	if testing.Verbose() {
		log = io.MultiWriter(n.out, n.t.Output())
	}
	p := n.process(log, log)
	code, ended := 0, make(chan struct{})
	go func() {
		defer close(ended)
		code = run(ctx, append([]string{"server", "--config", n.config}, args...), p)
	}()
	n.stop = func() int {
		cancel()
		<-ended
		return code
	}
	n.t.Cleanup(func() { n.stop() })
	until(n.t, "the server to be ready", func() bool {
		select {
		case <-ended:
			n.t.Fatalf("the server exited with %d:\n%s", code, n.out.Bytes())
		default:
		}
		return strings.Contains(string(n.out.Bytes()), `msg="node ready"`)
	})
	n.api = serverStarted.FindStringSubmatch(string(n.out.Bytes()))[1]
}

// https returns a client that trusts the API CA, or another, by the name localhost.
func (n *testNode) https(caFile string) *http.Client {
	n.t.Helper()
	text, err := os.ReadFile(caFile)
	if err != nil {
		n.t.Fatal(err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		n.t.Fatalf("no certificate in %s", caFile)
	}
	tr := n.transport()
	tr.TLSClientConfig, tr.DisableKeepAlives = &tls.Config{RootCAs: pool, ServerName: "localhost"}, true
	return &http.Client{Transport: tr}
}

// readyz asks the node whether it is ready.
func (n *testNode) readyz(client *http.Client) (status int, body string, err error) {
	res, err := client.Get("https://" + n.api + "/readyz")
	if err != nil {
		return 0, "", err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	return res.StatusCode, string(text), err
}

// wantReady waits until the node says that it is ready, to a client that can reach it.
func (n *testNode) wantReady(client *http.Client) {
	n.t.Helper()
	until(n.t, "the node to be ready", func() bool {
		status, _, err := n.readyz(client)
		if err != nil {
			n.t.Fatal(err)
		}
		return status == http.StatusOK
	})
}

// kms returns an AWS client with the root credential, which retries.
func (n *testNode) kms() *awskms.Client { return n.kmsOf(persistentRetryer()) }

func (n *testNode) kmsOf(retryer aws.Retryer) *awskms.Client {
	endpoint := "https://" + n.api
	return awskms.New(awskms.Options{
		BaseEndpoint: &endpoint, Region: testRegion, Retryer: retryer, HTTPClient: n.https(n.created.CAFile),
		Credentials: credentials.NewStaticCredentialsProvider(n.created.AccessKeyID, n.created.SecretAccessKey, ""),
	})
}

// TestServerServes runs a node twice, and checks that its data survives the restart.
func TestServerServes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		made, err := n.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{})
		if err != nil {
			t.Fatal(err)
		}
		if code := n.stop(); code != cli.ExitOK {
			t.Errorf("the server exited with %d:\n%s", code, n.out.Bytes())
		}
		n.serve()
		if _, err := n.kms().DescribeKey(t.Context(), &awskms.DescribeKeyInput{KeyId: made.KeyMetadata.KeyId}); err != nil {
			t.Error(err)
		}
		if _, err := os.Stat(filepath.Join(n.data, "audit")); err != nil {
			t.Error(err)
		}
	})
}

// TestServerDrains checks that before the node stops, it reports that it is not ready and continues
// to serve.
func TestServerDrains(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		client := n.https(n.created.CAFile)
		const drain = 5 * time.Second
		n.serve("--drain", drain.String())
		n.wantReady(client)
		ended, begin := make(chan int, 1), time.Now()
		go func() { ended <- n.stop() }()
		until(t, "the node to report that it is shutting down", func() bool {
			status, body, err := n.readyz(client)
			return err == nil && status == http.StatusServiceUnavailable && strings.Contains(body, "shutting down")
		})
		if _, err := n.kmsOf(aws.NopRetryer{}).CreateKey(t.Context(), &awskms.CreateKeyInput{}); err != nil {
			t.Errorf("a call while the node drains: %v", err)
		}
		if code := <-ended; code != cli.ExitOK || time.Since(begin) < drain {
			t.Errorf("the server exited with %d after %v", code, time.Since(begin))
		}
	})
}

// TestServerReloadsItsCertificate replaces the operator's certificate and sends
// SIGHUP.
func TestServerReloadsItsCertificate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		caFile, certFile, keyFile := testkit.WriteServerCertificate(t, n.dir)
		n.init()
		n.serve("--tls-cert", certFile, "--tls-key", keyFile)
		n.wantReady(n.https(caFile))             // with the operator's certificate
		testkit.WriteServerCertificate(t, n.dir) // in place of the first
		second := n.https(caFile)
		server := <-n.hangups
		server <- syscall.SIGHUP
		sent := time.Now()
		until(t, "the new certificate", func() bool {
			res, err := second.Get("https://" + n.api + "/readyz")
			if err != nil {
				return false
			}
			return res.Body.Close() == nil && res.StatusCode == http.StatusOK
		})
		if delay := time.Since(sent); delay > 100*time.Millisecond {
			t.Errorf("the certificate was reloaded after %v of virtual time, so not because of the signal", delay)
		}
	})
}

// TestServerNotifiesSystemd listens for notifications as a service manager does (sd_notify(3)).
func TestServerNotifiesSystemd(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	n.init()
	path := filepath.Join(n.dir, "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	n.env["NOTIFY_SOCKET"] = path
	// The shutdown may take the configured drain time of 100 ms plus 30 seconds.
	const stopping = "STOPPING=1\nEXTEND_TIMEOUT_USEC=30100000"
	n.serve()
	go n.stop()
	var notifications []string
	for b := make([]byte, 4096); ; {
		if err := conn.SetReadDeadline(time.Now().Add(waitTimeout)); err != nil {
			t.Fatal(err)
		}
		size, err := conn.Read(b)
		if err != nil {
			t.Fatalf("got the notifications %q, then %v", notifications, err)
		}
		notifications = append(notifications, string(b[:size]))
		if notifications[len(notifications)-1] == stopping {
			break
		}
	}
	if got := strings.Join(notifications, "\n"); strings.Count(got, "READY=1\nSTATUS=serving") != 1 {
		t.Errorf("got the notifications %q", notifications)
	}
	for _, state := range notifications[:len(notifications)-2] {
		if !strings.HasPrefix(state, "EXTEND_TIMEOUT_USEC=30000000\nSTATUS=") {
			t.Errorf("got the notifications %q before it was ready", state)
		}
	}
}

// TestServerNeedsANode checks the exit codes of a server that has no node to run.
func TestServerNeedsANode(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	wantEnd := func(what string, code int, words ...string) {
		t.Helper()
		got := runCLI(t, "server", "--config", n.config)
		for _, word := range words {
			if got.code != code || got.out != "" || !strings.Contains(got.err, word) {
				t.Errorf("%s: got %+v, want exit code %d and %q", what, got, code, word)
			}
		}
	}
	wantEnd("no directory", cli.ExitNotConfigured, "kmsd init", "kmsd join")
	if err := os.Mkdir(n.data, 0o700); err != nil {
		t.Fatal(err)
	}
	wantEnd("an empty directory", cli.ExitNotConfigured, "kmsd init", "kmsd join")
	n.init()
	seal := filepath.Join(n.dir, "seal.key")
	if err := os.Rename(seal, seal+".away"); err != nil {
		t.Fatal(err)
	}
	wantEnd("no seal", cli.ExitFailed, "seal.key", "mount the medium")
	if err := os.WriteFile(seal, []byte(strings.Repeat("x", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	wantEnd("another seal", cli.ExitFailed, "configure the key that it was sealed with")
	if err := os.Rename(seal+".away", seal); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(n.data, "node.json")); err != nil {
		t.Fatal(err)
	}
	wantEnd("half a node", cli.ExitNotConfigured, "holds no node")
}

// TestServerNeedsItsPorts checks that the server exits if an address is in use, and releases the
// ones that it had already bound.
func TestServerNeedsItsPorts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		taken := n.listen()
		defer taken.Close()
		for _, flag := range []string{"--api-listen", "--metrics-listen", "--cluster-listen"} {
			got := n.run("server", "--config", n.config, flag, taken.Addr().String())
			if got.code != cli.ExitFailed || !strings.Contains(got.err, "address already in use") {
				t.Errorf("%s: got %+v", flag, got)
			}
		}
		n.serve()
		if got := n.run("server", "--config", n.config); got.code != cli.ExitFailed || !strings.Contains(got.err, "in use by another process") {
			t.Errorf("a second server: got %+v", got)
		}
	})
}
