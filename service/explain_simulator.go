package service

import (
	"context"
	"maps"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// Simulation is the input of IAM's policy simulator: the policies and the caller.
type Simulation struct {
	// Source is the user, group or role whose policies are evaluated. If it is nil, only Policies
	// are.
	Source *fsm.Identity
	// Caller is the user or role that calls as if it had these policies. It defaults to Source.
	Caller *fsm.Identity
	// Policies are identity policies in addition to those of Source.
	Policies []string
	// Boundary, unless it is empty, replaces the permissions boundary of Source.
	Boundary string
	// ResourcePolicy is the policy of every resource, evaluated like a key policy. If it is empty,
	// only identity policies apply. Owner is the account of resources whose ARN has none.
	ResourcePolicy, Owner string
	// Context has condition keys in lower case, like Question.Context.
	Context map[string][]string
}

// A PolicySource is a policy that a simulation evaluates.
type PolicySource struct {
	// ID is the name of an inline policy, the ARN of a managed one, or PolicyInputList.1.
	ID string
	// Type is a value from IAM's API model: user, group, role, aws-managed, user-managed, resource
	// or none.
	Type string
	Text string
}

// Simulator evaluates the policies of a Simulation in the same way as for real calls. It is valid
// only during its Request.
type Simulator struct {
	call     *Request
	subject  iam.Subject
	resource *iam.Policy
	sources  map[string]PolicySource // by their names in decisions
	owner    string
}

// Simulated is the result of simulating one action on one resource.
type Simulated struct {
	iam.Decision
	// Decisive is the policy whose statement decided; nil without one.
	Decisive *PolicySource
	// Missing are the condition keys that policies asked for and that have no value, in order. The
	// list ends at 256 KiB, and ShortKeyName shortens each name.
	Missing []string
	// Bounded is set if there is a permissions boundary, and InBounds if that allows the action.
	Bounded, InBounds bool
}

// Simulator compiles the policies of a simulation, and moves the call to the pool for slow work
// (UseSlowPool). It returns InvalidInput for a malformed policy, or ThrottlingException if it gets no
// slot.
func (r *Request) Simulator(ctx context.Context, sim *Simulation) (*Simulator, error) {
	if err := r.UseSlowPool(ctx); err != nil {
		return nil, err
	}
	given := maps.Clone(sim.Context)
	if given == nil {
		given = map[string][]string{}
	}
	s := &Simulator{sources: map[string]PolicySource{}, owner: sim.Owner}
	caller := sim.Caller
	if caller == nil && sim.Source != nil && sim.Source.Kind != fsm.KindGroup {
		caller = sim.Source
	}
	principal := awstypes.Principal{Type: awstypes.PrincipalUser, Account: r.Principal.Account}
	if caller != nil {
		principal = callerOf(caller, "")
	} else {
		for _, name := range []string{"aws:username", "aws:userid", "aws:principalarn"} {
			if _, ok := given[name]; !ok {
				given[name] = nil // absent
			}
		}
	}
	s.call = &Request{
		Call: &Call{Principal: principal}, View: r.View, Now: r.Now, service: r.service, op: new(Operation),
		simulated: &simulatedContext{given: given},
	}
	if caller != nil {
		s.call.tags = caller.Tags
	}
	s.subject.Principal = &s.call.Principal
	if err := s.addSource(sim.Source); err != nil {
		return nil, err
	}
	return s, s.addInput(sim)
}

// addSource adds the policies that a user, group or role has.
func (s *Simulator) addSource(source *fsm.Identity) error {
	if source == nil {
		return nil
	}
	view, service := s.call.View, s.call.service
	if err := service.attach(view, &s.subject, source); err != nil {
		return err
	}
	holders := []*fsm.Identity{source}
	for _, id := range source.Groups {
		group, _ := view.Identity(id) // it exists: attach has read it
		holders = append(holders, group)
	}
	for _, holder := range holders {
		for _, inline := range holder.Inline {
			text, _ := view.PolicyText(inline.Hash)
			s.sources[holder.ARN()+" "+inline.Name] = PolicySource{inline.Name, kindNames[holder.Kind], text}
		}
	}
	return nil
}

var kindNames = map[fsm.IdentityKind]string{fsm.KindUser: "user", fsm.KindGroup: "group", fsm.KindRole: "role"}

// addInput adds the policies that came with the call.
func (s *Simulator) addInput(sim *Simulation) error {
	for i, text := range sim.Policies {
		name := "PolicyInputList." + strconv.Itoa(i+1)
		p, err := inputPolicy(text, iam.IdentityPolicy)
		if err != nil {
			return err
		}
		s.subject.Identity = append(s.subject.Identity, iam.Attached{Policy: p, Name: name})
		s.sources[name] = PolicySource{name, "none", text}
	}
	if sim.Boundary != "" {
		const name = "PermissionsBoundaryPolicyInputList.1"
		p, err := inputPolicy(sim.Boundary, iam.IdentityPolicy)
		if err != nil {
			return err
		}
		s.subject.Boundary = iam.Attached{Policy: p, Name: name}
		s.sources[name] = PolicySource{name, "none", sim.Boundary}
	}
	if sim.ResourcePolicy == "" {
		return nil
	}
	bound, err := BindPolicy(s.call.View, sim.ResourcePolicy)
	if err == nil {
		s.resource, err = iam.Parse(bound, iam.KeyPolicy)
	}
	s.sources[""] = PolicySource{"ResourcePolicy", "resource", sim.ResourcePolicy}
	return badInput(err)
}

func inputPolicy(text string, kind iam.Kind) (*iam.Policy, error) {
	p, err := iam.Parse(text, kind)
	return p, badInput(err)
}

// badInput converts a policy error to the simulator's InvalidInput.
func badInput(err error) error {
	if err == nil {
		return nil
	}
	e, _ := awstypes.AsError(err)
	return &awstypes.Error{Code: awstypes.CodeInvalidInput, Message: e.Message}
}

// Decide decides an action on a resource, which is an ARN or "*".
func (s *Simulator) Decide(action, resource string) Simulated {
	arn, _ := awstypes.ParseARN(resource)
	account := arn.Account
	if !awstypes.ValidAccount(account) {
		account = s.owner
	}
	c := s.call
	c.simulated.absent = map[string]bool{}
	request := c.prepare(action, &Resource{ARN: resource, region: arn.Region}, noConditions)
	request.Account = account
	request.Limiter = nil // the call already has a slot for slow work
	var out Simulated
	if s.resource != nil {
		out.Decision = iam.AuthorizeKey(&s.subject, request, s.resource, true)
	} else {
		out.Decision = iam.AuthorizeIdentity(&s.subject, request)
	}
	if out.Decided() {
		source := s.source(out.Policy)
		out.Decisive = &source
	}
	if b := s.subject.Boundary.Policy; b != nil {
		allows, denies := b.Effects(request, &s.subject)
		out.Bounded, out.InBounds = true, allows && !denies
	}
	out.Missing = keyNames(c.simulated.absent)
	return out
}

// source returns the policy that decisions refer to by name.
func (s *Simulator) source(name string) PolicySource {
	if found, ok := s.sources[name]; ok {
		return found
	}
	if p, ok := iam.AWSManaged(name); ok {
		return PolicySource{name, "aws-managed", p.Text}
	}
	text, _ := s.call.View.PolicyText(s.call.managedHash(name))
	return PolicySource{name, "user-managed", text}
}

// SameAccount returns the user, group or role with the ARN, if it exists in the caller's account.
func (r *Request) SameAccount(text string) (*fsm.Identity, bool) {
	arn, ok := awstypes.ParseARN(text)
	kind, name, _ := strings.Cut(arn.Resource, "/")
	if !ok || arn.Service != "iam" || arn.Account != r.Principal.Account || kinds[kind] == 0 {
		return nil, false
	}
	i, ok := identityNamed(r.View, arn.Account, kinds[kind], name)
	return i, ok && i.ARN() == text
}
