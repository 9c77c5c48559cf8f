//go:build slow

package kmip_test

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

const (
	bucket = "accounting"
	sseKey = "invoices"
	line   = "invoice 1042: 1,250.00 EUR\n"
)

var invoice = strings.Repeat(line, 1000)

func testCephRGW(t *testing.T, s *site) {
	gateway := s.newClient(t, "gateway", "ceph-rgw")
	output(t, s.Command("kmsd", "kmip", "object", "create", sseKey, "--client", gateway.name))
	c := startCeph(t, gateway.settings)
	_, err := c.s3.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new(bucket)})
	check(t, err)
	check(t, c.put("first", sseKey, invoice))
	check(t, c.read("first"))
	c.checkCiphertext("first")
	if c.put("unknown", "no-such-key", invoice) == nil {
		t.Error("the gateway stored an object under a key that does not exist")
	}

	s.SetEnabled(gateway.key, false)
	c.checkLocked("first")
	realcluster.Until(t, "the refusal in the audit log", func() bool {
		return strings.Contains(s.audit(t, "--principal", gateway.name, "--refused"), "DisabledException")
	})
	s.SetEnabled(gateway.key, true)

	check(t, c.read("first"))
	s.Kill(s.lastNodeOf(t, gateway))
	c.awaitReconnect("first")
	check(t, c.put("second", sseKey, invoice))
	check(t, c.read("second"))
	c.checkCiphertext("second")
}

// lastNodeOf returns the node that answered a client's latest Get. That call must have succeeded and the
// one before it must have failed, which tells when its record has arrived.
func (s *site) lastNodeOf(t *testing.T, c client) *realcluster.Node {
	var record struct{ KmsdNode, ErrorCode string }
	realcluster.Until(t, "the Get in the audit log", func() bool {
		record.ErrorCode = ""
		check(t, json.Unmarshal([]byte(s.audit(t, "--principal", c.name, "--operation", "Get", "--limit", "1")), &record))
		return record.ErrorCode == ""
	})
	var number int
	_, err := fmt.Sscanf(record.KmsdNode, "kms%d", &number)
	check(t, err)
	return s.Nodes[number-1]
}

func (s *site) audit(t *testing.T, filters ...string) string {
	return output(t, s.Command("kmsd", append([]string{"audit", "search", "--json", "--endpoint", s.Nodes[0].Endpoint}, filters...)...))
}

func (c *ceph) put(name, key, content string) error {
	_, err := c.s3.PutObject(c.t.Context(), &s3.PutObjectInput{
		Bucket: new(bucket), Key: &name, Body: strings.NewReader(content),
		ServerSideEncryption: types.ServerSideEncryptionAwsKms, SSEKMSKeyId: &key,
	})
	return err
}

// read returns the gateway's error. Wrong contents fail the test.
func (c *ceph) read(name string) error {
	out, err := c.s3.GetObject(c.t.Context(), &s3.GetObjectInput{Bucket: new(bucket), Key: &name})
	if err != nil {
		return err
	}
	defer out.Body.Close()
	if got, err := io.ReadAll(out.Body); err != nil || string(got) != invoice {
		c.t.Fatalf("reading %s gave %d other bytes and %v", name, len(got), err)
	}
	return nil
}

func (c *ceph) checkCiphertext(name string) {
	if stored := c.stored(name); len(stored) != len(invoice) || strings.Contains(stored, line) {
		c.t.Errorf("%s is stored as %d bytes, %.60q, want %d bytes of ciphertext", name, len(stored), stored, len(invoice))
	}
}

// checkLocked uploads an empty object. The gateway refuses before it reads a body, and the interrupted
// upload could close the connection before the client has read the error.
func (c *ceph) checkLocked(name string) {
	for _, err := range []error{c.read(name), c.put("refused", sseKey, "")} {
		if err == nil || !strings.Contains(err.Error(), "InvalidArgument") {
			c.t.Errorf("with a disabled key: got %v, want InvalidArgument", err)
		}
	}
}

// awaitReconnect reads an object after pauses. The gateway reuses a broken KMIP connection for as long
// as requests keep coming, and closes it only when it has been idle for 5 to 10 seconds.
func (c *ceph) awaitReconnect(name string) {
	const pause = 11 * time.Second
	realcluster.Until(c.t, "the gateway to use another node", func() bool {
		time.Sleep(pause)
		return c.read(name) == nil
	})
}
