package node

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/tls"
	"strings"
	"sync"
	"testing"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/node/config"
	store "github.com/kmsd/kmsd/internal/test/bucket"
	"github.com/kmsd/kmsd/kms"
)

// serveSyslog starts a syslog server and returns its address. Each piece of text that it reads goes to got.
func serveSyslog(t *testing.T, certFile, keyFile string, got func(text string)) string {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}})
	if err != nil {
		t.Fatal(err)
	}
	var served sync.WaitGroup
	served.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			served.Go(func() {
				defer conn.Close()
				for in := bufio.NewReader(conn); ; {
					text, err := in.ReadString('}')
					if got(text); err != nil {
						return
					}
				}
			})
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		served.Wait()
	})
	return l.Addr().String()
}

// serveStore starts an S3 store and sets the environment variables that point this process to it.
func serveStore(t *testing.T) *store.Store {
	t.Helper()
	served := store.Serve(t)
	for _, v := range append(served.Env(), "AWS_CONFIG_FILE=/dev/null", "AWS_SHARED_CREDENTIALS_FILE=/dev/null", "AWS_MAX_ATTEMPTS=1") {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
	return served
}

// TestAuditTargets: every record of a node reaches all of its targets. Digests are signed by a key
// of the operator account, which leaves a record.
func TestAuditTargets(t *testing.T) {
	bucket := serveStore(t)
	caFile, certFile, keyFile := writePair(t, t.TempDir())
	var syslog, stdout lockedBuffer
	c := startTest(t)
	running := c.Nodes[0]
	key := c.newKeyOf(running, types.KeySpecRsa2048, types.KeyUsageTypeSignVerify)
	m := &Node{cfg: running.cfg, cluster: running.cluster, auditLog: running.auditLog}
	m.cfg.Stdout = &stdout
	m.cfg.AuditTargets = config.Audit{
		Syslog: serveSyslog(t, certFile, keyFile, func(text string) { _, _ = syslog.Write([]byte(text)) }), SyslogRoots: caFile,
		Bucket: "s3://" + store.Name + "/trail", Stdout: true, DigestKey: kms.KeyARN(testRegion, c.cmd.Account, key),
		Await: []string{config.TargetSyslog, config.TargetStdout}, AwaitLimit: waitTimeout,
	}
	if err := m.startAuditSenders(t.Context(), prometheus.NewRegistry()); err != nil {
		t.Fatal(err)
	}
	r := m.auditEvent()
	r.EventName, r.EventSource, r.ServiceEvent = "Awaited", audit.SourceAdmin, true
	if err := m.auditDestination().Append(t.Context(), r); err != nil || !bytes.Contains(stdout.bytes(), []byte(r.EventID)) {
		t.Errorf("Append does not wait for standard output: %v", err)
	}
	sign, err := m.digestKey(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	signature, err := sign.Sign([]byte("a digest"))
	if err != nil {
		t.Fatal(err)
	}
	sign.Done()
	client := c.patientClient(running)
	if _, err := client.Verify(t.Context(), &awskms.VerifyInput{
		KeyId: &key, Message: []byte("a digest"), Signature: signature, SigningAlgorithm: types.SigningAlgorithmSpecRsassaPkcs1V15Sha256,
	}); err != nil {
		t.Error(err)
	}
	m.stopAuditSenders(t.Context())
	if warnings := m.auditTargetWarnings(); len(warnings) > 0 {
		t.Errorf("there are warnings: %q", warnings)
	}

	var stored bytes.Buffer
	for _, name := range bucket.Keys() {
		text, err := gzip.NewReader(bytes.NewReader(bucket.Object(name)))
		if err != nil || !strings.HasPrefix(name, "trail/AWSLogs/"+c.cmd.Account+"/CloudTrail/") {
			t.Fatalf("%s: %v", name, err)
		}
		if _, err := stored.ReadFrom(text); err != nil {
			t.Fatal(err)
		}
	}
	for _, event := range []string{"CreateKey", "SignAuditDigests", "Verify"} {
		want := `"eventName":"` + event + `"`
		for name, got := range map[string][]byte{"the syslog server": syslog.bytes(), "standard output": stdout.bytes(), "the bucket": stored.Bytes()} {
			if !bytes.Contains(got, []byte(want)) {
				t.Errorf("%s has no record of %s", name, event)
			}
		}
	}

	for name, want := range map[string]string{
		kms.KeyARN(testRegion, c.cmd.Account, c.newKey(running)): "is not an RSA signing key",
		kms.KeyARN(testRegion, "999999999999", key):              "is not a key of the operator account",
		kms.AliasARN(testRegion, c.cmd.Account, "alias/none"):    "there is no key",
		kms.KeyARN("us-east-1", c.cmd.Account, key):              "there is no key",
	} {
		m.cfg.AuditTargets.DigestKey = name
		if _, err := m.digestKey(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}
