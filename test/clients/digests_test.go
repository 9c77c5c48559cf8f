package clients_test

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/delivery"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/awss3"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// testDigests stores the records of five hours in a real store, and lets the AWS CLI and kmsd
// validate them.
func testDigests(t *testing.T, objects *awss3.Store, env []string, endpoint string) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	spki, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	_, fingerprint, err := delivery.PublicKey(spki)
	if err != nil {
		t.Fatal(err)
	}
	dir, now := t.TempDir(), time.Date(2026, 12, 1, 22, 10, 0, 0, time.UTC)
	l, err := store.Open(store.Config{Dir: filepath.Join(dir, "audit")})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	const account, region = "111122223333", "eu-central-1"
	for range 6 {
		r := &audit.Record{
			EventID: now.String(), EventName: "Decrypt", EventSource: audit.SourceKMS, Region: region, Time: now.UnixMilli(),
			Principal: awstypes.Principal{Type: awstypes.PrincipalRoot, Account: account, ARN: awstypes.RootARN(account)},
		}
		if err := l.Append(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		s, err := delivery.Start(delivery.Config{
			Name: "bucket", Log: l, Dir: filepath.Join(dir, "audit"), File: filepath.Join(dir, "sent"), Now: func() time.Time { return now }, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
			Target: delivery.NewBucket(delivery.BucketConfig{
				Store: objects, Trail: "node-1", Now: func() time.Time { return now }, Account: func() (string, bool) { return account, true },
				Key: func(context.Context) (*delivery.DigestKey, error) {
					return &delivery.DigestKey{Fingerprint: fingerprint, Done: func() {}, Sign: func(message []byte) ([]byte, error) {
						sum := sha256.Sum256(message)
						return rsa.SignPKCS1v15(nil, key, crypto.SHA256, sum[:])
					}}, nil
				},
			}),
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		s.Stop(ctx)
		cancel()
		now = now.Add(time.Hour)
	}

	keys := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if target := r.Header.Get("X-Amz-Target"); !strings.HasSuffix(target, ".ListPublicKeys") {
			t.Errorf("the AWS CLI calls %q", target)
		}
		w.Header().Set("Content-Type", "application/x-amz-json-1.1")
		_ = json.NewEncoder(w).Encode(object{"PublicKeyList": []object{{"Fingerprint": fingerprint, "Value": x509.MarshalPKCS1PublicKey(&key.PublicKey)}}})
	}))
	defer keys.Close()
	cmd := exec.CommandContext(t.Context(), debianPython, filepath.Join("testdata", "validatelogs.py"), "cloudtrail", "validate-logs", "--region", region,
		"--trail-arn", "arn:aws:cloudtrail:"+region+":"+account+":trail/node-1", "--s3-bucket", "backups", "--s3-prefix", "trail",
		"--start-time", "2026-12-01T00:00:00Z", "--end-time", "2026-12-03T00:00:00Z")
	cmd.Env = append(append(os.Environ(), env...), "S3_ENDPOINT="+endpoint, "OTHER_ENDPOINT="+keys.URL, "AWS_EC2_METADATA_DISABLED=true")
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "5/5 digest files valid") || !strings.Contains(string(out), "6/6 log files valid") {
		t.Errorf("%v: %s", err, out)
	}

	public := filepath.Join(dir, "digests.der")
	if err := os.WriteFile(public, spki, 0o600); err != nil {
		t.Fatal(err)
	}
	cmd = exec.CommandContext(t.Context(), binaryPath, "audit", "verify", "s3://backups/trail", "--digest-key", public)
	cmd.Env = append(append(os.Environ(), env...), "AWS_EC2_METADATA_DISABLED=true")
	const want = `Digests                           5
Files                             6
Files in no digest                0
111122223333 eu-central-1 node-1  until 2026-12-02T03:00:00Z
`
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != want {
		t.Errorf("%v: %s", err, out)
	}
}
