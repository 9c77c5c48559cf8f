package kmsclient

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"
	"uuid"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
)

// Call performs an action such as "kms:CreateKey", and decodes the response into out unless that is
// nil: with encoding/xml from the Result element for IAM and STS, otherwise with encoding/json. An ARN
// in KeyId, SecretId or Name selects the Region.
//
// A write goes to one endpoint at a time. If its outcome is unknown, it is repeated only if kmsd
// deduplicates it.
func (c *Client) Call(ctx context.Context, action string, in Input, out any) error {
	return c.call(ctx, action, in, out)
}

func (c *Client) call(ctx context.Context, action string, in Input, outs ...any) error {
	m, err := encode(action, in)
	if err != nil {
		return err
	}
	isBulkRead := c.bulk != nil && m.Effect == transport.Read
	if !isBulkRead {
		m.identify()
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
	return c.callRoute(ctx, transport.Read, path, in, out)
}

// Post sends a write to one of kmsd's own routes.
func (c *Client) Post(ctx context.Context, path string, in, out any) error {
	return c.callRoute(ctx, transport.Write, path, in, out)
}

func (c *Client) callRoute(ctx context.Context, effect transport.Effect, path string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	m := message{service: service{name: "kmsd"}, Request: transport.Request{
		Method: http.MethodPost, Path: path, Service: "kmsd", Effect: effect, Costly: true,
		Header: http.Header{"Content-Type": {"application/json"}}, Body: body,
	}}
	if effect == transport.DeduplicatedWrite {
		m.identify()
	}
	if in == nil {
		m.Method, m.Body = http.MethodGet, nil
	}
	return c.exchange(ctx, request{service: m.name, action: path}, m, out)
}

func (c *Client) exchange(ctx context.Context, r request, m message, outs ...any) error {
	targets := c.endpointsOf(m.name)
	isRegional := m.storesValues || m.name == "kms"
	if targets.URLs[0] == "" && (c.sources.NoAWS || !isRegional) {
		return &Error{Cause: Misconfigured, message: Target{}.Check().Error()}
	}
	credentials, err := c.prepare(ctx, &r)
	if err != nil {
		return c.withOutcome(err, false)
	}
	if targets.URLs[0] == "" {
		if m.DefaultURL, err = m.awsEndpoint(ctx, r.region); err != nil {
			return &Error{Cause: Misconfigured, message: quoted(err.Error()), err: err}
		}
	}
	if slices.Contains(deduplicated, m.name+":"+r.action) && belongsToAWS(cmp.Or(targets.URLs[0], m.DefaultURL)) {
		m.Effect = transport.Write // AWS ignores the invocation ID, and would create a second key
	}
	m.Header.Set("User-Agent", "kmsd")
	m.Credentials = &credentials
	m.Region = r.region
	m.Bulk = c.bulk
	body, unknown, err := transport.Send(ctx, c.api.Options().HTTPClient, targets, &m.Request)
	if err != nil {
		r.endpoint = targets.Current()
		r.signIn = c.sources.signInCommand()
		if r.key != "" && keyDenied.caused(err) {
			caller, _ := c.Caller(ctx) // it only improves the advice
			r.caller = caller.Arn
		}
		return c.withOutcome(r.explain(err), unknown)
	}
	defer clear(body)
	for _, out := range outs {
		if out != nil && m.decode(body, out) != nil { // the error could quote a secret
			return c.withOutcome(&Error{message: "the response to " + r.action + " is malformed"}, m.Effect != transport.Read)
		}
	}
	return nil
}

// NewToken returns a random idempotency token.
func NewToken() string { return uuid.NewV4().String() }
