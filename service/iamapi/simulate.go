package iamapi

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/iam"
)

// simulateOps are the operations of IAM's policy simulator. Their records have no policies and
// no values of condition keys, which can be parts of encryption contexts.
func simulateOps() []*service.Operation {
	return []*service.Operation{
		iamOp("SimulatePrincipalPolicy", service.Op[wire.SimulatePrincipalPolicyRequest, wire.SimulatePrincipalPolicyResponse]{
			On: onPrincipal(func(in *wire.SimulatePrincipalPolicyRequest) string { return in.PolicySourceArn }),
			Params: func(in *wire.SimulatePrincipalPolicyRequest, p *audit.Params) {
				p.String("policySourceArn", in.PolicySourceArn)
				recordSimulation(p, in.ActionNames, in.ResourceArns, pager{marker: in.Marker, maxItems: in.MaxItems})
			},
			Read: simulatePrincipalPolicy,
		}),
		iamOp("SimulateCustomPolicy", service.Op[wire.SimulateCustomPolicyRequest, wire.SimulateCustomPolicyResponse]{
			Params: func(in *wire.SimulateCustomPolicyRequest, p *audit.Params) {
				recordSimulation(p, in.ActionNames, in.ResourceArns, pager{marker: in.Marker, maxItems: in.MaxItems})
			},
			Read: simulateCustomPolicy,
		}),
	}
}

func recordSimulation(p *audit.Params, actions, resources []string, page pager) {
	p.Strings("actionNames", actions)
	if resources != nil {
		p.Strings("resourceArns", resources)
	}
	page.record(p)
}

func simulatePrincipalPolicy(ctx context.Context, r *service.Request, in *wire.SimulatePrincipalPolicyRequest) (*wire.SimulatePrincipalPolicyResponse, error) {
	source, ok := r.SameAccount(in.PolicySourceArn)
	if !ok {
		return nil, noSuch("The entity " + in.PolicySourceArn + " cannot be found.")
	}
	if in.PolicyExclusionList != nil {
		return nil, invalidInput("PolicyExclusionList is not supported.")
	}
	s := simulation{
		Source: source, Policies: in.PolicyInputList, boundaries: in.PermissionsBoundaryPolicyInputList,
		actions: in.ActionNames, resources: in.ResourceArns, resourcePolicy: in.ResourcePolicy, owner: in.ResourceOwner, caller: in.CallerArn,
		entries: in.ContextEntries, page: pager{list: "SimulatePrincipalPolicy " + in.PolicySourceArn, marker: in.Marker, maxItems: in.MaxItems},
	}
	out, err := s.run(ctx, r)
	return (*wire.SimulatePrincipalPolicyResponse)(out), err
}

func simulateCustomPolicy(ctx context.Context, r *service.Request, in *wire.SimulateCustomPolicyRequest) (*wire.SimulateCustomPolicyResponse, error) {
	if in.OrderedOrganizationPolicyInputList != nil {
		return nil, invalidInput("OrderedOrganizationPolicyInputList is not supported.")
	}
	s := simulation{
		Policies: in.PolicyInputList, boundaries: in.PermissionsBoundaryPolicyInputList,
		actions: in.ActionNames, resources: in.ResourceArns, resourcePolicy: in.ResourcePolicy, owner: in.ResourceOwner, caller: in.CallerArn,
		entries: in.ContextEntries, page: pager{list: "SimulateCustomPolicy", marker: in.Marker, maxItems: in.MaxItems},
	}
	return s.run(ctx, r)
}

// simulation holds the parameters that both operations share.
type simulation struct {
	service.Simulation
	boundaries, actions, resources []string
	resourcePolicy, owner, caller  *string
	entries                        []wire.ContextEntry
	page                           pager
}

// simulateTime limits the time spent on one page, because a caller can ask for as many decisions as
// fit into a request.
const simulateTime = 50 * time.Millisecond

// run evaluates each action on each resource. The response has one result per action. If an
// action's resources exceed the page's time or size limit, the action is listed again on the next
// page with the remaining resources.
func (s *simulation) run(ctx context.Context, r *service.Request) (*wire.SimulateCustomPolicyResponse, error) {
	if err := s.complete(r); err != nil {
		return nil, err
	}
	first, err := s.first()
	if err != nil {
		return nil, err
	}
	simulator, err := r.Simulator(ctx, &s.Simulation)
	if err != nil {
		return nil, err
	}
	out := &wire.SimulateCustomPolicyResponse{EvaluationResults: []wire.EvaluationResult{}}
	var budget service.PageLimit
	began, all := time.Now(), len(s.actions)*len(s.resources)
	n := first
	for ; n < all; n++ {
		action, resource := s.actions[n/len(s.resources)], s.resources[n%len(s.resources)]
		isNew := n == first || n%len(s.resources) == 0
		if n > first && (isNew && len(out.EvaluationResults) == s.page.limit() || time.Since(began) > simulateTime) {
			break
		}
		d := simulator.Decide(action, resource)
		result := resourceResult(resource, &d)
		fits := budget.Take(action, result, result) // the action's result can repeat all of it
		if !fits {
			break
		}
		if isNew {
			out.EvaluationResults = append(out.EvaluationResults, wire.EvaluationResult{EvalActionName: action, EvalResourceName: new("*")})
		}
		addResult(&out.EvaluationResults[len(out.EvaluationResults)-1], &result)
	}
	out.IsTruncated, out.Marker = s.page.end(n < all, strconv.Itoa(n))
	return out, nil
}

// complete checks the parameters and fills the Simulation. Errors: InvalidInput, NoSuchEntity.
func (s *simulation) complete(r *service.Request) error {
	if len(s.boundaries) > 1 {
		return invalidInput("Only one permissions boundary can be simulated.")
	}
	for _, text := range s.boundaries {
		s.Boundary = text
	}
	if len(s.resources) == 0 {
		s.resources = []string{"*"}
	}
	for _, resource := range s.resources {
		if _, ok := awstypes.ParseARN(resource); !ok && resource != "*" {
			return invalidInput("Resource " + resource + " must be in ARN format or \"*\".")
		}
	}
	for _, action := range s.actions {
		if vendor, name, ok := strings.Cut(action, ":"); !ok || vendor == "" || name == "" {
			return invalidInput("Action " + action + " must have the prefix of its service, such as iam:CreateUser.")
		}
	}
	s.Context = map[string][]string{}
	for _, e := range s.entries {
		if e.ContextKeyName == nil {
			return invalidInput("A context entry has no ContextKeyName.")
		}
		name := strings.ToLower(*e.ContextKeyName)
		if _, twice := s.Context[name]; twice {
			return invalidInput("The context key " + *e.ContextKeyName + " stands twice.")
		}
		s.Context[name] = e.ContextKeyValues
	}
	return s.completeCaller(r)
}

// completeCaller determines the simulated caller and the owner of the resources.
func (s *simulation) completeCaller(r *service.Request) error {
	s.Owner = r.Principal.Account
	if s.owner != nil {
		s.Owner = strings.TrimSuffix(strings.TrimPrefix(*s.owner, "arn:aws:iam::"), ":root")
		if !awstypes.ValidAccount(s.Owner) {
			return invalidInput("ResourceOwner " + *s.owner + " is not an account.")
		}
	}
	caller := s.Source
	if s.caller != nil {
		i, ok := r.SameAccount(*s.caller)
		if !ok {
			return invalidInput("CallerArn " + *s.caller + " is not a user, group or role of this account.")
		}
		caller = i
		if i.Kind != fsm.KindGroup {
			s.Caller = i
		}
	}
	if s.resourcePolicy == nil {
		return nil
	}
	if caller == nil || caller.Kind == fsm.KindGroup {
		return invalidInput("With a ResourcePolicy, CallerArn must be the ARN of a user or a role.")
	}
	s.ResourcePolicy = *s.resourcePolicy
	return nil
}

// first returns where the page begins, counted in pairs of an action and a resource.
func (s *simulation) first() (int, error) {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q", s.actions, s.resources))
	s.page.list += " " + string(sum[:])
	after, err := s.page.after()
	if err != nil || after == "" {
		return 0, err
	}
	n, err := strconv.Atoi(after)
	if err != nil || n < 0 {
		return 0, invalid("Invalid Marker.")
	}
	return n, nil
}

// The decisions in the API model, from the least to the most restrictive.
var decisions = []string{"allowed", "implicitDeny", "explicitDeny"}

func decisionOf(d *service.Simulated) string {
	switch {
	case d.Allowed:
		return decisions[0]
	case d.Explicit:
		return decisions[2]
	}
	return decisions[1]
}

// resourceResult shows the decision on one resource.
func resourceResult(resource string, d *service.Simulated) wire.ResourceSpecificResult {
	out := wire.ResourceSpecificResult{
		EvalResourceName: resource, EvalResourceDecision: decisionOf(d),
		MatchedStatements: []wire.Statement{}, MissingContextValues: d.Missing,
	}
	if d.Decisive != nil {
		out.MatchedStatements = append(out.MatchedStatements, matchedStatement(d.Decisive, d.Statement))
	}
	if d.Bounded {
		out.PermissionsBoundaryDecisionDetail = &wire.PermissionsBoundaryDecisionDetail{AllowedByPermissionsBoundary: &d.InBounds}
	}
	return out
}

// addResult adds the decision on one resource to the result of its action, which has the most
// restrictive decision and the statements that made it.
func addResult(e *wire.EvaluationResult, r *wire.ResourceSpecificResult) {
	if r.EvalResourceName != "*" {
		e.ResourceSpecificResults = append(e.ResourceSpecificResults, *r)
	}
	decision, matched, bounds := r.EvalResourceDecision, r.MatchedStatements, r.PermissionsBoundaryDecisionDetail
	switch worse := slices.Index(decisions, decision) - slices.Index(decisions, e.EvalDecision); {
	case e.EvalDecision == "" || worse > 0:
		e.EvalDecision, e.MatchedStatements = decision, matched
	case worse == 0:
		for _, m := range matched {
			if !slices.ContainsFunc(e.MatchedStatements, func(other wire.Statement) bool { return sameStatement(&m, &other) }) {
				e.MatchedStatements = append(slices.Clip(e.MatchedStatements), m)
			}
		}
	}
	if bounds != nil && (e.PermissionsBoundaryDecisionDetail == nil || !*bounds.AllowedByPermissionsBoundary) {
		e.PermissionsBoundaryDecisionDetail = bounds
	}
	e.MissingContextValues = append(e.MissingContextValues, r.MissingContextValues...)
	slices.Sort(e.MissingContextValues)
	e.MissingContextValues = slices.Compact(e.MissingContextValues)
}

func sameStatement(a, b *wire.Statement) bool {
	return *a.SourcePolicyId == *b.SourcePolicyId && *a.StartPosition.Line == *b.StartPosition.Line && *a.StartPosition.Column == *b.StartPosition.Column
}

// matchedStatement identifies a statement by its policy and its position in that policy.
func matchedStatement(source *service.PolicySource, index int) wire.Statement {
	from, to := iam.StatementSpan(source.Text, index)
	return wire.Statement{
		SourcePolicyId: &source.ID, SourcePolicyType: source.Type, StartPosition: position(source.Text, from), EndPosition: position(source.Text, to),
	}
}

// position is a line and a column, both from 1.
func position(text string, offset int) *wire.Position {
	before := text[:offset]
	line, column := strings.Count(before, "\n")+1, offset-strings.LastIndexByte(before, '\n')
	return &wire.Position{Line: &line, Column: &column}
}
