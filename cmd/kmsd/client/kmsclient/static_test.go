package kmsclient

import (
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/wire/admin"
)

// A slowNode never responds to its first request.
type slowNode struct{ invocations []string }

func (n *slowNode) RoundTrip(r *http.Request) (*http.Response, error) {
	httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{})
	n.invocations = append(n.invocations, r.Header.Get("Amz-Sdk-Invocation-Id"))
	if len(n.invocations) == 1 {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	header := http.Header{}
	header.Set(transport.RequestIDHeader, "1")
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(strings.NewReader("{}"))}, nil
}

func TestStaticRepeatsASlowWriteAsOneCall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := new(slowNode)
		client := Static{
			Endpoint: "http://node.invalid", Region: "us-east-1", UserAgent: "test", Transport: node,
			Credentials: aws.Credentials{AccessKeyID: "a", SecretAccessKey: "b"},
		}
		err := client.Write(t.Context(), admin.CreateKMIPClient, nil)
		if ids := node.invocations; err != nil || len(ids) != 2 || ids[0] == "" || ids[0] != ids[1] {
			t.Errorf("got %v after the invocations %q", err, ids)
		}
	})
}
