package kmsdtest_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"go.uber.org/goleak"

	"github.com/kmsd/kmsd/kmsdtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startWithKey checks at the end of the test that its key is the node's only one.
func startWithKey(t *testing.T) {
	client := kms.NewFromConfig(kmsdtest.Start(t), func(o *kms.Options) { o.RetryMaxAttempts = 1 })
	if _, err := client.CreateKey(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if list, err := client.ListKeys(context.Background(), nil); err != nil || len(list.Keys) != 1 {
			t.Errorf("got %+v, %v, want one key", list, err)
		}
	})
}

func TestParallelNodesLeaveNothing(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	before, done := os.Environ(), make(chan bool)
	for range 4 {
		go func() { done <- t.Run("node", startWithKey) }()
	}
	for range 4 {
		<-done
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("files are left: %v, %v", left, err)
	}
	if !slices.Equal(os.Environ(), before) {
		t.Error("the environment has changed")
	}
}

func TestIgnoresTheEnvironment(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("another server was called") }))
	t.Cleanup(other.Close)
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": other.URL, "AWS_ENDPOINT_URL_KMS": other.URL, "AWS_ENDPOINT_URL_STS": other.URL, "KMSD_ENDPOINT": other.URL,
		"AWS_PROFILE": "missing", "AWS_CA_BUNDLE": "missing", "AWS_USE_FIPS_ENDPOINT": "true", "AWS_REGION": "eu-west-1",
		"AWS_ACCESS_KEY_ID": "other", "AWS_SECRET_ACCESS_KEY": "other", "AWS_SESSION_TOKEN": "other",
	} {
		t.Setenv(name, value)
	}
	startWithKey(t)
	cfg := kmsdtest.Start(t)
	caller, err := sts.NewFromConfig(cfg).GetCallerIdentity(t.Context(), nil)
	if err != nil || *caller.Arn != "arn:aws:iam::123456789012:root" || cfg.Region != "us-east-1" {
		t.Errorf("got %+v, %v in %s", caller, err, cfg.Region)
	}
}

// oneTest lets a benchmark stop each node before it starts the next.
type oneTest struct {
	testing.TB
	cleanup func()
}

func (o *oneTest) Cleanup(f func()) { o.cleanup = f }

// BenchmarkStart measures all that a test pays: the start, the first write and the stop.
func BenchmarkStart(b *testing.B) {
	for b.Loop() {
		test := &oneTest{TB: b}
		_, err := kms.NewFromConfig(kmsdtest.Start(test)).CreateKey(b.Context(), nil)
		test.cleanup()
		if err != nil {
			b.Fatal(err)
		}
	}
}
