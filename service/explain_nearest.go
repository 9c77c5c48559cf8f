package service

import (
	"strings"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis"
)

// maxAliasesCompared bounds the aliases of a key that are looked for in policies.
const maxAliasesCompared = 50

// nearest returns the statement that comes closest to allowing an implicitly denied call, or nil. It looks
// only at the policies that the explanation lists.
func (x *explainer) nearest() (out *admin.NearestStatement) {
	d := &x.out.Decision
	if d.Allowed || d.Explicit || d.Exceeded {
		return nil
	}
	var best iam.NearMiss
	names, mistake := x.wrongNames()
	for i := range x.out.Consulted {
		c := &x.out.Consulted[i]
		// Within an account, the resource's policy can take the place of an identity policy.
		substitute := d.Ground == iam.ByIdentity && c.ground == iam.ByKeyPolicy && x.arn.Account == x.call.Principal.Account
		if c.ground != d.Ground && !substitute {
			continue
		}
		miss := c.policy.Nearest(&x.call.authzRequest, &x.call.subject, names)
		if !miss.Closer(best) || substitute && miss.Element == "Principal" {
			continue
		}
		best = miss
		out = &admin.NearestStatement{Policy: c.Name, Holder: c.Holder, Index: miss.Statement, Element: miss.Element, ConditionKey: miss.ConditionKey}
		if miss.Misnamed {
			out.Mistake = mistake
		}
	}
	return out
}

// wrongNames returns the ARNs that are often mistaken for the resource's, and the name of that mistake.
func (x *explainer) wrongNames() (arns []string, mistake string) {
	if key := x.call.conditions.key; key != nil {
		aliases, _ := x.call.View.ListKeyAliases(key.Account, key.Region, key.ID, "", maxAliasesCompared)
		for _, alias := range aliases {
			arns = append(arns, awstypes.AliasARN(key.Region, key.Account, alias.Name))
		}
		return arns, admin.MistakeAlias
	}
	if end := strings.LastIndexByte(x.out.Resource, '-'); x.arn.Service == apis.SecretsManager.Name && end > 0 {
		return []string{x.out.Resource[:end]}, admin.MistakeSecretSuffix
	}
	return nil, ""
}
