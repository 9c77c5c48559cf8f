package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/internal/test/testkit"
)

// BenchmarkCall measures a call from the parsed headers to the response, without the network, to
// show kmsd's own CPU time and allocations.
func BenchmarkCall(b *testing.B) {
	cmd := &DevConfig{Nodes: 1, Listen: "127.0.0.1:0", Data: filepath.Join(b.TempDir(), "data"), Account: "123456789012"}
	c, err := StartDev(b.Context(), cmd, slog.New(slog.DiscardHandler))
	if err == nil {
		err = c.WaitReady(b.Context())
	}
	if err != nil {
		b.Fatal(err)
	}
	defer func() {
		if err := c.Stop(b.Context()); err != nil {
			b.Error(err)
		}
	}()
	root := aws.Credentials{AccessKeyID: c.Root.ID, SecretAccessKey: c.Root.Secret}
	client := awskms.New(awskms.Options{BaseEndpoint: aws.String(c.Endpoint(0)), Region: testkit.Region, Credentials: aws.CredentialsProviderFunc(
		func(context.Context) (aws.Credentials, error) { return root, nil })})
	made, err := client.CreateKey(b.Context(), &awskms.CreateKeyInput{})
	if err != nil {
		b.Fatal(err)
	}
	handler := c.Nodes[0].api.Handler()
	for name, body := range map[string]string{
		"Encrypt":         `{"KeyId":"` + *made.KeyMetadata.KeyId + `","Plaintext":"` + "aGVsbG8sIHdvcmxkLCBoZWxsbywgd29ybGQhISE=" + `"}`,
		"GenerateDataKey": `{"KeyId":"` + *made.KeyMetadata.KeyId + `","KeySpec":"AES_256"}`,
		"DescribeKey":     `{"KeyId":"` + *made.KeyMetadata.KeyId + `"}`,
	} {
		b.Run(name, func(b *testing.B) {
			r, err := http.NewRequestWithContext(b.Context(), http.MethodPost, c.Endpoint(0)+"/", nil)
			if err != nil {
				b.Fatal(err)
			}
			r.Header.Set("X-Amz-Target", "TrentService."+name)
			r.Header.Set("Content-Type", "application/x-amz-json-1.1")
			sum := sha256.Sum256([]byte(body))
			if err := v4.NewSigner().SignHTTP(b.Context(), root, r, hex.EncodeToString(sum[:]), "kms", testkit.Region, time.Now()); err != nil {
				b.Fatal(err)
			}
			r.RemoteAddr, r.ContentLength = "127.0.0.1:1", int64(len(body))
			w := &discarded{header: http.Header{}}
			b.ReportAllocs()
			for b.Loop() {
				r.Body = io.NopCloser(bytes.NewReader([]byte(body)))
				clear(w.header)
				handler.ServeHTTP(w, r)
				if w.status != http.StatusOK {
					b.Fatalf("%s was answered %d", name, w.status)
				}
			}
		})
	}
}

// discarded is a response writer that keeps only the status.
type discarded struct {
	header http.Header
	status int
}

func (d *discarded) Header() http.Header         { return d.header }
func (d *discarded) Write(p []byte) (int, error) { return len(p), nil }
func (d *discarded) WriteHeader(status int)      { d.status = status }
