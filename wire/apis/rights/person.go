package rights

import (
	"time"

	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// PersonPolicy returns the policy that lets a person replace their access key, and ends an invitation that is not
// accepted in time. It lets no session create access keys, because those would outlast it.
func PersonPolicy(account, userARN string, e Edition, expires time.Time) Document {
	self := []string{userARN}
	if e >= thirdEdition {
		self = []string{callingPerson(account)}
	}
	ownKeys := allow("OwnAccessKeys", self, "iam:CreateAccessKey", "iam:DeleteAccessKey", "iam:GetAccessKeyLastUsed", "iam:ListAccessKeys")
	ownKeys.Condition = Conditions{"Bool": {"kmsd:SignedByAccessKey": {"true"}}}
	accept := allow("Accept", self, "iam:UntagUser")
	accept.Condition = Conditions{"ForAllValues:StringEquals": {"aws:TagKeys": {ownership.InvitedTag}}}
	expiry := denyAll("Expiry")
	expiry.Condition = Conditions{
		"Null":            {"aws:PrincipalTag/" + ownership.InvitedTag: {"false"}},
		"DateGreaterThan": {"aws:CurrentTime": {expires.Format(time.RFC3339)}},
	}
	return Document{Version: policyVersion, Statement: []Statement{
		ownKeys, accept, expiry, allow("OwnTeams", self, "iam:ListGroupsForUser"), allow(findKeys, []string{"*"}, "kms:ListAliases", "kms:ListKeys"),
	}}
}

var policyTime = lazyre.New(`\d{4}-\d\d-\d\dT[\d:]+Z`)

// IsPersonPolicy reports whether a text is PersonPolicy, in any edition and with any expiry.
func IsPersonPolicy(text, account, userARN string) bool {
	expires, _ := time.Parse(time.RFC3339, policyTime.FindString(text))
	editions := Generator(func(e Edition) Document { return PersonPolicy(account, userARN, e, expires) })
	_, generated := editions.EditionOf(text)
	return generated
}

// RevokingPolicy returns the policy that denies a person everything while their access keys are replaced.
func RevokingPolicy() Document {
	return Document{Version: policyVersion, Statement: []Statement{denyAll("Revoking")}}
}

// OlderSessionsPolicy returns a policy that denies everything to a role's sessions from before a time.
func OlderSessionsPolicy(before time.Time) Document {
	deny := denyAll("OlderSessions")
	deny.Condition = Conditions{"DateLessThan": {"aws:TokenIssueTime": {before.UTC().Format(time.RFC3339)}}}
	return Document{Version: policyVersion, Statement: []Statement{deny}}
}

// RevokedBefore returns the time from which OlderSessionsPolicy generated a text, or zero for any other text.
func RevokedBefore(text string) time.Time {
	before, _ := time.Parse(time.RFC3339, policyTime.FindString(text))
	if !OlderSessionsPolicy(before).Equals(text) {
		return time.Time{}
	}
	return before
}
