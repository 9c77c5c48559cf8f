package admin

import (
	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// GeneratePoliciesRequest asks for the policies that kmsd app create or kmsd team create would store.
type GeneratePoliciesRequest struct {
	Rights []WantedRight `json:"rights,omitempty"` // at most 200
	// Trust is set for an application with a role, and Team for a team. A team without groups has an empty one.
	Trust *rights.Trust     `json:"trust,omitempty"`
	Team  *rights.TeamTrust `json:"team,omitempty"`
}

// WantedRight is one value of a flag of kmsd app create.
type WantedRight struct {
	Kind string `json:"kind"` // the flag, such as read-secrets
	ARN  string `json:"arn"`  // as kmsd app show --json prints it
	// KeySpec and KeyUsage narrow the actions on a single key. Without them, it gets those of all types.
	KeySpec  string `json:"keySpec,omitempty"`
	KeyUsage string `json:"keyUsage,omitempty"`
}

// GeneratePoliciesResponse has the policies, and the rights that they give.
type GeneratePoliciesResponse struct {
	Policy      string `json:"policy"`
	TrustPolicy string `json:"trustPolicy,omitempty"`
	// ProviderARN is the OIDC provider that an application's trust policy names.
	ProviderARN string       `json:"providerArn,omitempty"`
	Rights      []GivenRight `json:"rights"`
	// Warnings say what the policy lacks, because IAM has no room for it.
	Warnings []string `json:"warnings,omitempty"`
}

// GivenRight is a resource, or a pattern of resources, in a generated policy.
type GivenRight struct {
	Kind        string   `json:"kind"`
	Description string   `json:"description"` // such as "May read these secrets"
	ARN         string   `json:"arn"`
	Actions     []string `json:"actions,omitempty"` // only for a single key
}

// RecognizePoliciesRequest asks what policies of the caller's account were generated from.
type RecognizePoliciesRequest struct {
	Policies []string `json:"policies"` // 1 to 100, of at most 8,192 characters each
}

// RecognizePoliciesResponse has a result for each policy, in the same order.
type RecognizePoliciesResponse struct {
	Results []RecognizedPolicy `json:"results"`
}

// RecognizedPolicy has the rights in the policy of an application or team, or the tokens that its trust policy admits.
type RecognizedPolicy struct {
	// Generated is false for any other text, such as one that was edited.
	Generated bool              `json:"generated"`
	Rights    []GivenRight      `json:"rights,omitempty"`
	Trust     *rights.Trust     `json:"trust,omitempty"`
	Team      *rights.TeamTrust `json:"team,omitempty"`
	// AdmitsUnverified is set if a team admits email addresses that the provider has not verified.
	AdmitsUnverified bool `json:"admitsUnverified,omitempty"`
}

var (
	ruleRights      = wire.ListRule{Max: 200}
	ruleRightText   = wire.TextRule{Max: 2048, Hidden: true}
	ruleClaim       = wire.TextRule{Max: rights.MaxClaim, Hidden: true}
	ruleClaims      = wire.ListRule{Max: 500, Element: &ruleClaim}
	rulePolicyTexts = wire.ListRule{Min: 1, Max: 100, Element: &wire.TextRule{Max: 8192, Hidden: true}}
)

func (v *GeneratePoliciesRequest) check(c *wire.Checker) {
	c.List("rights", v.Rights != nil, len(v.Rights), &ruleRights)
	for i, right := range v.Rights {
		c.EnterElement("rights", i)
		requiredText(c, "kind", right.Kind, &ruleRightText)
		requiredText(c, "arn", right.ARN, &ruleRightText)
		c.OptionalText("keySpec", &right.KeySpec, &ruleRightText)
		c.OptionalText("keyUsage", &right.KeyUsage, &ruleRightText)
		c.Leave()
	}
	if t := v.Trust; t != nil {
		c.Enter("trust")
		requiredText(c, "issuer", t.Issuer, &ruleClaim)
		requiredText(c, "audience", t.Audience, &ruleClaim)
		requiredText(c, "subject", t.Subject, &ruleClaim)
		c.OptionalText("ref", &t.Ref, &ruleClaim)
		c.Leave()
	}
	if t := v.Team; t != nil {
		c.Enter("team")
		c.OptionalText("issuer", &t.Issuer, &ruleClaim)
		c.Texts("audiences", t.Audiences, &ruleClaims)
		c.OptionalText("claim", &t.Claim, &ruleClaim)
		c.Texts("groups", t.Groups, &ruleClaims)
		c.Texts("requiredClaims", t.RequiredClaims, &ruleClaims)
		c.Leave()
	}
}

func (v *RecognizePoliciesRequest) check(c *wire.Checker) {
	c.Required("policies", v.Policies != nil)
	c.Texts("policies", v.Policies, &rulePolicyTexts)
}

// AppendJSON implements wire.Response.
func (v *GeneratePoliciesResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *RecognizePoliciesResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
