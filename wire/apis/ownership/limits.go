package ownership

import "strings"

// These sentences end the refusal of a call that an owner's policy forbids even under its prefix. Clients
// recognize them by their text.
const (
	LimitNewKey = "A team's members can create a key only with the tag " + Tag + ", set to a prefix that the team owns, " +
		"and without other tags, a policy or BypassPolicyLockoutSafetyCheck."
	LimitKeyKind = "A team's members cannot create a key that is multi-Region, imported or in a custom key store."
	LimitValues  = "A team's members cannot set tags or resource policies on its secrets and parameters."
)

// LimitIn returns the sentence with which an error's message ends, or "".
func LimitIn(message string) string {
	for _, limit := range []string{LimitNewKey, LimitKeyKind, LimitValues} {
		if strings.HasSuffix(message, limit) {
			return limit
		}
	}
	return ""
}
