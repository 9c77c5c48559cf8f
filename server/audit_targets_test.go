package server

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/config"
	store "github.com/kmsd/kmsd/test/kit/bucket"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/testaudit"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// serveStore starts an S3 store, and makes it the only AWS endpoint of the settings.
func serveStore(t *testing.T, settings *config.Config) *store.Store {
	t.Helper()
	served := store.Serve(t)
	ca, err := os.ReadFile(served.CA)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	t.Cleanup(transport.CloseIdleConnections)
	UseStore(settings, served.URL, transport)
	return served
}

// UseStore makes the settings' buckets reach a fake store through a transport.
func UseStore(settings *config.Config, url string, transport http.RoundTripper) {
	load := func(context.Context, ...func(*awsconfig.LoadOptions) error) (aws.Config, error) {
		return aws.Config{
			Region: "us-east-1", BaseEndpoint: &url, HTTPClient: &http.Client{Transport: transport}, RetryMaxAttempts: 1,
			Credentials: credentials.NewStaticCredentialsProvider(store.AccessKeyID, testkit.RootSecret, ""),
		}, nil
	}
	settings.SetEnvironment(&config.Environment{Getenv: func(string) string { return "" }, LoadAWSConfig: load})
}

// startSingleNode starts a cluster of one node on real sockets, and returns it with a client.
func startSingleNode(t testing.TB) (*Server, *awskms.Client) {
	t.Helper()
	c, err := StartDev(t.Context(), &DevConfig{
		Nodes: 1, Listen: "127.0.0.1:0", Data: memnet.TempDir(t), Account: testkit.Account,
		AccessKeyID: testkit.AccessKey, SecretAccessKey: testkit.RootSecret,
		Host: cluster.Host{DiskSpace: memnet.EmptyDisk},
	}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return c.Nodes[0], awskms.New(awskms.Options{
		BaseEndpoint: aws.String(c.Endpoint(0)), Region: testkit.Region, RetryMaxAttempts: 20,
		Credentials: credentials.NewStaticCredentialsProvider(c.Root.ID, c.Root.Secret, ""),
	})
}

// TestAuditTargets: every record of a node reaches all of its targets. Digests are signed by a key
// of the operator account, which leaves a record.
func TestAuditTargets(t *testing.T) {
	t.Parallel()
	caFile, certFile, keyFile := testkit.WriteServerCertificate(t, t.TempDir())
	var syslog, stdout testtext.Buffer
	running, client := startSingleNode(t)
	newKey := func(spec types.KeySpec, usage types.KeyUsageType) string {
		out, err := client.CreateKey(t.Context(), &awskms.CreateKeyInput{KeySpec: spec, KeyUsage: usage})
		if err != nil {
			t.Fatal(err)
		}
		return *out.KeyMetadata.KeyId
	}
	key := newKey(types.KeySpecRsa2048, types.KeyUsageTypeSignVerify)
	n := &Server{cfg: running.cfg, cluster: running.cluster, auditLog: running.auditLog}
	n.cfg.Stdout = &stdout
	settings := &config.Config{Audit: config.Audit{
		Syslog: testaudit.ServeSyslog(t, certFile, keyFile, func(text string) { _, _ = syslog.Write([]byte(text)) }), SyslogRoots: caFile,
		Bucket: "s3://" + store.Name + "/trail", Stdout: true, DigestKey: awstypes.KeyARN(testkit.Region, testkit.Account, key),
		Await: []string{config.TargetSyslog, config.TargetStdout}, AwaitLimit: testkit.Timeout,
	}}
	bucket := serveStore(t, settings)
	n.cfg.AuditTargets = settings.Audit
	if err := n.startAuditSenders(t.Context(), prometheus.NewRegistry()); err != nil {
		t.Fatal(err)
	}
	r := n.auditEvent()
	r.EventName, r.EventSource, r.ServiceEvent = "Awaited", audit.SourceAdmin, true
	if err := n.auditDestination().Append(t.Context(), r); err != nil || !bytes.Contains(stdout.Bytes(), []byte(r.EventID)) {
		t.Errorf("Append does not wait for standard output: %v", err)
	}
	sign, err := n.digestKey(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	signature, err := sign.Sign([]byte("a digest"))
	if err != nil {
		t.Fatal(err)
	}
	sign.Done()
	if _, err := client.Verify(t.Context(), &awskms.VerifyInput{
		KeyId: &key, Message: []byte("a digest"), Signature: signature, SigningAlgorithm: types.SigningAlgorithmSpecRsassaPkcs1V15Sha256,
	}); err != nil {
		t.Error(err)
	}
	n.stopAuditSenders(t.Context())
	if warnings := n.auditTargetWarnings(); len(warnings) > 0 {
		t.Errorf("there are warnings: %q", warnings)
	}

	var stored bytes.Buffer
	for _, name := range bucket.Keys() {
		text, err := gzip.NewReader(bytes.NewReader(bucket.Object(name)))
		if err != nil || !strings.HasPrefix(name, "trail/AWSLogs/"+testkit.Account+"/CloudTrail/") {
			t.Fatalf("%s: %v", name, err)
		}
		if _, err := stored.ReadFrom(text); err != nil {
			t.Fatal(err)
		}
	}
	for _, event := range []string{"CreateKey", "SignAuditDigests", "Verify"} {
		want := `"eventName":"` + event + `"`
		for name, got := range map[string][]byte{"the syslog server": syslog.Bytes(), "standard output": stdout.Bytes(), "the bucket": stored.Bytes()} {
			if !bytes.Contains(got, []byte(want)) {
				t.Errorf("%s has no record of %s", name, event)
			}
		}
	}

	for name, want := range map[string]string{
		awstypes.KeyARN(testkit.Region, testkit.Account, newKey("", "")): "is not an RSA signing key",
		awstypes.KeyARN(testkit.Region, "999999999999", key):             "is not a key of the operator account",
		awstypes.AliasARN(testkit.Region, testkit.Account, "alias/none"): "there is no key",
		awstypes.KeyARN("eu-west-1", testkit.Account, key):               "there is no key",
	} {
		n.cfg.AuditTargets.DigestKey = name
		if _, err := n.digestKey(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}
