package service

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// warnOfUnknownARNs adds a warning for each value of aws:PrincipalArn in a Deny that nobody in the caller's account has.
// That principal may be created later, unless the account has its name under another path. Only that counts as an
// ineffective Deny, and only for a value that the stored policy lacks, so that it never blocks another edit.
func (c *policyCheck) warnOfUnknownARNs(kind iam.Kind, stored string) {
	denied, old := iam.DeniedARNs(c.text, kind), iam.DeniedARNs(stored, kind)
	var mistaken, unknown []iam.Finding
	for _, d := range denied {
		actual, isOurs := c.r.principalNamedLike(d.ARN)
		if !isOurs {
			continue
		}
		samePath := strings.EqualFold(actual, d.ARN)
		deniesActual := slices.ContainsFunc(denied, func(other iam.DeniedARN) bool {
			return other.Statement == d.Statement && other.ARN == actual
		})
		if deniesActual || (samePath && d.IgnoresCase) {
			continue
		}
		f := iam.Finding{Statement: d.Statement, Detail: fmt.Sprintf("The Deny of %.200q has no effect, because no user or role has that ARN.", d.ARN)}
		if actual != "" {
			f.Detail += " The one with that name is " + actual + "."
		} else if strings.Count(d.ARN, "/") == 1 {
			f.Detail += " An application's ARN has the path /kmsd-app/, and a person's has /kmsd-user/."
		}
		f.Detail += fmt.Sprintf(" It is statement %d.", d.Statement)
		isNew := !slices.ContainsFunc(old, func(other iam.DeniedARN) bool { return other.ARN == d.ARN })
		isSession := strings.Contains(d.ARN, ":assumed-role/")
		if actual != "" && !samePath && !isSession && isNew {
			mistaken = append(mistaken, f)
		} else {
			unknown = append(unknown, f)
		}
	}
	c.addFindings(admin.ProblemIneffectiveDeny, mistaken)
	c.addFindings("UnknownPrincipal", unknown)
}

// principalNamedLike returns the value of aws:PrincipalArn for the user or role with the name in an ARN, or "" if there
// is none. isOurs is false unless the ARN names a user, a role or a role's session in the caller's account.
func (r *Request) principalNamedLike(written string) (actual string, isOurs bool) {
	arn, _ := awstypes.ParseARN(written)
	noun, name, _ := strings.Cut(arn.Resource, "/")
	kind := fsm.KindRole
	switch {
	case arn.Account != r.Principal.Account:
		return "", false
	case noun == "user":
		kind = fsm.KindUser
	case noun == "assumed-role": // a session has its role's ARN
		name, _, _ = strings.Cut(name, "/")
	case noun != "role":
		return "", false
	}
	if identity, exists := identityNamed(r.View, arn.Account, kind, name); exists {
		return identity.ARN(), true
	}
	return "", true
}
