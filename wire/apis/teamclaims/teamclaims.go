// Package teamclaims says which claims of an ID token are unsafe for naming a team's members, so that
// the commands, the console and the policy review give the same advice.
//
// Trust: it sees only names that administrators chose. A claim without a warning can still be unsafe,
// because each provider decides what people may edit.
package teamclaims

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

// IsEmail reports whether a claim is the one that email_verified covers. It ignores case in the same way
// as condition keys, which differs from strings.EqualFold.
func IsEmail(claim string) bool { return strings.ToLower(claim) == "email" }

// editable lists the claims that people can commonly set for themselves.
var editable = strings.Fields(`
	name given_name middle_name family_name nickname display_name displayname
	preferred_username username unique_name upn login
	email emails emailaddress mail phone_number
	profile picture website gender birthdate locale zoneinfo`)

// Warning returns "" unless people can commonly choose a claim's value. A nested or namespaced claim is
// judged by its last part, so profile.email has a warning although email has none.
func Warning(claim string) string {
	lastPart := claim[strings.LastIndexAny(claim, "./:")+1:]
	if IsEmail(claim) || !slices.Contains(editable, strings.ToLower(lastPart)) {
		return ""
	}
	return "At many providers, people can choose the value of the claim " + claim + ", and so join any team that relies on it. " +
		"Use it only if your provider prevents that."
}

// VerificationWarning says who is refused once a trust policy requires a verified address.
const VerificationWarning = "People whose tokens lack email_verified=true cannot sign in to a team that requires a verified address. " +
	"If the provider does not send that claim, all its users lose sign-in to the team."

// Repair says how to make a team require a verified address. It ends with the command.
func Repair(account, team string) string {
	command := safetext.NewCommand("kmsd team update", team).Trusted("--require-verified-email")
	return "If the provider sends email_verified, run this with credentials of the account " + account + ": " + command.String()
}
