package adminclient

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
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

// Do calls an operation. in may be nil if no member is set. The response is never nil, and its secrets are redacted
// when printed: to show one, convert it to a string or use AppendJSON.
func (c *Client) Do[In, Out any](ctx context.Context, op admin.Op[In, Out], in *In) (*Out, error) {
	out := new(Out)
	r, err := c.request(ctx, op, in)
	if err != nil {
		return out, err
	}
	return out, c.send(ctx, r, out)
}

// request encodes a call and finds its credentials.
func (c *Client) request[In, Out any](ctx context.Context, op admin.Op[In, Out], in *In) (*transport.Request, error) {
	path, body, err := op.Encode(in)
	if err != nil {
		return nil, err
	}
	r := newRequest(op.Declaration, path, body)
	r.Credentials, err = c.credentials(ctx, op.Callers)
	return r, err
}

// newRequest returns an unsigned request. A change is never marked as deduplicated, and so is never repeated.
func newRequest(d *admin.Declaration, path string, body []byte) *transport.Request {
	r := &transport.Request{
		Method: d.Method, Path: path, Header: http.Header{}, Body: body,
		Service: admin.ServiceName, Effect: transport.Read, NoRequestID: d == admin.Unseal.Declaration,
	}
	if d.Effect.Changes() {
		r.Effect = transport.Write
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	return r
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

// IsUnknownMember reports whether a node has refused a request as one of f8cddcc2 refuses a newer member. The error
// may also be that of a kmsclient.
func IsUnknownMember(err error) bool {
	refusal, ok := errors.AsType[*Error](err)
	return transport.Code(err) == awstypes.CodeSerialization || (ok && refusal.Code == awstypes.CodeSerialization)
}
