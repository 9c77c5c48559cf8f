package adminapi

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// explainOps returns the operations with which an operator examines authorization decisions. Their
// responses can show policies of any account, which no other admin operation does. The audit record
// has only the names of the condition keys, because their values may come from confidential
// encryption contexts.
func explainOps() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.ExplainRequest, wire.ExplainResponse]{
			Operator: "kmsd:Explain",
			Params:   explainParams,
			Read:     explain,
		}.Serve(wire.Explain),
		service.Op[wire.ExplainAllowedRequest, wire.ExplainAllowedResponse]{
			Operator: "kmsd:ExplainAllowed",
			Params:   allowedParams,
			Read:     listAllowed,
		}.Serve(wire.ExplainAllowed),
	}
}

// contextPrefix starts the condition keys of pairs of the encryption context.
const contextPrefix = "kms:EncryptionContext:"

func explain(_ context.Context, r *service.Request, in *wire.ExplainRequest) (*wire.ExplainResponse, error) {
	return explainResponse(r, explainQuestion(in))
}

func explainQuestion(in *wire.ExplainRequest) *service.Question {
	q := question(in.Action, in.Resource, in.Account, in.Region, in.Context)
	q.Principal, q.SessionPolicy, q.GrantID = in.Principal, orEmpty(in.SessionPolicy), orEmpty(in.GrantID)
	return q
}

func explainResponse(r *service.Request, q *service.Question) (*wire.ExplainResponse, error) {
	e, err := r.Explain(q)
	if err != nil {
		return nil, err
	}
	return showWithAdvice(r, e, q.Resource), nil
}

func showExplanation(e *service.Explanation) *wire.ExplainResponse {
	p, d := &e.Principal, &e.Decision
	out := &wire.ExplainResponse{
		Allowed: d.Allowed, Explicit: d.Decided(), Ground: d.Ground.String(), Message: e.Message, Nearest: e.Nearest,
		Principal: wire.PrincipalSeen{Type: string(p.Type), ARN: p.ARN, UniqueID: p.UniqueID},
		Action:    e.Action, Resource: e.Resource, Policies: []wire.PolicyResult{}, AbsentKeys: e.Absent, Unbounded: e.Unbounded,
		Obstacle: e.Obstacle,
	}
	for i := range e.Consulted {
		c := &e.Consulted[i]
		out.Policies = append(out.Policies, wire.PolicyResult{Kind: policyKinds[c.Kind], Policy: c.Name, Holder: c.Holder, Allows: c.Allows, Denies: c.Denies})
	}
	if c := e.Decisive; c != nil {
		out.Statement = &wire.Statement{Policy: c.Name, Holder: c.Holder, Index: d.Statement, Sid: d.Sid, Text: json.RawMessage(e.Statement)}
	}
	if g := e.Grant; g != nil {
		out.Grant = &wire.GrantSeen{ID: g.ID, Name: g.Name, Grantee: e.Grantee, Operations: g.Operations.Names()}
	}
	if e.Key != nil {
		out.Key = showExplanation(e.Key)
	}
	return out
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
	return allowedResponse(r.Who(ctx, allowedQuestion(in), orEmpty(in.Marker)))
}

func allowedQuestion(in *wire.ExplainAllowedRequest) *service.Question {
	q := question(in.Action, in.Resource, in.Account, in.Region, in.Context)
	q.GrantID = orEmpty(in.GrantID)
	return q
}

func allowedResponse(page *service.AllowedPage, err error) (*wire.ExplainAllowedResponse, error) {
	if err != nil {
		return nil, err
	}
	out := &wire.ExplainAllowedResponse{
		Action: page.Action, Resource: page.Resource, Allowed: make([]wire.AllowedPrincipal, len(page.Allowed)), NextMarker: page.Next,
		Obstacle: page.Obstacle,
	}
	for i := range page.Allowed {
		out.Allowed[i] = showAllowed(&page.Allowed[i])
	}
	return out, nil
}

func showAllowed(a *service.Allowed) wire.AllowedPrincipal {
	p := &a.Principal
	out := wire.AllowedPrincipal{
		Principal: wire.PrincipalSeen{Type: string(p.Type), ARN: p.ARN, UniqueID: p.UniqueID},
		If:        a.If, External: a.External, Statement: statementRef(a.Decisive, a.Decision),
	}
	if a.Grant != nil {
		out.GrantID = a.Grant.ID
	}
	if k := a.Key; k != nil {
		out.Key = &wire.AllowedKey{Resource: k.Resource, Statement: statementRef(k.Decisive, k.Decision)}
		if k.Grant != nil {
			out.Key.GrantID = k.Grant.ID
		}
	}
	return out
}

func statementRef(c *service.Consulted, d iam.Decision) *wire.StatementRef {
	if c == nil {
		return nil
	}
	return &wire.StatementRef{Policy: c.Name, Holder: c.Holder, Index: d.Statement, Sid: d.Sid}
}

var policyKinds = map[service.PolicyKind]string{
	service.KindIdentity: wire.PolicyIdentity, service.KindBoundary: wire.PolicyBoundary, service.KindKey: wire.PolicyKey, service.KindTrust: wire.PolicyTrust,
	service.KindSession: wire.PolicySession, service.KindResource: wire.PolicyResource,
}
