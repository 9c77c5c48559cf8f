// Package adminclient is the client for kmsd's admin API. It calls a node's admin socket, or any
// node over the network with Signature Version 4. Its errors distinguish the three cases that
// operator commands need: the cluster rejected the call, the outcome is unknown, or nothing was
// changed.
//
// Package transport carries its calls. A change whose outcome is unknown is never repeated, because the
// operator must investigate it. It follows no redirects, because a signature is valid for only one host.
//
// Trust: anyone who can answer on a plain HTTP endpoint, or who controls a trusted CA, can read
// requests and the join tokens and credentials that they return. Responses are limited in size but
// otherwise trusted. The admin socket is authenticated only by its location in a directory that the
// operator owns.
package adminclient

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// defaultRegion is the Region in credential scopes. kmsd accepts any.
	defaultRegion = "us-east-1"
	// defaultTimeout exceeds the longest call, which is a leader leaving without a drain.
	defaultTimeout = 70 * time.Second
	// dialTimeout limits connection setup.
	dialTimeout = 5 * time.Second
	// socketHost is the host of requests over the socket.
	socketHost = "kmsd.local"
	readyPath  = "/readyz"
)

// Credentials are an access key.
type Credentials struct {
	AccessKeyID, SecretAccessKey string
	SessionToken                 string // empty for a long-term access key
}

// Config configures a Client. Exactly one of Socket and Endpoint must be set.
type Config struct {
	// Socket is the path of a node's admin socket.
	Socket string
	// Endpoint is a URL such as https://kms.example.com:9400, without a path.
	Endpoint string
	// Fallbacks are the URLs of other nodes, to which calls fail over.
	Fallbacks []string
	// NoWait makes a call fail at once if no node is available, as it always does on the socket.
	NoWait bool
	// Credentials sign requests to Endpoint. On the socket, they sign only the calls that require
	// or have required credentials there. They may be nil.
	Credentials *Credentials
	// Find looks for the credentials when a call needs some and Credentials is nil. Nil means
	// that there are none.
	Find func(context.Context) (*Credentials, error)
	// SignsCustody makes the calls that are signed on the socket if there are credentials fail without them.
	SignsCustody bool
	// Region is that of the credential scope. Default us-east-1.
	Region string
	// TLS holds the CAs to trust for HTTPS endpoints. The default is the system's CAs.
	TLS *tls.Config
	// Dial connects to the socket or the endpoint. The default is the operating system's network.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Timeout bounds a call to one node. Default 70 s.
	Timeout time.Duration
	// UserAgent is shown in audit records. Default "kmsd".
	UserAgent string
}

// ErrNoCredentials is returned for a call that needs credentials when there are
// none. Nothing was changed.
var ErrNoCredentials = errors.New("this command needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to those of the operator account")

// Client calls a cluster's nodes. It is safe for concurrent use.
type Client struct {
	cfg       Config
	endpoints *transport.Endpoints
	// separate opens a connection for each call. shared reuses them, and is nil if the client never does.
	separate, shared *http.Client
}

// New returns a client. It does not connect yet.
func New(cfg Config) (*Client, error) {
	if (cfg.Socket == "") == (cfg.Endpoint == "") {
		return nil, errors.New("either an admin socket or an endpoint must be given")
	}
	c := &Client{cfg: cfg}
	c.cfg.fillDefaults()
	network := &http.Transport{DisableKeepAlives: true, TLSClientConfig: cfg.TLS, TLSHandshakeTimeout: dialTimeout, DialContext: c.dial}
	if cfg.Socket != "" {
		c.endpoints = &transport.Endpoints{URLs: []string{"http://" + socketHost}, NoWait: true}
		network.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return c.dial(ctx, "unix", cfg.Socket)
		}
	} else {
		c.endpoints = &transport.Endpoints{URLs: append([]string{cfg.Endpoint}, cfg.Fallbacks...), NoWait: cfg.NoWait}
		network.Proxy = http.ProxyFromEnvironment
	}
	for _, endpoint := range c.endpoints.URLs {
		hasPath := strings.Count(strings.TrimSuffix(endpoint, "/"), "/") > len("//")
		if kmsclient.CheckEndpoint(endpoint) != nil || hasPath {
			return nil, errors.New("the endpoint must look like https://kms.example.com:9400")
		}
	}
	c.separate = withoutRedirects(network)
	if !c.endpoints.NoWait { // otherwise a read would not be repeated after a reused connection has closed
		c.shared = withoutRedirects(reusing(network))
	}
	return c, nil
}

// Endpoint returns the URL that last answered.
func (c *Client) Endpoint() string { return strings.TrimSuffix(c.endpoints.Current(), "/") }

// dial connects with dialTimeout.
func (c *Client) dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return c.cfg.Dial(ctx, network, address)
}

func (c *Config) fillDefaults() {
	if c.Dial == nil {
		c.Dial = new(net.Dialer).DialContext
	}
	if c.Region == "" {
		c.Region = defaultRegion
	}
	if c.Timeout <= 0 {
		c.Timeout = defaultTimeout
	}
	if c.UserAgent == "" {
		c.UserAgent = "kmsd"
	}
}

func (c *Client) find(ctx context.Context) (*Credentials, error) {
	switch {
	case c.cfg.Credentials != nil:
		return c.cfg.Credentials, nil
	case c.cfg.Find == nil:
		return nil, ErrNoCredentials
	}
	return c.cfg.Find(ctx)
}

// Caller returns the credentials that sign calls over the network, or nil for a client of the admin socket.
func (c *Client) Caller(ctx context.Context) (*Credentials, error) {
	if c.cfg.Socket != "" {
		return nil, nil
	}
	return c.find(ctx)
}

// credentials returns the credentials that sign a call, or nil for an unsigned call.
func (c *Client) credentials(ctx context.Context, callers admin.Callers) (*aws.Credentials, error) {
	atSocket := c.cfg.Socket != ""
	if callers == admin.Public || callers == admin.WithToken || callers == admin.Local && atSocket {
		return nil, nil
	}
	found, err := c.find(ctx)
	if errors.Is(err, ErrNoCredentials) && callers == admin.LocalOrSigned && atSocket && !c.cfg.SignsCustody {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &aws.Credentials{AccessKeyID: found.AccessKeyID, SecretAccessKey: found.SecretAccessKey, SessionToken: found.SessionToken}, nil
}
