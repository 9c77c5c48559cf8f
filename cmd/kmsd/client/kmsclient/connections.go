package kmsclient

import (
	"net/http"
	"time"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
)

// idleTimeout is shorter than a node's, so that no write is sent on a connection that the node is closing.
const idleTimeout = time.Minute

// withoutHTTP2 returns a client with the SDK's settings in which each attempt has its own connection. With
// HTTP/2, all attempts would share the connection to a node that hangs.
func withoutHTTP2(sdk *awshttp.BuildableClient) *http.Client {
	t := sdk.GetTransport()
	t.Protocols = new(http.Protocols)
	t.Protocols.SetHTTP1(true)
	t.TLSNextProto = nil
	if t.TLSClientConfig != nil {
		t.TLSClientConfig.NextProtos = nil
	}
	t.MaxIdleConnsPerHost = MaxReads
	t.IdleConnTimeout = idleTimeout
	return &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// ForBulk returns a client for millions of reads whose results are stored. Its Call needs less CPU time, and
// detects repeated responses.
func (c *Client) ForBulk() *Client {
	client, ok := c.api.Options().HTTPClient.(*http.Client)
	if !ok {
		return c
	}
	connections, ok := client.Transport.(*http.Transport)
	if !ok {
		return c
	}
	guarded := *client
	guarded.Transport = transport.WithoutRepeats(connections)
	other := *c
	other.api = kms.New(c.api.Options(), func(o *kms.Options) { o.HTTPClient = &guarded })
	other.bulk = transport.NewBulk(guarded.Transport)
	return &other
}
