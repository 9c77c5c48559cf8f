package auditquery

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit/search"
)

// lookupVerbs begin the names of lookups, and otherLookups has the remaining ones outside IAM.
var (
	lookupVerbs  = []string{"Check", "Describe", "Explain", "List", "Lookup", "Search", "Who"}
	otherLookups = []string{
		"FindPerson", "GetAccountUsage", "GetCallerIdentity", "GetDepartureReport", "GetKeyActivity", "GetKeyDeadlines",
		"GetKeyLastUsage", "GetKeyPolicy", "GetKeyRotationStatus", "GetParameterDeadlines", "GetPublicKey", "GetResourcePolicies",
		"GetResourcePolicy", "GetSecretDeadlines", "GetStatus", "GetTraffic", "GetUsage", "ReplayKeyPolicy",
	}
)

// IsLookup reports whether an event is a successful read of settings, which neither uses a key nor returns a value.
// The console and commands such as kmsd key show make these by the dozen, so lists of events can leave them out.
func IsLookup(e *search.Event) bool {
	if !e.ReadOnly || e.Outcome() != search.OutcomeSucceeded {
		return false
	}
	name := string(e.Name)
	hasVerb := slices.ContainsFunc(lookupVerbs, func(verb string) bool { return strings.HasPrefix(name, verb) })
	return hasVerb || slices.Contains(otherLookups, name) || string(e.Source) == "iam.amazonaws.com"
}
