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
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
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

// Status returns the node's status.
func (c *Client) Status(ctx context.Context) (*admin.GetStatusResponse, error) {
	out := new(admin.GetStatusResponse)
	return out, c.do(ctx, call{method: http.MethodGet, path: "/v1/status", local: true}, out)
}

// Members lists the members, sorted by ID, and reports the cluster's failure tolerance.
func (c *Client) Members(ctx context.Context) (*admin.ListMembersResponse, error) {
	var out admin.ListMembersResponse
	err := c.do(ctx, call{method: http.MethodGet, path: "/v1/members", local: true}, &out)
	return &out, err
}

// CreateJoinToken creates a join token, which cannot be retrieved later. Token is redacted when
// printed: to show it, convert it to a string or use AppendJSON.
func (c *Client) CreateJoinToken(ctx context.Context, in *admin.CreateJoinTokenRequest) (*admin.CreateJoinTokenResponse, error) {
	out := new(admin.CreateJoinTokenResponse)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/tokens", body: in, mayBeLocal: true, changes: true}, out)
}

// JoinTokens lists the tokens with which nodes can still join, without their secrets.
func (c *Client) JoinTokens(ctx context.Context) (*admin.ListJoinTokensResponse, error) {
	all := &admin.ListJoinTokensResponse{Tokens: []admin.JoinToken{}}
	return all, eachPage(ctx, c, "/v1/tokens", func(page *admin.ListJoinTokensResponse) string {
		all.Tokens = append(all.Tokens, page.Tokens...)
		return page.NextMarker
	})
}

// RevokeJoinToken revokes a join token.
func (c *Client) RevokeJoinToken(ctx context.Context, tokenID string) error {
	return c.do(ctx, call{method: http.MethodDelete, path: "/v1/tokens/", segment: tokenID, changes: true}, nil)
}

// Leave makes the node that receives the call leave the cluster. It returns once the node is no
// longer a member.
func (c *Client) Leave(ctx context.Context, in *admin.LeaveClusterRequest) error {
	return c.do(ctx, call{method: http.MethodPost, path: "/v1/leave", body: in, local: true, changes: true}, nil)
}

// RemoveMember removes a dead member.
func (c *Client) RemoveMember(ctx context.Context, memberID string, force bool) error {
	query := url.Values{}
	if force {
		query.Set("force", strconv.FormatBool(force))
	}
	return c.do(ctx, call{method: http.MethodDelete, path: "/v1/members/", segment: memberID, query: query, mayBeLocal: true, changes: true}, nil)
}

// ResetRootCredential gives an account's root user a new access key and revokes the old ones. The
// secret is redacted when printed, like a join token.
func (c *Client) ResetRootCredential(ctx context.Context, accountID string) (*admin.RootCredential, error) {
	out := new(admin.RootCredential)
	return out, c.do(ctx, call{
		method: http.MethodPost, path: "/v1/accounts/", segment: accountID, rest: "/root-credential", local: true, changes: true,
	}, out)
}

// Config returns the cluster's settings.
func (c *Client) Config(ctx context.Context) (*admin.Settings, error) {
	out := new(admin.Settings)
	return out, c.do(ctx, call{method: http.MethodGet, path: "/v1/config"}, out)
}

// SetConfig changes settings of the cluster, and returns all of them.
func (c *Client) SetConfig(ctx context.Context, in *admin.SetConfigRequest) (*admin.Settings, error) {
	out := new(admin.Settings)
	return out, c.do(ctx, call{method: http.MethodPut, path: "/v1/config", body: in, changes: true}, out)
}

// Explain reports how an authorization request would be decided, and why.
func (c *Client) Explain(ctx context.Context, in *admin.ExplainRequest) (*admin.ExplainResponse, error) {
	out := new(admin.ExplainResponse)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/explain", body: in}, out)
}

// Unseal submits an unseal share to a sealed node, or asks how many are missing. It works only over
// the admin socket.
func (c *Client) Unseal(ctx context.Context, in *admin.UnsealRequest) (*admin.UnsealResponse, error) {
	out := new(admin.UnsealResponse)
	err := c.do(ctx, call{method: http.MethodPost, path: admin.Unseal.Path, body: in, local: true}, out)
	if err == nil && out.Sets == nil { // a sealed node sends no request ID to recognize it by
		err = errors.New("the response is not from kmsd")
	}
	return out, err
}

// Backup streams a backup of the cluster to w. The client's timeout does not apply. After an error,
// the output is not a valid backup.
func (c *Client) Backup(ctx context.Context, w io.Writer) error {
	return c.stream(ctx, call{method: http.MethodGet, path: "/v1/backup", local: true}, w)
}

// Export is Backup for a file that the caller may discard: it does not count as a backup of the
// cluster.
func (c *Client) Export(ctx context.Context, w io.Writer) error {
	return c.stream(ctx, call{method: http.MethodGet, path: "/v1/backup", query: url.Values{"temporary": {"true"}}, local: true}, w)
}

// SetBackupRecipients sets the public keys that future backups are encrypted to.
func (c *Client) SetBackupRecipients(ctx context.Context, in *admin.SetBackupRecipientsRequest) error {
	return c.do(ctx, call{method: http.MethodPut, path: "/v1/backup/recipients", body: in, mayBeLocal: true, changes: true}, nil)
}

// SetRecoveryRecipient replaces the recovery identity.
func (c *Client) SetRecoveryRecipient(ctx context.Context, recipient string) error {
	in := &admin.SetRecoveryRecipientRequest{Recipient: recipient}
	return c.do(ctx, call{method: http.MethodPut, path: "/v1/backup/recovery", body: in, mayBeLocal: true, changes: true}, nil)
}

// RotateRootKey starts a rotation of the cluster's root key.
func (c *Client) RotateRootKey(ctx context.Context) error {
	return c.do(ctx, call{method: http.MethodPost, path: "/v1/root-key", local: true, changes: true}, nil)
}

// ChangeSeal makes the node reseal its root key with the given seals. It works only over the admin
// socket.
func (c *Client) ChangeSeal(ctx context.Context, seals []string) (*admin.ChangeSealResponse, error) {
	out := new(admin.ChangeSealResponse)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/seal", body: &admin.ChangeSealRequest{Seals: seals}, local: true, changes: true}, out)
}

// RestoreKey restores a deleted key.
func (c *Client) RestoreKey(ctx context.Context, in *admin.RestoreKeyRequest) (*admin.RestoreKeyResponse, error) {
	out := new(admin.RestoreKeyResponse)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/keys", body: in, changes: true}, out)
}

// RestoreValue restores a KMIP object, or one version of a secret or parameter.
func (c *Client) RestoreValue(ctx context.Context, in *admin.RestoreValueRequest) (*admin.RestoreValueResponse, error) {
	out := new(admin.RestoreValueResponse)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/restore/values", body: in, changes: true}, out)
}

// AgreeToRestoreKey permits the operators to restore a resource of the caller's account.
func (c *Client) AgreeToRestoreKey(ctx context.Context, keyARN string) (*admin.AgreeToRestoreKeyResponse, error) {
	out := new(admin.AgreeToRestoreKeyResponse)
	in := &admin.AgreeToRestoreKeyRequest{KeyARN: keyARN}
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/restore-agreements", body: in, changes: true}, out)
}

// StageBackup uploads one part of a backup to the cluster. It is idempotent.
func (c *Client) StageBackup(ctx context.Context, in *admin.StageBackupRequest) error {
	return c.do(ctx, call{method: http.MethodPost, path: "/v1/restore/parts", body: in, local: true, changes: true}, nil)
}

// RestoreBackup replaces all account data with the staged parts.
func (c *Client) RestoreBackup(ctx context.Context, in *admin.RestoreBackupRequest) error {
	return c.do(ctx, call{method: http.MethodPost, path: "/v1/restore", body: in, local: true, changes: true}, nil)
}

// Authority returns the certificate of the API CA in PEM.
func (c *Client) Authority(ctx context.Context) (string, error) {
	var out admin.GetAuthorityResponse
	err := c.do(ctx, call{method: http.MethodGet, path: "/v1/ca", public: true}, &out)
	return out.Certificate, err
}

// Fingerprint identifies a CA certificate, given as DER.
func Fingerprint(certificate []byte) string { return fmt.Sprintf("%x", sha256.Sum256(certificate)) }

// RotateAuthority creates a new API CA or, if finish is set, starts using it.
func (c *Client) RotateAuthority(ctx context.Context, finish bool) error {
	in := &admin.RotateAuthorityRequest{Finish: &finish}
	return c.do(ctx, call{method: http.MethodPost, path: "/v1/ca/rotation", body: in, local: true, changes: true}, nil)
}

// Ready returns nil if the node is serving. Otherwise the error's Message gives the reason. Unlike
// Status, it is not audited, so it works when the node cannot write its audit log.
func (c *Client) Ready(ctx context.Context) error {
	return c.do(ctx, call{method: http.MethodGet, path: readyPath, public: true}, nil)
}

// credentials returns the credentials that sign a call, or nil for an unsigned call.
func (c *Client) credentials(ctx context.Context, k call) (*aws.Credentials, error) {
	if k.public || k.local && c.cfg.Socket != "" {
		return nil, nil
	}
	found, err := c.find(ctx)
	if err != nil {
		return nil, err
	}
	return &aws.Credentials{AccessKeyID: found.AccessKeyID, SecretAccessKey: found.SecretAccessKey, SessionToken: found.SessionToken}, nil
}
