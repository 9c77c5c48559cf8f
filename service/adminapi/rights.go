package adminapi

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/policytext"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// translationsPerSecond limits each of the two operations for an account, on each node.
const translationsPerSecond = 20

// rightsOps returns the operations that translate between rights and generated policies. They need no permission,
// because their answers depend only on the request and the caller's account ID.
func rightsOps() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.GeneratePoliciesRequest, wire.GeneratePoliciesResponse]{
			Open: true, Rate: translationsPerSecond,
			Check: checkAdmitted,
			Params: func(in *wire.GeneratePoliciesRequest, p *audit.Params) {
				p.Int("rights", int64(len(in.Rights)))
				p.Bool("team", in.Team != nil)
			},
			Read: generatePolicies,
		}.Serve(wire.GeneratePolicies),
		service.Op[wire.RecognizePoliciesRequest, wire.RecognizePoliciesResponse]{
			Open: true, Rate: translationsPerSecond,
			Params: func(in *wire.RecognizePoliciesRequest, p *audit.Params) { p.Int("policies", int64(len(in.Policies))) },
			Read:   recognizePolicies,
		}.Serve(wire.RecognizePolicies),
	}
}

// checkAdmitted refuses a trust policy that the commands would not write.
func checkAdmitted(in *wire.GeneratePoliciesRequest) error {
	switch {
	case in.Trust != nil && in.Team != nil:
		return invalid("Give either trust or team.")
	case in.Trust != nil && !in.Trust.Valid(), in.Team != nil && !in.Team.Valid():
		return invalid("A trust policy needs an https:// issuer, an audience, and exact claims without wildcards or variables.")
	}
	return nil
}

func generatePolicies(ctx context.Context, r *service.Request, in *wire.GeneratePoliciesRequest) (*wire.GeneratePoliciesResponse, error) {
	if err := r.UseSlowPool(ctx); err != nil {
		return nil, err
	}
	set := rights.None()
	set.ForPeople = in.Team != nil
	for _, right := range in.Rights {
		if !set.Give(right.Kind, right.ARN, rights.KeyType(right.KeySpec, right.KeyUsage)) {
			return nil, invalid("A right has an unknown kind, or an ARN that does not fit its kind.")
		}
	}
	warnings, err := set.Fit()
	if err != nil {
		return nil, invalid(sentence(err.Error()) + ". Keep several values in one secret, or under one prefix.")
	}
	set.ListsKeys = set.ForPeople && set.HasRoomToListKeys()

	out := &wire.GeneratePoliciesResponse{Policy: set.Policy().String(), Rights: givenRights(set)}
	for _, warning := range warnings {
		out.Warnings = append(out.Warnings, sentence(warning))
	}
	switch account := r.Principal.Account; {
	case in.Trust != nil:
		out.TrustPolicy = in.Trust.Policy(account).String()
		out.ProviderARN = in.Trust.ProviderARN(account)
	case in.Team != nil:
		out.TrustPolicy = in.Team.Policy(account).String()
	}
	if policytext.Size(out.TrustPolicy) > policytext.MaxTrustSize {
		return nil, invalid("The trust policy would be too large for IAM. Name fewer groups, or divide them between teams.")
	}
	return out, nil
}

// sentence begins a text of package rights with a capital letter.
func sentence(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

// givenRights lists a set in the order of kmsd app show. The result is not nil.
func givenRights(set rights.Set) []wire.GivenRight {
	list := []wire.GivenRight{}
	for _, arn := range slices.Sorted(maps.Keys(set.Keys)) {
		actions := rights.KeyActions(set.Keys[arn])
		list = append(list, wire.GivenRight{Kind: rights.UseKeys.Flag, Description: "May use these keys", ARN: arn, Actions: actions})
	}
	for _, resource := range rights.Resources {
		for _, k := range rights.KindsOf(resource) {
			for _, arn := range slices.Compact(slices.Sorted(slices.Values(k.Patterns(set)))) {
				list = append(list, wire.GivenRight{Kind: k.Flag, Description: k.Description, ARN: arn})
			}
		}
	}
	return list
}

// quickRecognition is how long RecognizePolicies works before it moves to the pool for slow work.
const quickRecognition = 5 * time.Millisecond

func recognizePolicies(ctx context.Context, r *service.Request, in *wire.RecognizePoliciesRequest) (*wire.RecognizePoliciesResponse, error) {
	out := &wire.RecognizePoliciesResponse{}
	began := time.Now()
	isSlow := false
	for _, text := range in.Policies {
		if ctx.Err() != nil {
			return nil, awstypes.ErrUnavailable
		}
		if !isSlow && time.Since(began) > quickRecognition {
			isSlow = true
			if err := r.UseSlowPool(ctx); err != nil {
				return nil, err
			}
		}
		out.Results = append(out.Results, recognizePolicy(text, r.Principal.Account))
	}
	return out, nil
}

func recognizePolicy(text, account string) wire.RecognizedPolicy {
	if trust := rights.TrustOf(text, account); trust != nil {
		return wire.RecognizedPolicy{Generated: true, Trust: trust}
	}
	if team, generated := rights.TeamTrustOf(text, account); generated {
		return wire.RecognizedPolicy{Generated: true, Team: &team, AdmitsUnverified: team.AdmitsUnverified(text, account)}
	}
	set, generated := rights.Of(text)
	for arn := range set.Keys {
		if !rights.KeyARN.MatchString(arn) { // with its actions, each short text would grow a hundredfold
			return wire.RecognizedPolicy{}
		}
	}
	return wire.RecognizedPolicy{Generated: generated, Rights: givenRights(set)}
}
