package commandtest

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/smithy-go"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/server"
	s3 "github.com/kmsd/kmsd/test/kit/bucket"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

const oneHSM = `cluster-payments234:
  token: pkcs11:token=a?module-path=/nonexistent/m.so
  account: '012345678901'
  password: 'planted-word'
`

// waitTimeout is the timeout for every wait in a test. A passing test never reaches it.
const waitTimeout = 60 * time.Second

// testRegion is the Region of the tests' clients.
const testRegion = "eu-test-1"

// testCluster is a cluster that runs in the test.
type testCluster struct {
	*server.DevCluster
	*machine
	cmd *server.DevConfig
	out *testtext.Buffer // the log
}

// startCluster starts three nodes in a synctest bubble, as "kmsd dev --data DIR" does, and waits until
// they are ready. They are stopped at the end of the test at the latest. Commands use the root
// credential.
func startCluster(t *testing.T) *testCluster {
	t.Helper()
	c := &testCluster{machine: newSimulatedMachine(t), out: &testtext.Buffer{}}
	c.cmd = &server.DevConfig{
		Nodes: 3, Listen: "127.0.0.1:0", Data: filepath.Join(memnet.TempDir(t), "data"), Account: "123456789012",
		Host: c.host, Clock: c.clock,
	}
	var log io.Writer = c.out
	if testing.Verbose() {
		log = io.MultiWriter(c.out, t.Output())
	}
	var err error
	if c.DevCluster, err = server.StartDev(t.Context(), c.cmd, slog.New(slog.NewTextHandler(log, nil))); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.stop)
	c.useKey(c.Root.ID, c.Root.Secret)
	return c
}

// stop stops all members. It may be called again.
func (c *testCluster) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	members := c.Nodes
	c.Nodes = nil
	for _, m := range members {
		if err := m.Stop(ctx); err != nil && !errors.Is(err, store.ErrClosed) {
			c.t.Errorf("stopping a member: %v", err)
		}
	}
}

// persistentRetryer returns the SDK's standard retryer with more attempts, because on a busy machine a node
// can refuse calls for several seconds.
func persistentRetryer() aws.Retryer {
	return retry.NewStandard(func(o *retry.StandardOptions) {
		o.MaxAttempts, o.MaxBackoff, o.RateLimiter = 60, time.Second, ratelimit.None
		o.Retryables = []retry.IsErrorRetryable{
			retry.NoRetryCanceledError{}, retry.RetryableConnectionError{}, retry.RetryableHTTPStatusCode{Codes: retry.DefaultRetryableHTTPStatusCodes},
		}
	})
}

// client returns a client of a member that never retries.
func (c *testCluster) client(m *server.Server) *awskms.Client { return c.clientOf(m, aws.NopRetryer{}) }

// retryingClient returns a client of a member that retries.
func (c *testCluster) retryingClient(m *server.Server) *awskms.Client {
	return c.clientOf(m, persistentRetryer())
}

func (c *testCluster) clientOf(m *server.Server, retryer aws.Retryer) *awskms.Client {
	endpoint := "http://" + m.Config().APIListeners[0].Addr().String()
	return awskms.New(awskms.Options{
		BaseEndpoint: &endpoint, Region: testRegion, Retryer: retryer,
		Credentials: credentials.NewStaticCredentialsProvider(c.Root.ID, c.Root.Secret, ""),
		HTTPClient:  &http.Client{Transport: c.transport()},
	})
}

// leader waits for a leader and returns its index.
func (c *testCluster) leader() int {
	c.t.Helper()
	found := -1
	until(c.t, "a leader", func() bool {
		for i, m := range c.Nodes {
			if s := m.Cluster().Status(); s.Leads && s.NotReady == nil {
				found = i
			}
		}
		return found >= 0
	})
	return found
}

// until polls ok, whose result depends on other goroutines, until it is true.
func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.Now().Add(waitTimeout)
	for interval := 2 * time.Millisecond; !ok(); interval = min(interval*3/2, time.Second/2) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
		time.Sleep(interval)
	}
}

// An outcome is what a client knows about a call.
type outcome int

const (
	acknowledged outcome = iota
	refused              // nothing was done, and the client may try again
	unknown
	denied // a definitive error
)

func outcomeOf(err error) outcome {
	var api smithy.APIError
	switch {
	case err == nil:
		return acknowledged
	case errors.Is(err, syscall.ECONNREFUSED):
		return refused
	case !errors.As(err, &api):
		return unknown // the connection was closed or timed out
	case api.ErrorCode() == "ServiceUnavailableException":
		return refused
	case api.ErrorCode() == "KMSInternalException":
		return unknown
	}
	return denied
}

// serveStore starts an S3 store and returns the environment variables that point to it.
func serveStore(t *testing.T) map[string]string {
	t.Helper()
	env := map[string]string{}
	for _, v := range s3.Serve(t).Env() {
		name, value, _ := strings.Cut(v, "=")
		env[name] = value
	}
	return env
}

// pagesMu serializes the tests that may rewrite sections of the same page.
var pagesMu sync.Mutex

// wantSection is wantGenerated for a page with several generated sections.
func wantSection(t *testing.T, page, source, want string) {
	t.Helper()
	pagesMu.Lock()
	defer pagesMu.Unlock()
	wantGenerated(t, page, source, want)
}

const onOwnDisks = "exist only on the nodes' own disks"

// encrypt calls Encrypt through a member, retrying while the member is unavailable, and returns the
// ID of the request that succeeded.
func (c *testCluster) encrypt(m *server.Server, key string) string {
	c.t.Helper()
	var request string
	until(c.t, "an Encrypt", func() bool {
		out, err := c.client(m).Encrypt(c.t.Context(), &awskms.EncryptInput{KeyId: &key, Plaintext: []byte("x")})
		if err == nil {
			request, _ = awsmiddleware.GetRequestIDMetadata(out.ResultMetadata)
		}
		return err == nil
	})
	return request
}

func (c *testCluster) newKey(m *server.Server) string { return c.newKeyOf(m, "", "") }

// newKeyOf creates a key with the given spec and usage, or with the defaults if they are empty.
func (c *testCluster) newKeyOf(m *server.Server, spec types.KeySpec, usage types.KeyUsageType) string {
	c.t.Helper()
	var key string
	until(c.t, "a CreateKey", func() bool {
		out, err := c.client(m).CreateKey(c.t.Context(), &awskms.CreateKeyInput{KeySpec: spec, KeyUsage: usage})
		if err == nil {
			key = *out.KeyMetadata.KeyId
		}
		return err == nil
	})
	return key
}

// except returns all members except member i.
func (c *testCluster) except(i int) []*server.Server {
	var out []*server.Server
	for j, m := range c.Nodes {
		if j != i {
			out = append(out, m)
		}
	}
	return out
}
