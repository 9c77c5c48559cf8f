package kmsclient

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"
	"uuid"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/wire/admin"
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

// Do calls one of kmsd's own operations. in may be nil if no member is set, and the response is never nil.
// A write whose outcome is unknown is not repeated.
func (c *Client) Do[In, Out any](ctx context.Context, op admin.Op[In, Out], in *In) (*Out, error) {
	return c.callAdmin(ctx, op, in, false)
}

// callAdmin is Do. With repeat, it repeats a write that the cluster applies only once.
func (c *Client) callAdmin[In, Out any](ctx context.Context, op admin.Op[In, Out], in *In, repeat bool) (*Out, error) {
	out := new(Out)
	path, body, err := op.Encode(in)
	if err != nil {
		return out, err
	}
	m := message{
		name: admin.ServiceName, Method: op.Method, Path: path, Service: admin.ServiceName, Effect: transport.Write, Costly: true,
		Header: http.Header{"Content-Type": {"application/json"}}, Body: body,
	}
	switch {
	case !op.Effect.Changes():
		m.Effect = transport.Read
	case repeat && op.Effect == admin.WritesOnce:
		m.Effect = transport.DeduplicatedWrite
		m.identify()
	}
	return out, c.exchange(ctx, request{service: m.name, action: op.Path}, m, out)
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
