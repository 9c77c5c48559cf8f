package node

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/test/kit/testsign"
	"github.com/kmsd/kmsd/wire/admin"
)

// A Client calls one node.
type Client struct {
	// Admin calls the admin API as the operator.
	Admin *adminclient.Client

	http      *http.Client
	url       string
	who       aws.Credentials
	userAgent string
}

// newClient returns a client that calls as the benchmarks' user.
func newClient(n *Node) (*Client, error) {
	ca, err := os.ReadFile(n.authority())
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(ca) {
		return nil, errors.New("the API's authority has no certificate")
	}
	c := &Client{
		http: &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}, MaxIdleConnsPerHost: 64}},
		url:  "https://" + n.api + "/",
		who:  aws.Credentials{AccessKeyID: accessKeyID, SecretAccessKey: secretAccessKey},
	}
	operator := &adminclient.Credentials{AccessKeyID: rootAccessKeyID, SecretAccessKey: rootSecretAccessKey}
	c.Admin, err = adminclient.New(adminclient.Config{Endpoint: c.url, Credentials: operator, TLS: &tls.Config{RootCAs: pool}})
	return c, err
}

// As returns a client with the same connections, for another caller.
func (c Client) As(who aws.Credentials, userAgent string) *Client {
	c.who = who
	c.userAgent = userAgent
	return &c
}

// AsRoot returns a client with the same connections, for the root user of the first account.
func (c Client) AsRoot() *Client {
	return c.As(aws.Credentials{AccessKeyID: rootAccessKeyID, SecretAccessKey: rootSecretAccessKey}, "")
}

// A Call is a signed request, which stays valid for a few minutes.
type Call struct {
	header http.Header
	body   []byte
}

// Sign prepares a KMS call.
func (c *Client) Sign(operation, body string) (Call, error) {
	return c.sign("kms", body, http.Header{"Content-Type": {"application/x-amz-json-1.1"}, "X-Amz-Target": {"TrentService." + operation}})
}

func (c *Client) sign(service, body string, header http.Header) (Call, error) {
	req, err := http.NewRequest(http.MethodPost, c.url, nil)
	if err != nil {
		return Call{}, err
	}
	req.Header = header
	if c.userAgent != "" {
		req.Header.Set("User-Agent", c.userAgent)
	}
	err = testsign.Sign(req, body, c.who, service, Region, time.Now())
	return Call{req.Header, []byte(body)}, err
}

// Do sends a call and returns the response body.
func (c *Client) Do(call Call) ([]byte, error) {
	req, err := http.NewRequest(http.MethodPost, c.url, bytes.NewReader(call.body))
	if err != nil {
		return nil, err
	}
	req.Header = call.header
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close() //nolint:errcheck // it is read
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, text)
	}
	return text, err
}

// KMS makes a KMS call, and decodes the response into out.
func (c *Client) KMS(operation string, in, out any) error {
	return c.callJSON(operation, in, out, func(body string) (Call, error) { return c.Sign(operation, body) })
}

// Route posts to one of kmsd's own routes, such as /v1/access/explain, and decodes the response into out.
func (c Client) Route(path string, in, out any) error {
	c.url += strings.TrimPrefix(path, "/")
	return c.callJSON(path, in, out, func(body string) (Call, error) {
		return c.sign(admin.ServiceName, body, http.Header{"Content-Type": {"application/json"}})
	})
}

func (c *Client) callJSON(name string, in, out any, sign func(body string) (Call, error)) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	call, err := sign(string(body))
	if err != nil {
		return err
	}
	text, err := c.Do(call)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return json.Unmarshal(text, out)
}

var apiVersions = map[string]string{"iam": "2010-05-08", "sts": "2011-06-15"}

// Query makes a call to iam or sts, and decodes the response into out.
func (c *Client) Query(service, action string, form url.Values, out any) error {
	form.Set("Action", action)
	form.Set("Version", apiVersions[service])
	call, err := c.sign(service, form.Encode(), http.Header{"Content-Type": {"application/x-www-form-urlencoded"}})
	if err != nil {
		return err
	}
	text, err := c.Do(call)
	if err != nil {
		return fmt.Errorf("%s: %w", action, err)
	}
	return xml.Unmarshal(text, out)
}

// encryptOnce makes one Encrypt call.
func (c *Client) encryptOnce() error {
	call, err := c.Sign("Encrypt", Encryption(0))
	if err == nil {
		_, err = c.Do(call)
	}
	return err
}

// Encryption returns an Encrypt request for the i-th key of the first account.
func Encryption(i int) string {
	return fmt.Sprintf(`{"KeyId":%q,"Plaintext":"MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="}`, KeyID(i*Accounts))
}
