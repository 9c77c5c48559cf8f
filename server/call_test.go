package server

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testsign"
	"github.com/kmsd/kmsd/wire/apis"
)

// benchPlaintext is 32 bytes in base64.
const benchPlaintext = "aGVsbG8sIHdvcmxkLCBoZWxsbywgd29ybGQsIGhlbGw="

// BenchmarkCall measures a call from the parsed headers to the response, without the network, to
// show kmsd's own CPU time and allocations.
func BenchmarkCall(b *testing.B) {
	n := startBenchNode(b)
	n.measure("TrentService.Encrypt", `{"KeyId":"`+n.key+`","Plaintext":"`+benchPlaintext+`"}`)
	n.measure("TrentService.GenerateDataKey", `{"KeyId":"`+n.key+`","KeySpec":"AES_256"}`)
	n.measure("TrentService.DescribeKey", `{"KeyId":"`+n.key+`"}`)
}

// BenchmarkReadValue is like BenchmarkCall, and compares the reads of a secret and of a SecureString with
// Decrypt. go run ./test/bench/server -secrets does the same over the network.
func BenchmarkReadValue(b *testing.B) {
	n := startBenchNode(b)
	var sealed struct{ CiphertextBlob string }
	n.call("TrentService.Encrypt", `{"KeyId":"`+n.key+`","Plaintext":"`+benchPlaintext+`"}`, &sealed)
	n.measure("TrentService.Decrypt", `{"CiphertextBlob":"`+sealed.CiphertextBlob+`"}`)

	value := strings.Repeat("v", 32)
	n.call("AmazonSSM.PutParameter", `{"Name":"/app/db","Type":"SecureString","KeyId":"`+n.key+`","Value":"`+value+`"}`, new(any))
	n.measure("AmazonSSM.GetParameter", `{"Name":"/app/db","WithDecryption":true}`)

	n.call("secretsmanager.CreateSecret", `{"Name":"app/db","KmsKeyId":"`+n.key+`","SecretString":"`+value+`","ClientRequestToken":"`+
		strings.Repeat("1", 32)+`"}`, new(any))
	n.measure("secretsmanager.GetSecretValue", `{"SecretId":"app/db"}`)
}

// benchNode is a single node with one key.
type benchNode struct {
	*DevCluster
	b   *testing.B
	key string
}

func startBenchNode(b *testing.B) *benchNode {
	cmd := &DevConfig{Nodes: 1, Listen: "127.0.0.1:0", Data: filepath.Join(b.TempDir(), "data"), Account: "123456789012"}
	c, err := StartDev(b.Context(), cmd, slog.New(slog.DiscardHandler))
	if err == nil {
		err = c.WaitReady(b.Context())
	}
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := c.Stop(context.Background()); err != nil {
			b.Error(err)
		}
	})
	n := &benchNode{DevCluster: c, b: b}
	var made struct{ KeyMetadata struct{ KeyId string } }
	n.call("TrentService.CreateKey", "{}", &made)
	n.key = made.KeyMetadata.KeyId
	return n
}

// request returns a request that the root user has signed.
func (n *benchNode) request(target, body string) *http.Request {
	r := httptest.NewRequestWithContext(n.b.Context(), http.MethodPost, n.Endpoint(0)+"/", strings.NewReader(body))
	r.Header.Set("X-Amz-Target", target)
	r.Header.Set("Content-Type", "application/x-amz-json-1.1")
	service, _ := apis.Served.SplitTarget(target)
	root := aws.Credentials{AccessKeyID: n.Root.ID, SecretAccessKey: n.Root.Secret}
	r.ContentLength, r.RequestURI = 0, "/" // the length is not signed
	if err := testsign.Sign(r, body, root, service.Name, testkit.Region, time.Now()); err != nil {
		n.b.Fatal(err)
	}
	r.ContentLength = int64(len(body))
	return r
}

func (n *benchNode) call(target, body string, out any) {
	w := httptest.NewRecorder()
	n.Nodes[0].api.Handler().ServeHTTP(w, n.request(target, body))
	if err := json.Unmarshal(w.Body.Bytes(), out); err != nil || w.Code != http.StatusOK {
		n.b.Fatalf("%s: %d %s", target, w.Code, w.Body)
	}
}

// measure runs a sub-benchmark. It also reports the process's CPU time, which includes the audit log's
// background work and depends little on the machine's load.
func (n *benchNode) measure(target, body string) {
	_, operation := apis.Served.SplitTarget(target)
	n.b.Run(operation, func(b *testing.B) {
		handler, r, w := n.Nodes[0].api.Handler(), n.request(target, body), &discarded{header: http.Header{}}
		b.ReportAllocs()
		began := processCPU()
		for b.Loop() {
			r.Body = io.NopCloser(bytes.NewReader([]byte(body)))
			clear(w.header)
			handler.ServeHTTP(w, r)
			if w.status != http.StatusOK {
				b.Fatalf("%s was answered %d", operation, w.status)
			}
		}
		b.ReportMetric(float64(processCPU()-began)/float64(b.N), "cpu-ns/op")
	})
}

func processCPU() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // cannot fail with these arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// discarded is a response writer that keeps only the status.
type discarded struct {
	header http.Header
	status int
}

func (d *discarded) Header() http.Header         { return d.header }
func (d *discarded) Write(p []byte) (int, error) { return len(p), nil }
func (d *discarded) WriteHeader(status int)      { d.status = status }
