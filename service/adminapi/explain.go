package adminapi

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// explainOps returns the operations with which an operator examines authorization decisions. Their
// responses can show policies of any account, which no other admin operation does. The audit record
// has only the names of the condition keys, because their values may come from confidential
// encryption contexts.
func explainOps() []*service.Row {
	return []*service.Row{
		service.Op[wire.ExplainRequest, wire.ExplainResponse]{
			Traits: service.Traits{Service: wire.ServiceName, Name: "Explain", Operator: "kmsd:Explain"},
			Params: func(in *wire.ExplainRequest, p *audit.Params) {
				p.String("principalArn", in.Principal)
				p.String("action", in.Action)
				p.String("resource", in.Resource)
				p.OptString("account", in.Account)
				p.OptString("region", in.Region)
				p.Strings("contextKeys", slices.Sorted(maps.Keys(in.Context)))
				p.OptString("sessionPolicy", in.SessionPolicy)
				p.OptString("grantId", in.GrantID)
			},
			Read: explain,
		}.Row(),
		service.Op[wire.ExplainAllowedRequest, wire.ExplainAllowedResponse]{
			Traits: service.Traits{Service: wire.ServiceName, Name: "ExplainAllowed", Operator: "kmsd:ExplainAllowed"},
			Params: func(in *wire.ExplainAllowedRequest, p *audit.Params) {
				p.String("action", in.Action)
				p.String("resource", in.Resource)
				p.OptString("account", in.Account)
				p.OptString("region", in.Region)
				p.Strings("contextKeys", slices.Sorted(maps.Keys(in.Context)))
				p.OptString("grantId", in.GrantID)
				p.OptString("marker", in.Marker)
			},
			Read: listAllowed,
		}.Row(),
	}
}

// contextPrefix starts the condition keys of pairs of the encryption context.
const contextPrefix = "kms:EncryptionContext:"

func explain(_ context.Context, r *service.Request, in *wire.ExplainRequest) (*wire.ExplainResponse, error) {
	q := question(in.Action, in.Resource, in.Account, in.Region, in.Context)
	q.Principal, q.SessionPolicy, q.GrantID = in.Principal, orEmpty(in.SessionPolicy), orEmpty(in.GrantID)
	e, err := r.Explain(q)
	if err != nil {
		return nil, err
	}
	p, d := &e.Principal, &e.Decision
	out := &wire.ExplainResponse{
		Allowed: d.Allowed, Explicit: d.Decided(), Ground: d.Ground.String(), Message: e.Message,
		Principal: wire.PrincipalSeen{Type: string(p.Type), ARN: p.ARN, UniqueID: p.UniqueID},
		Action:    e.Action, Resource: e.Resource, Policies: []wire.PolicySay{}, AbsentKeys: e.Absent, Unbounded: e.Unbounded,
	}
	for i := range e.Consulted {
		c := &e.Consulted[i]
		out.Policies = append(out.Policies, wire.PolicySay{Kind: policyKinds[c.Kind], Policy: c.Name, Holder: c.Holder, Allows: c.Allows, Denies: c.Denies})
	}
	if c := e.Decisive; c != nil {
		out.Statement = &wire.Statement{Policy: c.Name, Holder: c.Holder, Index: d.Statement, Sid: d.Sid, Text: json.RawMessage(e.Statement)}
	}
	if g := e.Grant; g != nil {
		out.Grant = &wire.GrantSeen{ID: g.ID, Name: g.Name, Grantee: e.Grantee, Operations: g.Operations.Names()}
	}
	return out, nil
}

// question builds the part of the query that both operations share.
func question(action, resource string, account, region *string, context map[string][]string) *service.Question {
	q := &service.Question{Action: action, Resource: resource, Context: make(map[string][]string, len(context)), EncryptionContext: map[string]string{}}
	q.Account, q.Region = orEmpty(account), orEmpty(region)
	for key, values := range context {
		q.Context[strings.ToLower(key)] = values
		if name := key[min(len(key), len(contextPrefix)):]; len(values) == 1 && strings.EqualFold(key[:len(key)-len(name)], contextPrefix) {
			q.EncryptionContext[name] = values[0]
		}
	}
	return q
}

func orEmpty(member *string) string {
	if member == nil {
		return ""
	}
	return *member
}

func listAllowed(ctx context.Context, r *service.Request, in *wire.ExplainAllowedRequest) (*wire.ExplainAllowedResponse, error) {
	q := question(in.Action, in.Resource, in.Account, in.Region, in.Context)
	q.GrantID = orEmpty(in.GrantID)
	page, err := r.Who(ctx, q, orEmpty(in.Marker))
	if err != nil {
		return nil, err
	}
	out := &wire.ExplainAllowedResponse{
		Action: page.Action, Resource: page.Resource, Allowed: make([]wire.AllowedPrincipal, len(page.Allowed)), NextMarker: page.Next,
	}
	for i := range page.Allowed {
		a := &page.Allowed[i]
		p := &a.Principal
		out.Allowed[i] = wire.AllowedPrincipal{Principal: wire.PrincipalSeen{Type: string(p.Type), ARN: p.ARN, UniqueID: p.UniqueID}, If: a.If}
		if c := a.Decisive; c != nil {
			out.Allowed[i].Statement = &wire.StatementRef{Policy: c.Name, Holder: c.Holder, Index: a.Decision.Statement, Sid: a.Decision.Sid}
		}
		if a.Grant != nil {
			out.Allowed[i].GrantID = a.Grant.ID
		}
	}
	return out, nil
}

var policyKinds = map[service.PolicyKind]string{
	service.KindIdentity: wire.PolicyIdentity, service.KindBoundary: wire.PolicyBoundary, service.KindKey: wire.PolicyKey, service.KindTrust: wire.PolicyTrust,
	service.KindSession: wire.PolicySession, service.KindResource: wire.PolicyResource,
}
