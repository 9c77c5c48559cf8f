package commandtest

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const firstDevNode = "http://127.0.0.1:9400"

func (m *machine) chooseRoot(id, secret string) {
	m.env["KMSD_ROOT_ACCESS_KEY_ID"], m.env["KMSD_ROOT_SECRET_ACCESS_KEY"] = id, secret
}

func (m *machine) devClient(endpoint, id, secret string) kmsclient.Static {
	return kmsclient.Static{
		Endpoint: endpoint, Region: testRegion, UserAgent: "test", Transport: m.transport(),
		Credentials: aws.Credentials{AccessKeyID: id, SecretAccessKey: secret},
	}
}

func TestDevWithDummyPair(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for id, secret := range map[string]string{
		"test":                 "test",
		"x":                    "a-long-secret-with-a-short-id",
		"AKIAABCDEFGHIJKLMNOP": "y",
		"dummy-access_key.id":  "dummy-secret-access-key",
		"ASIA":                 "<secret>",
		"example":              exampleSecret,
	} {
		synctest.Test(t, func(t *testing.T) {
			m, data := newSimulatedMachine(t), filepath.Join(memnet.TempDir(t), "data")
			m.chooseRoot(id, secret)
			d := m.runDev("--nodes", "1", "--data", data)
			if printed := m.env["AWS_SECRET_ACCESS_KEY"]; printed != strings.Replace(secret, "<secret>", "'<secret>'", 1) {
				t.Errorf("%s: a shell gets %s", id, printed)
			}
			for pair, want := range map[[2]string]string{
				{id, secret}: "", {id, "other"}: "InvalidSignatureException", {"other", secret}: "UnrecognizedClientException",
			} {
				err := m.devClient(d.endpoint, pair[0], pair[1]).Call(t.Context(), "kms:CreateKey", nil, nil)
				if kmsclient.Code(err) != want || (err == nil) != (want == "") {
					t.Errorf("%s: got %v, want %q", pair, err, want)
				}
			}
			m.useKey(id, secret)
			m.wantRefusal("admits no nodes", "token", "create", "--endpoint", d.endpoint)
			d.stop()

			m.chooseRoot("", "")
			m.wantRefusal("is only for kmsd dev", "server", "--data", filepath.Join(data, "node0"), "--seal", "file:"+filepath.Join(data, "seal.key"),
				"--seal-on-same-disk", "--cluster-listen", "127.0.0.1:9500", "--api-listen", "127.0.0.1:9400")
			d = m.runDev("--nodes", "1", "--data", data, "--expose", "--listen", "0.0.0.0:9400")
			if log := string(d.log.Bytes()); !strings.Contains(log, "has full access") {
				t.Errorf("%s: exposed, it prints %q", id, log)
			}
		})
	}
}

func TestStrayDummyPairMarksNoCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, data := newSimulatedMachine(t), filepath.Join(memnet.TempDir(t), "data")
		m.chooseRoot("AKIAABCDEFGHIJKLMNOP", "a-secret-of-the-users-own-choice")
		m.runDev("--nodes", "1", "--data", data).stop()
		for _, id := range []string{"test", "AKIAABCDEFGHIJKLMNOP"} {
			m.chooseRoot(id, "test")
			m.wantRefusal("do not match", "dev", "--nodes", "1", "--data", data)
		}
		if _, err := os.Stat(filepath.Join(data, "node0", "TEST-ONLY")); !os.IsNotExist(err) {
			t.Errorf("the cluster is marked: %v", err)
		}
	})
}

func TestEmulatorHealthOnlyInDev(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newSimulatedMachine(t)
		d := m.runDev("--nodes", "1")
		const want = `{"services": {"kms": "available", "iam": "available", "sts": "available", "cloudtrail": "available", ` +
			`"secretsmanager": "available", "ssm": "available"}}`
		status, body := browse(t, &http.Client{Transport: m.transport()}, "GET", d.endpoint+"/_localstack/health", "")
		if status != http.StatusOK || string(body) != want {
			t.Errorf("kmsd dev: got %d, %s", status, body)
		}

		n := newServedNode(t)
		transport := n.transport()
		transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
		status, body = browse(t, &http.Client{Transport: transport}, "GET", n.env["AWS_ENDPOINT_URL"]+"/_localstack/health", "")
		if status != http.StatusNotFound {
			t.Errorf("kmsd server: got %d, %s", status, body)
		}
	})
}

// The seed file's own calls are slow, so that the nodes serve for a while without its entries.
func TestCallsWaitForSeed(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	const text = `users: [{name: app, access-key-id: a, secret-access-key: b, managed-policies: [AdministratorAccess]}]
secrets: [{name: db, value: seeded}]
`
	for _, tt := range []struct {
		name, more string
		delay      time.Duration
		succeeds   bool
	}{
		{"applied", "", 10 * time.Second, true},
		{"failed", "keys: [{alias: b, policy: '{'}]", 10 * time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newSimulatedMachine(t)
			m.runDevWithDelay(tt.delay, "--test-credentials", "--seed", seedFile(t, text+tt.more))
			time.Sleep(5 * time.Second)

			start := time.Now()
			for path, want := range map[string]int{"/livez": 200, "/readyz": 503, "/_localstack/health": 503} {
				if status, body := browse(t, &http.Client{Transport: m.transport()}, "GET", firstDevNode+path, ""); status != want {
					t.Errorf("%s: got %d, %s", path, status, body)
				}
			}
			m.useKey("kmsdtestaccesskey", "kmsdtestsecretkey")
			if got := m.run("status", "--endpoint", firstDevNode); got.code == cli.ExitOK || time.Since(start) > time.Second {
				t.Errorf("the probes took %v: %+v", time.Since(start), got)
			}

			var calls sync.WaitGroup
			for _, endpoint := range []string{firstDevNode, "http://127.0.0.1:9402"} {
				calls.Go(func() {
					var out struct{ SecretString string }
					err := m.devClient(endpoint, "a", "b").Call(t.Context(), "secretsmanager:GetSecretValue", kmsclient.Input{"SecretId": "db"}, &out)
					if tt.succeeds && out.SecretString != "seeded" || !tt.succeeds && kmsclient.CauseOf(err) != kmsclient.Unavailable {
						t.Errorf("%s: got %q, %v", tt.name, out.SecretString, err)
					}
				})
			}
			if tt.succeeds {
				m.useKey("a", "b")
				if got := m.run("members", "--endpoint", firstDevNode); got.code != cli.ExitOK {
					t.Errorf("the admin API: %+v", got)
				}
			}
			calls.Wait()
		})
	}
}

func TestCallsDoNotWaitForDemo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newSimulatedMachine(t)
		m.runDevWithDelay(time.Hour, "--nodes", "1", "--test-credentials", "--demo", "--seed", seedFile(t, "keys: []"))
		time.Sleep(3 * time.Second)
		if err := m.devClient(firstDevNode, "kmsdtestaccesskey", "kmsdtestsecretkey").Call(t.Context(), "kms:ListKeys", nil, nil); err != nil {
			t.Error(err)
		}
	})
}

// delayedAPI is a network on which connections to the first node's API wait until a channel is closed.
type delayedAPI struct {
	peernet.Network
	until <-chan struct{}
}

func (n delayedAPI) Dial(ctx context.Context, address string) (net.Conn, error) {
	if "http://"+address == firstDevNode {
		<-n.until
	}
	return n.Network.Dial(ctx, address)
}

// runDevWithDelay starts "kmsd dev", which cannot connect to its own cluster until the delay has passed.
func (m *machine) runDevWithDelay(delay time.Duration, args ...string) {
	ctx, cancel := context.WithCancel(m.t.Context())
	delayed, endDelay := context.WithTimeout(ctx, delay)
	p := m.process(io.Discard, io.Discard)
	p.Network = delayedAPI{p.Network, delayed.Done()}
	var running sync.WaitGroup
	running.Go(func() { run(ctx, append([]string{"dev", "--region", testRegion}, args...), p) })
	m.t.Cleanup(func() {
		cancel()
		endDelay()
		running.Wait()
	})
}
