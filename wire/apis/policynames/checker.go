package policynames

import "strings"

// A Checker warns about the actions and condition keys that do not exist, and the keys that are never set or never true.
type Checker struct{ actions, keys *Catalog }

// NewChecker returns a Checker for the served services. required is as for Actions.
func NewChecker(required []string) Checker { return Checker{Actions(required), ConditionKeys()} }

// Warning returns the warning about an action, a pattern of actions or a condition key, with likely
// corrections. It returns "" if the name is not known to be wrong.
func (c Checker) Warning(name string, isAction bool) string {
	catalog, warning := c.actions, ""
	switch isPattern := strings.ContainsAny(name, "*?"); {
	case isAction && isPattern && c.actions.MatchesNothing(name):
		warning = name + " matches no action."
	case isAction && !isPattern && c.actions.Unknown(name):
		warning = "there is no action " + name + "."
	case !isAction && c.keys.Unknown(name):
		catalog, warning = c.keys, "there is no condition key "+name+"."
	case !isAction:
		return ValueWarning(name)
	default:
		return ""
	}
	if suggestions := catalog.Suggest(name); len(suggestions) > 0 {
		warning += " Did you mean " + strings.Join(suggestions, " or ") + "?"
	}
	return warning
}

// NotInKeyPolicies returns the warning about a condition key that only identity policies have for keys.
func NotInKeyPolicies(key string) string {
	return "there is no condition key " + key + " in key policies, so it never has a value. Use it in an identity policy."
}
