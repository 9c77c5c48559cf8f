package adminclient

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// errUnknownOperation is the cause of an Error when a node answers that it does not have the path.
var errUnknownOperation = errors.New("the node does not have this operation: it may run an older release")

// call is one request.
type call struct {
	method, path  string
	segment, rest string // one more segment of the path, escaped, and what follows it
	query         url.Values
	body          any  // JSON; nil for none
	local         bool // needs no credentials on the admin socket
	mayBeLocal    bool // likewise, but is signed there if credentials are found
	public        bool // never needs credentials
	changes       bool // may have taken effect even if no response arrives
}

// Outcome classifies an unsuccessful call.
type Outcome uint8

const (
	// Failed means that nothing was changed, or that the call was read-only. The node was
	// unreachable or cannot serve at the moment.
	Failed Outcome = iota
	// Refused means that the cluster rejected the call. Nothing was changed.
	Refused
	// Unknown means that the call may or may not have taken effect.
	Unknown
)

// Error describes an unsuccessful call.
type Error struct {
	Outcome Outcome
	// Code and Message come from the response. They are empty if there was none.
	Code, Message string
	RequestID     string // from the response; it also appears in audit records
	// Err is the cause if there was no response, if it did not come from kmsd, or if several
	// endpoints have failed.
	Err error
	// Advice is a line with the next step, if one is known.
	Advice string

	unreachable    string // replaces the text of Err
	wrongSignature bool
}

// Error returns a message for an operator.
func (e *Error) Error() string {
	text := e.Message
	switch {
	case e.unreachable != "":
		text = e.unreachable
	case e.Err != nil:
		text = e.Err.Error()
	case text == "":
		text = e.Code
	case e.Code != "":
		text = e.Code + ": " + text
	}
	if e.wrongSignature {
		text += " " + kmsclient.HostAdvice
	}
	if e.Outcome == Unknown {
		return "it is not known whether the command took effect: " + text
	}
	return text
}

// NeedsSocket reports whether the node has refused a custody call because it came over the network.
func (e *Error) NeedsSocket() bool {
	return e.Code == awstypes.CodeAccessDenied && strings.HasSuffix(e.Message, admin.OnlyAtSocket)
}

// NeedsUpgrade reports whether the cluster's version is too old for the call.
func (e *Error) NeedsUpgrade() bool { return kmsclient.IsUpgrading(e.Code, e.Message) }

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

// do sends a call and decodes the response into out, unless out is nil.
func (c *Client) do(ctx context.Context, k call, out any) error {
	r, err := c.request(ctx, k)
	if errors.Is(err, ErrNoCredentials) && k.mayBeLocal && c.cfg.Socket != "" && !c.cfg.SignsCustody {
		return c.send(ctx, r, out)
	}
	if err != nil {
		return err
	}
	return c.send(ctx, r, out)
}

// stream sends a read-only call and copies the response, of any size, to w.
func (c *Client) stream(ctx context.Context, k call, w io.Writer) error {
	r, err := c.request(ctx, k)
	if err != nil {
		return err
	}
	r.Output = w
	return c.send(ctx, r, nil)
}

// request encodes a call and finds its credentials.
func (c *Client) request(ctx context.Context, k call) (r *transport.Request, err error) {
	r = &transport.Request{
		Method: k.method, Path: k.path + url.PathEscape(k.segment) + k.rest, Header: http.Header{},
		Service: admin.ServiceName, Effect: transport.Read, NoRequestID: k.path == admin.Unseal.Path,
	}
	if k.changes {
		r.Effect = transport.Write
	}
	if len(k.query) > 0 {
		r.Path += "?" + k.query.Encode()
	}
	if k.body != nil {
		r.Header.Set("Content-Type", "application/json")
		if r.Body, err = json.Marshal(k.body); err != nil {
			return nil, fmt.Errorf("encoding a request: %w", err)
		}
	}
	r.Credentials, err = c.credentials(ctx, k)
	return r, err
}

func (c *Client) send(ctx context.Context, r *transport.Request, out any) error {
	r.Header.Set("User-Agent", c.cfg.UserAgent)
	r.Region = c.cfg.Region
	r.Timeout = c.cfg.Timeout
	body, unknown, err := c.exchange(ctx, r)
	if err != nil {
		e := newError(r, err, unknown)
		c.advise(e, err)
		return e
	}
	if out == nil {
		return nil
	}
	unmarshal := json.Unmarshal
	if r.Service == "iam" {
		unmarshal = xml.Unmarshal
	}
	if err := unmarshal(body, out); err != nil {
		return newError(r, fmt.Errorf("the response is not from kmsd: %w", err), r.Effect != transport.Read)
	}
	return nil
}

// advise explains a denial, a wrong signature, or a call that got no response.
func (c *Client) advise(e *Error, cause error) {
	e.Advice = kmsclient.DenialAdvice(e.Message, "")
	badSignature := e.Code == awstypes.CodeInvalidSignature || e.Code == awstypes.CodeQuerySignatureDoesNotMatch
	e.wrongSignature = badSignature && !transport.ClocksDiffer(cause)
	all, unavailable := errors.AsType[*transport.UnavailableError](cause)
	_, noResponse := errors.AsType[*url.Error](cause)
	noResponse = noResponse || transport.ProxyFailed(cause)
	if !unavailable || !noResponse || errors.Is(cause, context.Canceled) {
		return
	}
	if c.cfg.Socket == "" {
		e.unreachable = "no answer from " + all.Describe(transport.Reason)
		if e.Outcome != Unknown { // then the endpoint was reached
			e.Advice = kmsclient.UnavailableAdvice(all)
		}
		return
	}
	e.unreachable = "no answer from " + c.cfg.Socket + ": " + transport.Reason(cause)
	if errors.Is(cause, fs.ErrPermission) {
		e.Advice = "Run the command as root or as the node's user, or pass --endpoint."
	}
}

// newError converts the transport's error.
func newError(r *transport.Request, err error, unknown bool) *Error {
	all, unavailable := errors.AsType[*transport.UnavailableError](err)
	several := unavailable && len(all.Errs) > 1
	if unavailable && !several {
		err = all.Errs[0]
	}
	e := &Error{Err: err}
	if response, ok := errors.AsType[*transport.ResponseError](err); ok && !transport.ProxyFailed(err) {
		e = fromResponse(r, response)
	}
	if several {
		e.Err = all
	}
	if unknown {
		e.Outcome = Unknown
	}
	return e
}

func fromResponse(r *transport.Request, response *transport.ResponseError) *Error {
	e := &Error{Code: response.Code, Message: response.Message, RequestID: response.Header.Get(transport.RequestIDHeader)}
	switch {
	case r.Path == readyPath && len(response.Body) > 0: // it answers in plain text
		e.Code = ""
		e.Message = strings.TrimSpace(string(response.Body))
	case response.UnknownPath():
		e.Err = errUnknownOperation
	case e.Code == "":
		e.Err = response
	case response.Status < http.StatusInternalServerError && e.Code != awstypes.CodeThrottling:
		e.Outcome = Refused
	}
	return e
}
