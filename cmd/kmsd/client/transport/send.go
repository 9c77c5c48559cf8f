package transport

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// Effect says what a request does, and therefore whether it may be repeated.
type Effect int

// The effects.
const (
	// Write is repeated only if it has certainly had no effect.
	Write Effect = iota
	// DeduplicatedWrite is applied at most once, however often it is sent.
	DeduplicatedWrite
	// Read changes nothing.
	Read
)

// A Request is an encoded call.
type Request struct {
	Method string
	Path   string // escaped, with the query
	Header http.Header
	Body   []byte
	Effect Effect

	// Credentials sign the request for Service and Region, unless they are nil.
	Credentials     *aws.Credentials
	Service, Region string
	// DefaultURL replaces an empty endpoint.
	DefaultURL string
	// Timeout is set for a call that may be slow. Each endpoint gets this long before the next is tried.
	Timeout time.Duration
	// Costly is set for a read that takes long on a healthy node too. It is not hedged against the same URL.
	Costly bool
	// Output, if set, receives a response of any size. Only the context limits the transfer.
	Output io.Writer
	// NoRequestID accepts a success without a request ID, which a sealed node does not assign.
	NoRequestID bool
	// Bulk, if set, makes the first attempt of a quick read.
	Bulk *Bulk

	attempts int // of a DeduplicatedWrite, which never overlap
}

func (r *Request) schedule() schedule {
	switch {
	case r.Output != nil:
		return schedule{serial: true}
	case r.Timeout > 0:
		return schedule{serial: r.Effect != Read, attempt: r.Timeout}
	case r.Effect != Read:
		return schedule{serial: true, attempt: attemptTimeout, total: CallTimeout}
	}
	read := quickRead
	read.cheap = !r.Costly
	return read
}

// Send returns the body of the first successful response. After an error, unknown reports whether a
// write may have taken effect.
func Send(ctx context.Context, client aws.HTTPClient, e *Endpoints, r *Request) (body []byte, unknown bool, err error) {
	if r.Bulk.accepts(r) {
		if a, ok := r.Bulk.try(ctx, r, cmp.Or(e.Current(), r.DefaultURL)); ok {
			return a.out, false, a.err
		}
	}
	if !r.NoRequestID {
		client = Checked(client)
	}
	body, err = failover(ctx, e, r.schedule(), func(ctx context.Context, endpoint string) ([]byte, error) {
		var connected atomic.Bool
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
		body, err := r.send(ctx, client, v4.NewSigner(), cmp.Or(endpoint, r.DefaultURL))
		if err == nil || r.Effect == Read || !connected.Load() {
			return body, err
		}
		unknown = unknown || !changedNothing(err) // a write's attempts do not overlap
		if r.Effect == Write && unknown {
			return nil, finalError{err}
		}
		return nil, err
	})
	return body, unknown && err != nil, err
}

// send makes one attempt.
func (r *Request) send(ctx context.Context, client aws.HTTPClient, signer *v4.Signer, endpoint string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, r.Method, strings.TrimSuffix(endpoint, "/")+r.Path, bytes.NewReader(r.Body))
	if err != nil {
		return nil, err
	}
	maps.Copy(request.Header, r.Header.Clone())
	if r.Effect == DeduplicatedWrite { // counted as the SDKs do, so that a late attempt is recognized
		r.attempts++
		request.Header.Set("Amz-Sdk-Request", fmt.Sprint("attempt=", r.attempts))
	}
	request.GetBody = nil // so that net/http sends the body neither again nor to a redirect
	if r.Credentials != nil {
		sum := sha256.Sum256(r.Body)
		if err := signer.SignHTTP(ctx, *r.Credentials, request, hex.EncodeToString(sum[:]), r.Service, r.Region, time.Now()); err != nil {
			return nil, fmt.Errorf("signing a request: %w", err)
		}
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if r.Output == nil || response.StatusCode != http.StatusOK {
		return readResponse(response)
	}
	if _, err := io.Copy(r.Output, response.Body); err != nil {
		return nil, finalError{fmt.Errorf("reading the response: %w", err)} // Output may have a part of it
	}
	return nil, nil
}

// changedNothing reports whether a failed attempt had no effect. Another server's 200 does not show
// that, because a proxy may have replaced the response. Nor does a load balancer's own 503, which
// some send after losing a node in the middle of a call.
func changedNothing(err error) bool {
	status := Status(err)
	rejected := status >= http.StatusMultipleChoices && status < http.StatusInternalServerError
	declined := status == http.StatusServiceUnavailable && Code(err) != ""
	return rejected || declined
}
