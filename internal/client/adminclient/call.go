package adminclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/wire/admin"
)

// maxResponse limits a response, in bytes. A page of key stores can be slightly larger than 4 MiB.
const maxResponse = 5 << 20

// ErrUnknownOperation is the cause of an Error when a node answers that it does not have the path.
var ErrUnknownOperation = errors.New("the node does not have this operation: it may run an older release")

// call is one request.
type call struct {
	method, path  string
	segment, rest string // one more segment of the path, escaped, and what follows it
	query         url.Values
	body          any  // JSON; nil for none
	local         bool // needs no credentials on the admin socket
	public        bool // never needs credentials
	changes       bool // may have taken effect even if no response arrives
	text          bool // the response is plain text

	// These are set for calls to AWS's APIs.
	service string     // the name in the signature
	target  string     // X-Amz-Target, for the JSON protocol
	form    url.Values // the body, for the query protocol
}

// encode returns the request's body and its media type.
func (k call) encode() (body []byte, mediaType string, err error) {
	switch {
	case k.form != nil:
		return []byte(k.form.Encode()), "application/x-www-form-urlencoded", nil
	case k.body == nil:
		return nil, "", nil
	}
	body, err = json.Marshal(k.body)
	if k.target != "" {
		return body, "application/x-amz-json-1.1", err
	}
	return body, "application/json", err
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
	// Err is the cause if there was no response, or if the response did not come from kmsd.
	Err error
}

// Error returns a message for an operator.
func (e *Error) Error() string {
	text := e.Message
	switch {
	case e.Err != nil:
		text = e.Err.Error()
	case text == "":
		text = e.Code
	case e.Code != "":
		text = e.Code + ": " + text
	}
	if e.Outcome == Unknown {
		return "it is not known whether the command took effect: " + text
	}
	return text
}

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

// do sends a call and decodes the response into out, unless out is nil.
func (c *Client) do(ctx context.Context, k call, out any) error {
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	request, err := c.request(ctx, k)
	if err != nil {
		return err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return k.transportError(connected.Load(), err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponse+1))
	if err == nil && len(body) > maxResponse {
		err = fmt.Errorf("the response is larger than %d bytes", maxResponse)
	}
	if err != nil {
		return k.transportError(true, fmt.Errorf("reading the response: %w", err))
	}
	if response.StatusCode != http.StatusOK {
		return k.failure(response, body)
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(body, out); err != nil {
		return k.transportError(true, fmt.Errorf("the response is not from kmsd: %w", err))
	}
	return nil
}

// stream sends a read-only call and copies the response, of any size, to w.
func (c *Client) stream(ctx context.Context, k call, w io.Writer) error {
	request, err := c.request(ctx, k)
	if err != nil {
		return err
	}
	noTimeout := *c.http
	noTimeout.Timeout = 0 // it would cover the whole body; only ctx limits the transfer
	response, err := noTimeout.Do(request)
	if err != nil {
		return k.transportError(false, err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		body, err := io.ReadAll(io.LimitReader(response.Body, maxResponse))
		if err != nil {
			return k.transportError(true, fmt.Errorf("reading the response: %w", err))
		}
		return k.failure(response, body)
	}
	if _, err := io.Copy(w, response.Body); err != nil {
		return k.transportError(true, fmt.Errorf("reading the response: %w", err))
	}
	return nil
}

// request builds and signs the request.
func (c *Client) request(ctx context.Context, k call) (*http.Request, error) {
	credentials, err := c.credentials(ctx, k)
	if err != nil {
		return nil, err
	}
	body, mediaType, err := k.encode()
	if err != nil {
		return nil, fmt.Errorf("encoding a request: %w", err)
	}
	u := c.base
	u.Path = k.path + k.segment + k.rest
	u.RawPath = k.path + url.PathEscape(k.segment) + k.rest
	u.RawQuery = k.query.Encode()
	r, err := http.NewRequestWithContext(ctx, k.method, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("making a request: %w", err)
	}
	r.Header.Set("User-Agent", c.cfg.UserAgent)
	if len(body) > 0 {
		r.Header.Set("Content-Type", mediaType)
	}
	if k.target != "" {
		r.Header.Set("X-Amz-Target", k.target)
	}
	if credentials == nil {
		return r, nil
	}
	sum := sha256.Sum256(body)
	if err := c.signer.SignHTTP(ctx, *credentials, r, hex.EncodeToString(sum[:]), cmp.Or(k.service, admin.ServiceName), c.cfg.Region, time.Now()); err != nil {
		return nil, fmt.Errorf("signing a request: %w", err)
	}
	return r, nil
}

// transportError returns the error for a call that got no usable response. If no connection was
// made, nothing was sent.
func (k call) transportError(connected bool, err error) *Error {
	if connected && k.changes {
		return &Error{Outcome: Unknown, Err: err}
	}
	return &Error{Outcome: Failed, Err: err}
}

// failure converts an error response to an Error.
func (k call) failure(r *http.Response, body []byte) *Error {
	e := &Error{RequestID: r.Header.Get("x-amzn-RequestId")}
	var answer struct {
		Type    string `json:"__type" xml:"Error>Code"`
		Message string `json:"message" xml:"Error>Message"` // also as Message
	}
	switch {
	case k.text:
		e.Message = strings.TrimSpace(string(body))
		return e
	case json.Unmarshal(body, &answer) == nil, k.form != nil && xml.Unmarshal(body, &answer) == nil:
		e.Code, e.Message = answer.Type, answer.Message
	}
	switch {
	case e.Code == "" && r.Header.Get("x-amzn-ErrorType") == kms.CodeUnknownOperation: // only a POST gets JSON
		e.Err = ErrUnknownOperation
	case e.Code == "":
		e.Err = errors.New("the response is not from kmsd: " + r.Status)
	}
	e.Outcome = k.outcome(r.StatusCode, e.Code)
	return e
}

// outcome classifies an error response. A 503 or throttling means that nothing was changed, even if
// a load balancer sent it. After any other server error, the outcome of a change is unknown.
func (k call) outcome(status int, code string) Outcome {
	switch {
	case status == http.StatusServiceUnavailable, code == kms.CodeThrottling:
		return Failed
	case status >= http.StatusInternalServerError && k.changes:
		return Unknown
	case status >= http.StatusBadRequest && status < http.StatusInternalServerError && code != "":
		return Refused
	}
	return Failed
}
