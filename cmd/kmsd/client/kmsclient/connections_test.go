package kmsclient_test

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/wire/admin"
)

// A balancer is a server that offers HTTP/2. Its first connections lead to a node that hangs.
type balancer struct {
	connections, requests atomic.Int64
	hangUpTo              atomic.Int64 // the number of the last such connection
}

type connectionNumber struct{}

func (b *balancer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.requests.Add(1)
	_, _ = io.Copy(io.Discard, r.Body) // so that the server notices a disconnect
	if r.Context().Value(connectionNumber{}).(int64) <= b.hangUpTo.Load() {
		<-r.Context().Done()
		return
	}
	time.Sleep(50 * time.Millisecond)
	w.Header().Set("Content-Type", "application/x-amz-json-1.1")
	_, _ = io.WriteString(w, "{}")
}

// behindBalancer returns a client whose connections all go to a simulated balancer, whatever the URL.
func behindBalancer(t *testing.T, url string) (*balancer, *kmsclient.Client) {
	b, machine := new(balancer), memnet.New(1).Machine(0)
	l, err := machine.Listen(memnet.Addr(0, 443))
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: l, EnableHTTP2: true, Config: &http.Server{
		Handler: b, ErrorLog: log.New(io.Discard, "", 0),
		ConnContext: func(ctx context.Context, _ net.Conn) context.Context {
			return context.WithValue(ctx, connectionNumber{}, b.connections.Add(1))
		},
	}}
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()
	t.Cleanup(func() {
		server.Close()
		time.Sleep(time.Second) // until the client has noticed
	})
	cfg := aws.Config{
		Region: "us-east-1", Credentials: credentials.NewStaticCredentialsProvider("id", "secret", ""),
		HTTPClient: awshttp.NewBuildableClient().WithTransportOptions(func(tr *http.Transport) {
			tr.Proxy = nil
			tr.TLSClientConfig.InsecureSkipVerify = true // the certificate is httptest's
			tr.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) { return machine.Dial(ctx, l.Addr().String()) }
		}),
	}
	client, err := kmsclient.New(t.Context(), kmsclient.Options{
		Endpoints: []string{url}, Getenv: func(string) string { return "" },
		LoadConfig: func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) { return cfg, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	return b, client
}

func decrypt(ctx context.Context, c *kmsclient.Client) error {
	_, err := c.Decrypt(ctx, "", []byte("x"), nil)
	return err
}

func calling(action string) func(context.Context, *kmsclient.Client) error {
	return func(ctx context.Context, c *kmsclient.Client) error { return c.Call(ctx, action, nil, nil) }
}

// The whole pool leads to the node that hangs, and so do the next two connections.
func TestReadLeavesANodeThatHangs(t *testing.T) {
	t.Parallel()
	for _, read := range []func(context.Context, *kmsclient.Client) error{decrypt, calling("secretsmanager:GetSecretValue")} {
		synctest.Test(t, func(t *testing.T) {
			b, client := behindBalancer(t, "https://kms.example.com")
			var pool sync.WaitGroup
			for range 8 {
				pool.Go(func() { _ = read(t.Context(), client) }) // the count below checks them
			}
			pool.Wait()
			b.hangUpTo.Store(b.connections.Load() + 2)

			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second) // as long as the Kubernetes API server waits
			defer cancel()
			for _, want := range []int64{8 + 4, 8 + 4 + 1} {
				if err := read(ctx, client); err != nil || b.requests.Load() != want {
					t.Errorf("got %v after %d requests, want %d", err, b.requests.Load(), want)
				}
			}
		})
	}
}

func TestWhatIsNeverHedged(t *testing.T) {
	t.Parallel()
	query := func(ctx context.Context, c *kmsclient.Client) error {
		_, err := c.Do(ctx, admin.SearchEvents, nil)
		return err
	}
	for name, tt := range map[string]struct {
		url  string
		call func(context.Context, *kmsclient.Client) error
	}{
		"a write":              {"https://kms.example.com", calling("kms:DisableKey")},
		"a deduplicated write": {"https://kms.example.com", calling("kms:CreateKey")},
		"a costly read":        {"https://kms.example.com", calling("cloudtrail:LookupEvents")},
		"a search":             {"https://kms.example.com", query},
		"AWS's endpoint":       {"https://kms.us-east-1.amazonaws.com", decrypt},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, client := behindBalancer(t, tt.url)
			b.hangUpTo.Store(100)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			if err := tt.call(ctx, client); err == nil || b.requests.Load() != 1 {
				t.Errorf("%s: got %v after %d requests, want one", name, err, b.requests.Load())
			}
		})
	}
}
