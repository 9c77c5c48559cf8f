// Package repair finds the kmsd commands that would allow a denied call. The server adds them to its explanations.
//
// Trust: a repair is computed from a question and its explanation alone, so it reveals nothing that they do not. Someone
// who chooses the name of a resource or an identity chooses a word of the command, which clients must quote.
package repair

import (
	"path"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// byIdentity is the ground of a denial that an IAM policy could lift.
const byIdentity = "identity-based policy"

// valueFlags has the narrowest flag of kmsd app update and kmsd team update that allows an action.
var valueFlags = map[string]string{
	"secretsmanager:GetSecretValue": "--secret",
	"secretsmanager:CreateSecret":   "--write-secrets",
	"secretsmanager:PutSecretValue": "--write-secrets",
	"secretsmanager:UpdateSecret":   "--write-secrets",
	"ssm:GetParameter":              "--read-parameters",
	"ssm:GetParameters":             "--read-parameters",
	"ssm:GetParametersByPath":       "--parameter-path",
	"ssm:PutParameter":              "--write-parameters",
}

// keyUses are the actions that kmsd key share allows, as far as the key's type has them.
var keyUses = slices.Concat(
	awstypes.UseActions(awstypes.EncryptDecrypt, false), awstypes.UseActions(awstypes.GenerateVerifyMac, false),
	awstypes.UseActions(awstypes.SignVerify, true), awstypes.UseActions(awstypes.KeyAgreement, true), awstypes.UseActions(awstypes.EncapsulateDecapsulate, true),
)

// keyLookups are part of a share, but no reason for one.
var keyLookups = []string{"kms:DescribeKey", "kms:GetPublicKey"}

// unknownSuffix ends the ARN of a secret that does not exist.
const unknownSuffix = "-??????"

// A Finder finds the repairs for one question.
type Finder struct {
	// Resource is the resource as the question names it. It is empty for a recorded call.
	Resource string
	// MayShare reports whether the caller may share a key with a holder. It is nil if that is not known.
	MayShare func(keyARN string, who admin.ShareHolder) bool
}

// Find returns a command for each permission that a call lacks. It returns none unless together they allow the call.
func (f Finder) Find(e *admin.ExplainResponse) []admin.Repair {
	var repairs []admin.Repair
	switch {
	case e.Allowed:
	case strings.HasPrefix(e.Action, "kms:"):
		repairs = append(repairs, f.repairKeyCall(e))
	default:
		repairs = append(repairs, f.updateCommand(e))
	}
	if key := e.Key; key != nil && !key.Allowed {
		updateCoversKey := !e.Allowed && lacksOnlyAllow(key) && key.Ground == byIdentity
		if !updateCoversKey {
			repairs = append(repairs, f.shareCommand(key, key.Resource))
		}
	}
	if slices.ContainsFunc(repairs, func(r admin.Repair) bool { return r.Arguments == nil }) {
		return nil
	}
	return repairs
}

// repairKeyCall offers a share unless the key may be AWS managed. Such a key has an alias under aws/, and
// its policy does not defer its use to IAM.
func (f Finder) repairKeyCall(e *admin.ExplainResponse) admin.Repair {
	switch {
	case strings.Contains(f.Resource, "alias/aws/"):
		return admin.Repair{}
	case strings.HasPrefix(f.Resource, "alias/"):
		return f.shareCommand(e, f.Resource)
	case e.Ground == byIdentity:
		return f.shareCommand(e, e.Resource)
	}
	return admin.Repair{}
}

// shareCommand shares a key for every use. With --only, it would take away the use that an earlier share allows.
func (f Finder) shareCommand(e *admin.ExplainResponse, key string) admin.Repair {
	who, found := findHolder(e, func(admin.ShareHolder) bool { return true })
	isUse := slices.Contains(keyUses, e.Action) && !slices.Contains(keyLookups, e.Action)
	if !found || !isUse || !lacksOnlyAllow(e) {
		return admin.Repair{}
	}
	return admin.Repair{
		Arguments: inRegionOf(e, "key", "share", key, "--"+who.Kind, who.Name),
		Effect:    describe(who) + " use the key in every way, without conditions",
		MayRun:    f.MayShare != nil && f.MayShare(e.Resource, who),
	}
}

// updateCommand gives an application or a team the right to one secret or parameter.
func (f Finder) updateCommand(e *admin.ExplainResponse) admin.Repair {
	who, found := findHolder(e, func(who admin.ShareHolder) bool { return who.Kind != admin.HolderUser && !isOtherRole(who) })
	flag := valueFlags[e.Action]
	value, noun := f.valueName(e)
	isSeveral := strings.HasSuffix(value, "/") || strings.ContainsAny(value, "*?")
	if !found || flag == "" || isSeveral || strings.HasPrefix(value, "-") || !lacksOnlyAllow(e) {
		return admin.Repair{}
	}
	access := " read "
	if strings.HasPrefix(flag, "--write-") {
		access = " read and change "
	} else if flag == "--parameter-path" {
		access = " read the parameters below "
	}
	effect := describe(who) + access + value
	if who.Kind == admin.HolderTeam {
		effect += ", and list the names of all " + noun
	}
	return admin.Repair{Arguments: inRegionOf(e, who.Kind, "update", who.Name, flag, value), Effect: effect}
}

// valueName returns the name or ARN of the secret or parameter, and the plural for its kind.
func (f Finder) valueName(e *admin.ExplainResponse) (name, noun string) {
	arn, _ := awstypes.ParseARN(e.Resource)
	switch {
	case arn.Service == "ssm":
		return strings.TrimPrefix(arn.Resource, "parameter"), "parameters"
	case f.Resource != "" && !strings.HasPrefix(f.Resource, "arn:"): // the caller gave a name
		return f.Resource, "secrets"
	}
	if name, isMissing := strings.CutSuffix(arn.Resource, unknownSuffix); isMissing {
		return strings.TrimPrefix(name, "secret:"), "secrets"
	}
	return e.Resource, "secrets" // in an ARN that ends in "db-backup", the name can be "db" or "db-backup"
}

// inRegionOf adds the resource's Region to the arguments of a command.
func inRegionOf(e *admin.ExplainResponse, arguments ...string) []string {
	arn, _ := awstypes.ParseARN(e.Resource)
	return append(arguments, "--region", arn.Region)
}

// lacksOnlyAllow reports whether one more Allow in the resource's account is the remedy. It is not after a Deny, beyond a
// boundary or a session policy, or if it would bypass a condition that someone has written.
func lacksOnlyAllow(e *admin.ExplainResponse) bool {
	principal, _ := awstypes.ParseARN(e.Principal.ARN)
	resource, isARN := awstypes.ParseARN(e.Resource)
	if e.Allowed || e.Explicit || e.Ground == "" || !isARN || principal.Account != resource.Account {
		return false
	}
	if n := e.Nearest; n != nil && n.ConditionKey != "" {
		isGenerated := strings.Contains(n.Policy, ":policy/kmsd-")
		if !isGenerated {
			return false
		}
	}
	return !isLimitedBy(e, admin.PolicyBoundary) && !isLimitedBy(e, admin.PolicySession)
}

// isLimitedBy reports whether the principal has policies of a kind, and none of them allows the call.
func isLimitedBy(e *admin.ExplainResponse, kind string) bool {
	isOfKind := func(p admin.PolicyResult) bool { return p.Kind == kind }
	allows := func(p admin.PolicyResult) bool { return p.Kind == kind && p.Allows }
	return slices.ContainsFunc(e.Policies, isOfKind) && !slices.ContainsFunc(e.Policies, allows)
}

// findHolder returns the first suitable one of the principal, and the role or teams whose policies it has.
// The ARN of a session does not show its role's path.
func findHolder(e *admin.ExplainResponse, isSuitable func(admin.ShareHolder) bool) (admin.ShareHolder, bool) {
	arns := []string{e.Principal.ARN}
	for _, p := range e.Policies {
		if p.Kind == admin.PolicyIdentity {
			arns = append(arns, p.Holder)
		}
	}
	for _, arn := range arns {
		who := holderOf(arn)
		looksLikeFlag := strings.HasPrefix(who.Name, "-")
		if who.Kind != "" && !looksLikeFlag && isSuitable(who) {
			return who, true
		}
	}
	return admin.ShareHolder{}, false
}

// holderOf returns how commands name a user, role or group, or the zero value if they cannot.
func holderOf(text string) admin.ShareHolder {
	arn, _ := awstypes.ParseARN(text)
	kind, rest, _ := strings.Cut(arn.Resource, "/")
	folder, name := path.Split("/" + rest)
	team, hasTeamPrefix := strings.CutPrefix(name, awstypes.TeamPrefix)
	switch {
	case folder == awstypes.AppPath && (kind == "user" || kind == "role"):
		return admin.ShareHolder{Kind: admin.HolderApp, Name: name}
	case folder == awstypes.TeamPath && hasTeamPrefix && (kind == "role" || kind == "group"):
		return admin.ShareHolder{Kind: admin.HolderTeam, Name: team}
	case kind == "user":
		return admin.ShareHolder{Kind: admin.HolderUser, Name: name}
	case kind == "role":
		return admin.ShareHolder{Kind: admin.HolderApp, Name: text}
	}
	return admin.ShareHolder{}
}

// isOtherRole reports whether a holder is a role that kmsd's commands did not create. It goes by its ARN.
func isOtherRole(who admin.ShareHolder) bool { return strings.HasPrefix(who.Name, "arn:") }

func describe(who admin.ShareHolder) string {
	switch {
	case who.Kind == admin.HolderTeam:
		return "everyone in team " + who.Name
	case isOtherRole(who):
		return "role " + path.Base(who.Name)
	}
	return who.Kind + " " + who.Name
}
