package server_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/internal/sys/invalidcred"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testsign"
)

var floodTime = flag.Duration("flood", 5*time.Minute, "the virtual duration of TestFloodOfInvalidCredentials")

const (
	invalidEvent = "CountInvalidCredentials"
	unknownKey   = "AKIAUNKNOWN000000000"
)

func runAlone(t *testing.T, test func(*testing.T, *testCluster)) {
	t.Parallel()
	testcluster.Run(t, testcluster.Options{Size: 1}, func(t *testing.T, c *testcluster.Cluster) { test(t, &testCluster{c, t}) })
}

// sendFrom passes a request to node 0 as if it came from an address, and returns the status.
func (c *testCluster) sendFrom(address string, r *http.Request) int {
	w := httptest.NewRecorder()
	r.RemoteAddr = address
	c.Nodes[0].Server.APIHandler().ServeHTTP(w, r)
	return w.Code
}

// listKeys returns a request, which is unsigned if who is empty.
func (c *testCluster) listKeys(who aws.Credentials) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "http://kms.test/", strings.NewReader("{}"))
	r.Header.Set("X-Amz-Target", "TrentService.ListKeys")
	r.Header.Set("Content-Type", "application/x-amz-json-1.1")
	r.Header.Set("Content-Length", "2")
	if who.AccessKeyID != "" {
		check(c.t, testsign.Sign(r, "{}", who, "kms", testkit.Region, time.Now()))
	}
	return r
}

func (c *testCluster) invalidCounts() (out []invalidcred.Counts) {
	for _, e := range c.Events(invalidEvent) {
		if e["recipientAccountId"] != testkit.Account {
			c.t.Errorf("the event is in the account %v", e["recipientAccountId"])
		}
		text, err := json.Marshal(e["serviceEventDetails"])
		check(c.t, err)
		out = append(out, invalidcred.Counts{})
		check(c.t, json.Unmarshal(text, &out[len(out)-1]))
	}
	return out
}

func TestInvalidCredentialsAreCounted(t *testing.T) {
	runAlone(t, func(t *testing.T, c *testCluster) {
		get := func(path string) *http.Request {
			return httptest.NewRequest(http.MethodGet, "http://kms.test"+path, nil)
		}
		signed := func(method, path, service string) *http.Request {
			r := httptest.NewRequest(method, "http://kms.test"+path, nil)
			check(t, testsign.Sign(r, "", aws.Credentials{AccessKeyID: unknownKey, SecretAccessKey: "x"}, service, testkit.Region, time.Now()))
			return r
		}
		presigned := url.Values{
			"Action": {"GetCallerIdentity"}, "Version": {"2011-06-15"}, "X-Amz-Algorithm": {"AWS4-HMAC-SHA256"}, "X-Amz-Date": {"20000101T000000Z"},
			"X-Amz-Credential": {unknownKey + "/20000101/us-east-1/sts/aws4_request"}, "X-Amz-SignedHeaders": {"host"}, "X-Amz-Signature": {"00"},
		}
		const federation = "/?Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=me&WebIdentityToken=invalid&RoleArn="
		var want []string
		for i, tt := range []struct {
			request *http.Request
			entry   string // empty if the request does not count
		}{
			{c.listKeys(root), ""},
			{c.listKeys(aws.Credentials{}), ""},
			{get("/readyz"), ""},
			{get("/v1/status"), ""},
			{get("/wp-admin"), ""},
			{get(federation + "this-is-not-the-arn-of-a-role"), ""},
			{get(federation + "arn:aws:iam::111122223333:role/App"), "token  InvalidIdentityToken"},
			{c.listKeys(aws.Credentials{AccessKeyID: root.AccessKeyID, SecretAccessKey: "wrong"}), "accessKey " + root.AccessKeyID + " InvalidSignatureException"},
			{c.listKeys(aws.Credentials{AccessKeyID: unknownKey, SecretAccessKey: "x", SessionToken: "x"}), "accessKey " + unknownKey + " UnrecognizedClientException"},
			{c.listKeys(aws.Credentials{AccessKeyID: "swappedSecret", SecretAccessKey: root.AccessKeyID}), "accessKey  UnrecognizedClientException"},
			{c.listKeys(aws.Credentials{AccessKeyID: "swapped/Secret", SecretAccessKey: root.AccessKeyID}), "accessKey  IncompleteSignatureException"},
			{get("/?" + presigned.Encode()), "accessKey " + unknownKey + " InvalidClientTokenId"},
			{signed(http.MethodGet, "/v1/status", "kmsd"), "accessKey " + unknownKey + " UnrecognizedClientException"},
			{signed(http.MethodGet, "/v1/status", "s3"), "accessKey " + unknownKey + " InvalidSignatureException"},
			{signed(http.MethodPost, "/111122223333/store/kms/xks/v1/health", "kms-xks-proxy"), "accessKey " + unknownKey + " UnrecognizedClientException"},
		} {
			c.sendFrom(fmt.Sprintf("192.0.2.%d:1234", i), tt.request)
			if tt.entry != "" {
				want = append(want, fmt.Sprintf("192.0.2.%d %s 1", i, tt.entry))
			}
		}
		time.Sleep(3 * time.Minute)
		counts := c.invalidCounts()
		if len(counts) != 1 {
			t.Fatalf("got %d events, want one", len(counts))
		}
		var got []string
		for _, e := range counts[0].Listed {
			got = append(got, fmt.Sprintln(e.Address, e.Credential, e.AccessKeyID, e.ErrorCode, e.Attempts))
		}
		if got, want := strings.Join(got, ""), strings.Join(want, "\n")+"\n"; got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
	})
}

func TestStartAndStopAreRecorded(t *testing.T) {
	runAlone(t, func(t *testing.T, c *testCluster) {
		id := c.Nodes[0].ID()
		c.sendFrom("192.0.2.1:1", c.listKeys(aws.Credentials{AccessKeyID: unknownKey, SecretAccessKey: "x"}))
		c.Stop(0)
		if counts := c.invalidCounts(); len(counts) != 1 {
			t.Errorf("the stop recorded %+v, want the pending attempt", counts)
		}
		time.Sleep(time.Hour)
		restarted := time.Now().UTC().Format(time.RFC3339)
		c.Start(0)
		c.Ready()
		time.Sleep(5 * time.Second)
		starts, stops := c.Events("StartNode"), c.Events("StopNode")
		if len(starts) != 2 || len(stops) != 1 {
			t.Fatalf("got %d starts and %d stops, want 2 and 1", len(starts), len(stops))
		}
		for _, e := range slices.Concat(starts, stops) {
			if e["recipientAccountId"] != testkit.Account || e["serviceEventDetails"].(obj)["nodeId"] != id {
				t.Errorf("got %v, want the operator account and the node's ID", e)
			}
		}
		if starts[1]["eventTime"] != restarted || stops[0]["serviceEventDetails"].(obj)["clean"] != true {
			t.Errorf("got %v and %v, want a clean stop and a start at %s", stops[0], starts[1], restarted)
		}
	})
}

func TestStartAndStopAreRecordedWithoutQuorum(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, c *testCluster) {
		for i := range c.Nodes {
			c.Stop(i)
		}
		c.Start(0)
		time.Sleep(5 * time.Second)
		c.Stop(0)
		if starts, stops := len(c.Events("StartNode")), len(c.Events("StopNode")); starts != 4 || stops != 4 {
			t.Errorf("got %d starts and %d stops, want 4 each", starts, stops)
		}
	})
}

func TestNodeStopsWithoutItsAuditLog(t *testing.T) {
	runAlone(t, func(t *testing.T, c *testCluster) {
		c.sendFrom("192.0.2.1:1", c.listKeys(aws.Credentials{AccessKeyID: unknownKey, SecretAccessKey: "x"}))
		server := c.Nodes[0].Server
		check(t, server.CloseAuditLog())
		time.Sleep(2 * time.Minute)
		c.Stop(0)
		if pending := server.TakeInvalid().Listed; len(pending) != 1 || pending[0].Attempts != 1 {
			t.Errorf("the failed writes left %+v, want the attempt", pending)
		}
	})
}

// TestFloodOfInvalidCredentials measures the worst case: every attempt has a new access key ID, and comes from a new
// network with an address of maximum length. With -flood 24h -v it prints the figure for a day.
func TestFloodOfInvalidCredentials(t *testing.T) {
	runAlone(t, func(t *testing.T, c *testCluster) {
		const perMinute, maxEventSize = 200, 19_000
		time.Sleep(time.Second)
		before, minutes := c.auditLogSize(), int(*floodTime/time.Minute)
		for i := range minutes * perMinute {
			who := aws.Credentials{AccessKeyID: fmt.Sprintf("AKIA%016d", i), SecretAccessKey: "x"}
			c.sendFrom(fmt.Sprintf("[2001:1db8:%x:ffff:ffff:ffff:ffff:ffff]:1", 0x1000+i%0xf000), c.listKeys(who))
			time.Sleep(time.Minute / perMinute)
		}
		time.Sleep(time.Minute)
		added, counts, attempts := c.auditLogSize()-before, c.invalidCounts(), int64(0)
		for _, each := range counts {
			attempts += each.Unlisted
			for _, e := range each.Listed {
				attempts += e.Attempts
			}
		}
		t.Logf("%d attempts in %v added %d events and %.2f MB", attempts, *floodTime, len(counts), float64(added)/1e6)
		if attempts != int64(minutes*perMinute) || len(counts) > minutes+1 || added > int64(len(counts))*maxEventSize {
			t.Errorf("want %d attempts in at most %d events of %d bytes", minutes*perMinute, minutes+1, maxEventSize)
		}
	})
}

// auditLogSize returns the size of node 0's own log files.
func (c *testCluster) auditLogSize() (size int64) {
	files, err := filepath.Glob(filepath.Join(c.Nodes[0].AuditDir, "audit-*"))
	check(c.t, err)
	for _, file := range files {
		info, err := os.Stat(file)
		check(c.t, err)
		size += info.Size()
	}
	return size
}
