package kmsclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// maxResponse limits a response, in bytes.
const maxResponse = 16 << 20

// Call performs an action such as "kms:CreateKey", and decodes the response into out unless that is
// nil: with encoding/xml from the Result element for IAM and STS, otherwise with encoding/json. An ARN
// in KeyId, SecretId or Name selects the Region.
//
// A write goes to one endpoint at a time. Its attempts have one invocation ID, by which kmsd
// recognizes a creation that it has already made.
func (c *Client) Call(ctx context.Context, action string, in Input, out any) error {
	return c.call(ctx, action, in, out)
}

func (c *Client) call(ctx context.Context, action string, in Input, outs ...any) error {
	m, err := encode(action, in)
	if err != nil {
		return err
	}
	member := func(name string) string { text, _ := in[name].(string); return text }
	r := request{service: m.name, action: strings.TrimPrefix(action, m.name+":"), key: cmp.Or(member("SecretId"), member("Name"))}
	if m.name == "kms" {
		r.key = cmp.Or(member("KeyId"), member("TargetKeyId"))
	}
	return c.exchange(ctx, r, m, outs...)
}

// Pages calls a list action until its last page or its first error.
func Pages[Page any](ctx context.Context, c *Client, action string, in Input) iter.Seq2[*Page, error] {
	return func(yield func(*Page, error) bool) {
		members := Input{}
		maps.Copy(members, in)
		for {
			var page Page
			var next struct{ NextToken, NextMarker, Marker string }
			err := c.call(ctx, action, members, &page, &next)
			switch marker := cmp.Or(next.NextMarker, next.Marker); {
			case !yield(&page, err) || err != nil:
				return
			case next.NextToken != "":
				members["NextToken"] = next.NextToken
			case marker != "":
				members["Marker"] = marker
			default:
				return
			}
		}
	}
}

// Query posts to one of kmsd's own routes that change nothing. If in is nil, it sends a GET.
func (c *Client) Query(ctx context.Context, path string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	m := message{service: service{name: "kmsd"}, path: path, header: http.Header{"Content-Type": {"application/json"}}, body: body}
	if in == nil {
		m.method, m.body = http.MethodGet, nil
	}
	return c.exchange(ctx, request{service: m.name, action: path}, m, out)
}

func (c *Client) exchange(ctx context.Context, r request, m message, outs ...any) error {
	targets := c.endpointsOf(m.name)
	if targets.urls[0] == "" && (c.sources.NoAWS || !m.storesValues) {
		return &Error{Cause: Misconfigured, message: Target{}.Check().Error()}
	}
	credentials, err := c.prepare(ctx, &r)
	if err != nil {
		return c.withOutcome(err, false)
	}
	m.header.Set("User-Agent", "kmsd")
	m.header.Set("Amz-Sdk-Invocation-Id", NewToken())
	hedge := hedgeDelay
	if m.write {
		hedge = callTimeout
	}
	var uncertain atomic.Bool
	body, err := failoverAfter(ctx, targets, hedge, func(ctx context.Context, endpoint string) ([]byte, error) {
		var connected atomic.Bool
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
		body, err := c.send(ctx, cmp.Or(endpoint, m.awsEndpoint(r.region)), r.region, credentials, m)
		if err == nil {
			return body, nil
		}
		if m.write && connected.Load() && !changedNothing(err) {
			uncertain.Store(true)
		}
		return nil, &endpointError{err, endpoint}
	})
	if err != nil {
		return c.withOutcome(r.explain(err), uncertain.Load())
	}
	defer clear(body)
	for _, out := range outs {
		if out != nil && m.decode(body, out) != nil { // the error could quote a secret
			return c.withOutcome(&Error{message: "the response to " + r.action + " is malformed"}, m.write)
		}
	}
	return nil
}

// send makes one attempt.
func (c *Client) send(ctx context.Context, endpoint, region string, credentials aws.Credentials, m message) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, cmp.Or(m.method, http.MethodPost), strings.TrimSuffix(endpoint, "/")+m.path, bytes.NewReader(m.body))
	if err != nil {
		return nil, err
	}
	request.Header, request.GetBody = m.header.Clone(), nil // without GetBody, no redirect receives the body
	sum := sha256.Sum256(m.body)
	if err := v4.NewSigner().SignHTTP(ctx, credentials, request, hex.EncodeToString(sum[:]), m.name, region, time.Now()); err != nil {
		return nil, err
	}
	response, err := staleDetector{c.api.Options().HTTPClient}.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponse))
	// Without a request ID, a success could be any web server's, and a write would be lost.
	if err == nil && (response.StatusCode != http.StatusOK || response.Header.Get("X-Amzn-Requestid") == "") {
		err = refusal(response, body)
	}
	return body, err
}

// changedNothing reports whether a failed attempt is known to have had no effect.
func changedNothing(err error) bool {
	response, answered := errors.AsType[*smithyhttp.ResponseError](err)
	return answered && (response.HTTPStatusCode() < http.StatusInternalServerError || response.HTTPStatusCode() == http.StatusServiceUnavailable)
}

// NewToken returns a random idempotency token.
func NewToken() string {
	var id [16]byte
	rand.Read(id[:])
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}
