package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/internal/test/testsign"
)

// A client calls one node as the benchmark's user.
type client struct {
	http *http.Client
	url  string
}

func newClient(n *node) (*client, error) {
	ca, err := os.ReadFile(n.authority())
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(ca) {
		return nil, errors.New("the API's authority has no certificate")
	}
	return &client{
		http: &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}, MaxIdleConnsPerHost: 64}},
		url:  "https://" + n.api + "/",
	}, nil
}

// A call is a signed request, which stays valid for a few minutes.
type call struct {
	header http.Header
	body   []byte
}

func (c *client) sign(operation, body string) (call, error) {
	req, err := http.NewRequest(http.MethodPost, c.url, nil)
	if err != nil {
		return call{}, err
	}
	req.Header.Set("Content-Type", "application/x-amz-json-1.1")
	req.Header.Set("X-Amz-Target", "TrentService."+operation)
	err = testsign.Sign(req, body, aws.Credentials{AccessKeyID: accessKeyID, SecretAccessKey: secretAccessKey}, "kms", region, time.Now())
	return call{req.Header, []byte(body)}, err
}

// do sends a call and returns the response body.
func (c *client) do(call call) ([]byte, error) {
	req, err := http.NewRequest(http.MethodPost, c.url, bytes.NewReader(call.body))
	if err != nil {
		return nil, err
	}
	req.Header = call.header
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close() //nolint:errcheck // it is read
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, text)
	}
	return text, err
}

// encryptOnce makes one Encrypt call.
func (c *client) encryptOnce() error {
	call, err := c.sign("Encrypt", encryption(0))
	if err == nil {
		_, err = c.do(call)
	}
	return err
}

// encryption returns an Encrypt request for the i-th key of the first account.
func encryption(i int) string {
	return fmt.Sprintf(`{"KeyId":%q,"Plaintext":"MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="}`, keyID(i*accounts))
}

// encryptions returns Encrypt requests for the given number of keys, all in the first account.
func (c *client) encryptions(keys int) (calls []call, err error) {
	for i := range keys {
		call, err := c.sign("Encrypt", encryption(i))
		if err != nil {
			return nil, err
		}
		calls = append(calls, call)
	}
	return calls, nil
}

// A load holds the results of clients that ran in a closed loop.
type load struct {
	took   []time.Duration // sorted
	failed int
	err    error // the last one
	lasted time.Duration
}

func (l *load) rate() float64 { return float64(len(l.took)) / l.lasted.Seconds() }

// quantile returns the q-quantile of the latencies.
func (l *load) quantile(q float64) time.Duration {
	if len(l.took) == 0 {
		return 0
	}
	return l.took[min(len(l.took)-1, int(q*float64(len(l.took))))]
}

// run sends the calls round-robin over the given number of connections until ctx is done.
func (c *client) run(ctx context.Context, connections int, calls []call) *load {
	return c.runSome(ctx, connections, calls, math.MaxInt64)
}

// runSome is like run, but limits the number of calls.
func (c *client) runSome(ctx context.Context, connections int, calls []call, most int64) *load {
	var sent atomic.Int64
	var mu sync.Mutex
	var wg sync.WaitGroup
	out, began := new(load), time.Now()
	for i := range connections {
		wg.Go(func() {
			var took []time.Duration
			var failed int
			var last error
			for n := i; ctx.Err() == nil && sent.Add(1) <= most; n++ {
				began := time.Now()
				if _, err := c.do(calls[n%len(calls)]); err != nil {
					failed, last = failed+1, err
					continue
				}
				took = append(took, time.Since(began))
			}
			mu.Lock()
			defer mu.Unlock()
			out.took, out.failed = append(out.took, took...), out.failed+failed
			if last != nil {
				out.err = last
			}
		})
	}
	wg.Wait()
	out.lasted = time.Since(began)
	slices.Sort(out.took)
	return out
}

// runFor is like run, but stops after d.
func (c *client) runFor(d time.Duration, connections int, calls []call) *load {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	return c.run(ctx, connections, calls)
}

// encryptUntil encrypts over one connection until ctx is done. It works for any duration, although
// a signature is only valid for five minutes.
func (c *client) encryptUntil(ctx context.Context) (failed int, last error) {
	for ctx.Err() == nil {
		calls, err := c.encryptions(compared / accounts)
		if err != nil {
			return failed, err
		}
		some, cancel := context.WithTimeout(ctx, time.Minute)
		l := c.run(some, 1, calls)
		cancel()
		if failed += l.failed; l.failed > 0 {
			last = l.err
		}
	}
	return failed, last
}
