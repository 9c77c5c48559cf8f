package awss3_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/kmsd/kmsd/internal/awss3"
	"github.com/kmsd/kmsd/test/kit/bucket"
)

// openBehind is like open, with a front end that sees each request first. front returns an HTTP
// status to reject the request, or 0.
func openBehind(t *testing.T, front func(*http.Request) int) (*bucket.Store, *awss3.Store) {
	t.Helper()
	served, _ := open(t)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status := front(r); status != 0 {
			w.WriteHeader(status)
			return
		}
		served.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	t.Setenv("AWS_ENDPOINT_URL_S3", server.URL)
	s, err := awss3.Open(t.Context(), "s3://"+bucket.Name+"/of/kmsd")
	if err != nil {
		t.Fatal(err)
	}
	return served, s
}

var signedHeaders = regexp.MustCompile(`SignedHeaders=([^,]*)`)

// signatureMatches recomputes the signature of a request as it arrived, and compares the two.
func signatureMatches(r *http.Request) bool {
	again := r.Clone(r.Context())
	again.Header = http.Header{}
	for name := range strings.SplitSeq(signedHeaders.FindStringSubmatch(r.Header.Get("Authorization"))[1], ";") {
		if name != "host" {
			again.Header.Set(name, r.Header.Get(name))
		}
	}
	at, _ := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date")) // a wrong date gives a wrong signature
	credentials := aws.Credentials{AccessKeyID: bucket.AccessKeyID, SecretAccessKey: os.Getenv("AWS_SECRET_ACCESS_KEY")}
	err := v4.NewSigner().SignHTTP(r.Context(), credentials, again, r.Header.Get("X-Amz-Content-Sha256"), "s3", "us-east-1", at,
		func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	return err == nil && again.Header.Get("Authorization") == r.Header.Get("Authorization")
}

// Google's front end appends to Accept-Encoding before the signature is verified. Neither x-id nor
// checksum trailers are accepted everywhere.
func TestGoogleCloudStorage(t *testing.T) {
	_, s := openBehind(t, func(r *http.Request) int {
		encoding := r.Header.Get("Accept-Encoding")
		r.Header.Set("Accept-Encoding", encoding+",gzip(gfe)")
		switch {
		case !signatureMatches(r):
			return http.StatusForbidden
		case encoding != "identity", r.URL.Query().Has("x-id"), r.Header.Get("X-Amz-Trailer") != "":
			return http.StatusBadRequest
		}
		return 0
	})
	if err := s.Check(t.Context()); err != nil {
		t.Error(err)
	}
	for _, size := range []int{100, 8<<20 + 1} {
		if err := store(t.Context(), s, "a (1)", content(size)); err != nil {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
	r, _, err := s.Get(t.Context(), "a (1)")
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	if err := s.Remove(t.Context(), "a (1)"); err != nil {
		t.Error(err)
	}
}

// With SSE-KMS and without kms:Decrypt, S3 accepts whole objects and refuses parts.
func TestCheckWithoutKMSDecrypt(t *testing.T) {
	served, s := open(t)
	served.Break("UploadPart", bucket.Refused)
	if err := s.Check(t.Context()); err == nil || !strings.Contains(err.Error(), "kms:Decrypt") {
		t.Errorf("Check: got %v", err)
	}
	if err := s.CheckPut(t.Context()); err != nil {
		t.Errorf("CheckPut: got %v", err)
	}
	if left := served.Unfinished(); len(left) > 0 || len(served.Keys()) > 0 {
		t.Errorf("left are %q and parts of %q", served.Keys(), left)
	}
}

// MinIO finds no uploads by a prefix of their keys.
func TestClearOnMinIO(t *testing.T) {
	served, s := openBehind(t, func(r *http.Request) int {
		if query := r.URL.Query(); query.Has("uploads") && query.Get("prefix") != "" {
			query.Set("prefix", "matches-nothing")
			r.URL.RawQuery = query.Encode()
		}
		return 0
	})
	for _, key := range []string{"a1", "of/another", "of/kmsd/a1", "of/kmsd/a2", "of/kmsd/b"} {
		served.Begin(key)
	}
	if err := s.Clear(t.Context(), "a", func(name string) bool { return name != "a2" }); err != nil {
		t.Fatal(err)
	}
	if left := served.Unfinished(); !slices.Equal(left, []string{"a1", "of/another", "of/kmsd/a2", "of/kmsd/b"}) {
		t.Errorf("left are %q", left)
	}
}

func TestClearWithACredentialForThePrefixOnly(t *testing.T) {
	_, s := openBehind(t, func(r *http.Request) int {
		if !strings.HasPrefix(r.URL.Query().Get("prefix"), "of/kmsd/") {
			return http.StatusForbidden
		}
		return 0
	})
	if err := s.Clear(t.Context(), "a", func(string) bool { return true }); err != nil {
		t.Error(err)
	}
}

func TestClearOnTwoNodesAtOnce(t *testing.T) {
	served, s := open(t)
	served.Begin("of/kmsd/a")
	otherNodeIsFaster := func(string) bool { return s.Clear(t.Context(), "a", func(string) bool { return true }) == nil }
	if err := s.Clear(t.Context(), "a", otherNodeIsFaster); err != nil || served.Asked("AbortMultipartUpload") != 2 {
		t.Errorf("got %v after %d aborts", err, served.Asked("AbortMultipartUpload"))
	}
}

func writeFile(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A profile gives a bucket its own endpoint, Region, CAs and credential.
func TestProfile(t *testing.T) {
	served, _ := open(t)
	for _, name := range []string{"AWS_ENDPOINT_URL_S3", "AWS_CA_BUNDLE", "AWS_REGION"} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "AKIAOFTHESEAL")
	t.Setenv("AWS_CONFIG_FILE", writeFile(t, fmt.Appendf(nil,
		"[profile store]\nregion = us-east-1\nendpoint_url = %s\nca_bundle = %s\naws_access_key_id = %s\naws_secret_access_key = secret\n",
		served.URL, served.CA, bucket.AccessKeyID)))
	put := func(profile string) error {
		s, err := awss3.Open(t.Context(), "s3://"+bucket.Name+"/kmsd?profile="+profile)
		if err != nil {
			return err
		}
		return s.Put(t.Context(), "a", []byte("content"), nil)
	}
	if err := put("store"); err != nil || !slices.Equal(served.Keys(), []string{"kmsd/a"}) {
		t.Errorf("got %v and the objects %q", err, served.Keys())
	}
	if err := put("missing"); err == nil || !strings.Contains(err.Error(), "missing") {
		t.Errorf("an unknown profile: got %v", err)
	}

	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, err := x509.CreateCertificate(rand.Reader, new(x509.Certificate), new(x509.Certificate), key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_CA_BUNDLE", writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	if err := put("store"); err == nil || !strings.Contains(err.Error(), "AWS_CA_BUNDLE is set") {
		t.Errorf("with the CA of another service: got %v", err)
	}
}

func TestTrimProfile(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{"s3://b/p?profile=a": "s3://b/p", "s3://b/": "s3://b/", "/srv/a?profile=b": "/srv/a?profile=b"} {
		if got := awss3.TrimProfile(url); got != want {
			t.Errorf("%s: got %s, want %s", url, got, want)
		}
	}
}
