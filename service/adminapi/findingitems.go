package adminapi

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/teamclaims"
)

// reviewSections are the kinds of records that can have findings. Markers hold an index into this
// list, and the next page may come from a node of another release, so only append to it.
var reviewSections = []func(*findingsPage) bool{
	reviewSection(func(k *fsm.Key) string { return k.Account }, keyItems),
	reviewSection(func(i *fsm.Identity) string { return i.Account }, identityItems),
	reviewSection(func(m *fsm.ManagedPolicy) string { return m.Account }, managedPolicyItems),
	reviewSection(func(g *fsm.Grant) string { return g.Account }, grantItems),
	reviewSection(func(s *fsm.XKSProxyStore) string { return s.Account }, keyStoreItems),
	reviewSection(func(o *fsm.OpenIDProvider) string { return o.Account }, providerItems),
	reviewSection(func(c *fsm.KMIPClient) string { return c.Account }, kmipClientItems),
	reviewSection(func(s *fsm.Secret) string { return s.Account }, secretItems),
	reviewSection(func(p *fsm.Parameter) string { return p.Account }, parameterItems),
}

// A reviewItem is the unit of work of a review: one policy, grant, key store or provider.
type reviewItem struct {
	resource, kind, name string // as in wire.AccessFinding
	find                 func() []iam.Finding
}

// trustPolicy returns the find function of a role's trust policy. For a team, it adds the repair command.
func (p *findingsPage) trustPolicy(role *fsm.Identity) func() []iam.Finding {
	return func() []iam.Finding {
		found := p.policies.of(p.view, policyID{hash: role.Trust, kind: iam.TrustPolicy})
		team, hasPrefix := strings.CutPrefix(role.Name, awstypes.TeamPrefix)
		if !hasPrefix || role.Path != awstypes.TeamPath {
			return found
		}
		found = slices.Clone(found) // roles with the same policy share the cached findings
		for i := range found {
			if found[i].Code == iam.FindingUnverifiedEmail {
				found[i].Detail += " " + teamclaims.Repair(role.Account, team)
			}
		}
		return found
	}
}

// identityPolicy returns the find function of an identity policy, whose findings depend on the account's replicas.
func (p *findingsPage) identityPolicy(hash [32]byte, account string) func() []iam.Finding {
	return func() []iam.Finding {
		if p.replication == nil {
			p.replication = replicationByAccount(p.view.Snapshot())
		}
		return p.policies.of(p.view, policyID{hash: hash, kind: iam.IdentityPolicy, replication: p.replication[account]})
	}
}

// keyPolicy returns the find function of a key policy, whose statements may name another key by mistake.
func (p *findingsPage) keyPolicy(k *fsm.Key) func() []iam.Finding {
	return func() []iam.Finding {
		id := policyID{hash: k.PolicyHash, kind: iam.KeyPolicy}
		if text, _ := p.lookup().PolicyText(k.PolicyHash); strings.Contains(text, ":key/") {
			id.keyARN = k.ARN()
		}
		found := p.policies.of(p.view, id)
		p.cleanKeyPolicies[k.PolicyHash] = len(found) == 0 && id.keyARN == ""
		return found
	}
}

func keyItems(p *findingsPage, k *fsm.Key) []reviewItem {
	tags := p.lookup().Tags(k.Region, k.ID)
	if p.cleanKeyPolicies[k.PolicyHash] && tagItems("", tags) == nil {
		return nil
	}
	policy := reviewItem{k.ARN(), wire.FindingKeyPolicy, "", p.keyPolicy(k)}
	return append([]reviewItem{policy}, tagItems(policy.resource, tags)...)
}

// lookAlikes are the letters that become ASCII when case is ignored: İ, ſ and the Kelvin sign.
const lookAlikes = "\u0130\u017f\u212a"

func tagItems(arn string, tags []fsm.Tag) []reviewItem {
	var found []iam.Finding
	for _, tag := range tags {
		if strings.ContainsAny(tag.Key, lookAlikes) || strings.ContainsAny(tag.Value, lookAlikes) {
			found = append(found, iam.Finding{Code: "look-alike-tag", Detail: fmt.Sprintf("The tag %+q has a look-alike of an ASCII letter. "+
				"In place of that letter, it now satisfies no Allow and every Deny, even for kms:PutKeyPolicy.", tag.Key)})
		}
	}
	if found == nil {
		return nil
	}
	return []reviewItem{{arn, wire.FindingTags, "", func() []iam.Finding { return found }}}
}

func identityItems(p *findingsPage, i *fsm.Identity) (items []reviewItem) {
	arn := i.ARN()
	if i.Kind == fsm.KindRole {
		items = append(items, reviewItem{arn, wire.FindingTrustPolicy, "", p.trustPolicy(i)})
	}
	for _, inline := range i.Inline {
		items = append(items, reviewItem{arn, wire.FindingInlinePolicy, inline.Name, p.identityPolicy(inline.Hash, i.Account)})
	}
	return append(items, tagItems(arn, i.Tags)...)
}

// managedPolicyItems includes the versions that are not in force: any of them can become the default.
func managedPolicyItems(p *findingsPage, m *fsm.ManagedPolicy) (items []reviewItem) {
	for _, v := range m.Versions {
		items = append(items, reviewItem{m.ARN(), wire.FindingPolicyVersion, v.ID, p.identityPolicy(v.Hash, m.Account)})
	}
	return items
}

func grantItems(p *findingsPage, g *fsm.Grant) []reviewItem {
	find := func() []iam.Finding { return optionalFinding(service.GrantFinding(p.lookup(), g, p.compiled)) }
	return []reviewItem{{awstypes.KeyARN(g.Region, g.Account, g.KeyID), wire.FindingGrant, g.ID, find}}
}

func keyStoreItems(p *findingsPage, s *fsm.XKSProxyStore) []reviewItem {
	find := func() []iam.Finding { return optionalFinding(service.KeyStoreFinding(p.lookup(), s)) }
	return []reviewItem{{awstypes.KeyStoreARN(s.Account, s.Name), wire.FindingKeyStore, "", find}}
}

func secretItems(p *findingsPage, s *fsm.Secret) []reviewItem {
	if s.PolicyHash == [32]byte{} {
		return nil
	}
	find := func() []iam.Finding {
		text, _ := p.lookup().PolicyText(s.PolicyHash)
		return inOrder(append(secretFindings(text, s), neverSetFindings(text)...))
	}
	return []reviewItem{{s.ARN(), wire.FindingSecretPolicy, "", find}}
}

// secretFindings reviews the policy of a secret.
func secretFindings(text string, s *fsm.Secret) []iam.Finding {
	policy, err := iam.Parse(text, iam.ResourcePolicy)
	switch {
	case err != nil:
		return nil
	case s.Primary != "":
		return append(policy.SecretFindings(), policy.ReplicaFindings()...)
	}
	var replicas []string
	for _, replica := range s.Replicas {
		replicas = append(replicas, replica.Region)
	}
	related := append(s.FormerPrimaries.Names(), replicas...)
	found := append(policy.SecretFindings(), policy.OtherRegionFindings(s.ARN(), related)...)
	return append(found, policy.RemovalFindings([]string{s.Region}, replicas)...)
}

func parameterItems(p *findingsPage, parameter *fsm.Parameter) []reviewItem {
	if parameter.Share.ID == "" {
		return nil
	}
	find := func() []iam.Finding {
		text, _ := p.lookup().PolicyText(parameter.Share.Hash)
		return inOrder(append(iam.SharingFindings(text), neverSetFindings(text)...))
	}
	return []reviewItem{{parameter.ARN(), wire.FindingParameterPolicy, "", find}}
}

func optionalFinding(f service.Finding, found bool) []iam.Finding {
	if !found {
		return nil
	}
	return []iam.Finding{{Code: f.Code, Detail: f.Detail}}
}

func providerItems(p *findingsPage, o *fsm.OpenIDProvider) []reviewItem {
	find := func() []iam.Finding {
		var urls []string
		for _, other := range p.view.OpenIDProviders(o.Account) {
			urls = append(urls, other.URL)
		}
		keys := sharedConditionKeys(o.URL, urls)
		if keys == "" {
			return nil
		}
		detail := keys + " An Allow with a condition on such a claim no longer applies, and a Deny always does."
		return []iam.Finding{{Code: "ambiguous-provider", Detail: detail}}
	}
	return []reviewItem{{o.ARN(), wire.FindingOIDCProvider, "", find}}
}

// sharedConditionKeys describes which claims of a provider share their condition keys with a
// service or another provider, given the URLs of all providers in its account. It returns "" if
// there are none.
func sharedConditionKeys(url string, urls []string) string {
	own := strings.ToLower(url)
	if awstypes.IsServicePrefix(own) {
		return "Its claims have the condition keys of the service " + own + "."
	}
	if slices.Contains(iam.AmbiguousProviders(urls), url) {
		return "Its claims share their condition keys with a provider whose URL differs only in case."
	}
	for _, other := range urls {
		if rest, extends := strings.CutPrefix(strings.ToLower(other), own+":"); extends {
			return fmt.Sprintf("Claims whose names start with %q have the condition keys of the provider %s.", rest+":", other)
		}
	}
	return ""
}
