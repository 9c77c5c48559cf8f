package search

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/kmsd/kmsd/audit"
)

// indexed returns conditions on stored attributes, of which every event that matches c matches at least one.
func (c *Condition) indexed() []Condition {
	switch c.Attribute {
	case Parameter:
		return []Condition{{ResourceName, c.Values}}
	case Secret:
		return []Condition{{ResourceName, withUnsuffixed(c.Values)}}
	case ForSecret:
		return []Condition{{ResourceName, withUnsuffixed(c.Values)}, {EventSource, []string{audit.SourceKMS}}}
	case Outcome:
		if slices.Contains(c.Values, OutcomeSucceeded) {
			return []Condition{{Refused, []string{"false", "true"}}}
		}
		return []Condition{{Refused, []string{"true"}}, {EventName, failureEvents}}
	}
	return []Condition{*c}
}

// matchesDerived reports whether c is a condition on a derived attribute, and the event matches it.
func (e *Event) matchesDerived(c *Condition) bool {
	switch c.Attribute {
	case Outcome:
		return slices.Contains(c.Values, e.Outcome())
	case Secret:
		return e.namesValue(c, typeSecret, SourceSecrets)
	case Parameter:
		return e.namesValue(c, typeParameter, SourceParameters)
	case ForSecret:
		return e.namesValue(c, typeSecret, SourceSecrets) || e.hasSecretInContext(c)
	}
	return false
}

// namesValue reports whether the event has one of c's values as a resource of the type, or is a request for one
// to the service that stores that type.
func (e *Event) namesValue(c *Condition, resourceType, source string) (found bool) {
	check := func(name []byte) { found = found || c.lists(name) }
	for _, r := range e.Resources {
		if string(r.Type) == resourceType {
			check(r.ARN)
			check(suffixedName(r.ARN))
			ResourceRef{r.Type, r.ARN}.eachShortName(check)
		}
	}
	if string(e.Source) == source {
		e.eachRequestedValue(check)
	}
	return found
}

// hasSecretInContext reports whether a call of KMS has one of c's secrets in its encryption context.
func (e *Event) hasSecretInContext(c *Condition) bool {
	isMentioned := func(secret string) bool { return bytes.Contains(e.Parameters, []byte(secret)) }
	var in struct{ EncryptionContext struct{ SecretARN string } }
	if !slices.ContainsFunc(c.Values, isMentioned) || json.Unmarshal(e.Parameters, &in) != nil {
		return false
	}
	secret := ResourceRef{[]byte(typeSecret), []byte(in.EncryptionContext.SecretARN)}
	return c.lists(secret.Name) || c.lists(secret.ValueName()) || c.lists(suffixedName(secret.Name))
}
