// Package policytext compares and replaces the statements of a policy, and keeps all other bytes. It
// evaluates nothing.
//
// Trust: the text may be hostile, and is read in linear time. The results are meaningful only if package
// iam accepts it.
package policytext

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/jsonobject"
)

// The names in Statement.Sets of the two elements that callers edit.
const (
	Principals = "Principal AWS"
	Actions    = "Action"
)

// A Statement is one statement of a policy.
type Statement struct {
	Text, Sid string
	// Sets has the sorted values of the other elements, independently of their spelling. Its names are paths
	// such as "Effect", "NotPrincipal Service" and "Condition stringequals kms:calleraccount". Actions are in
	// lower case, and accounts are ARNs.
	Sets map[string][]string
}

// Statements returns the statements of a policy.
func Statements(policy string) (statements []Statement) {
	for _, text := range parseList(object(policy).Get("Statement")).items {
		statements = append(statements, Parse(text))
	}
	return statements
}

// Parse reads one statement.
func Parse(text string) Statement {
	s := Statement{Text: text, Sets: map[string][]string{}}
	for _, element := range object(text).Members {
		switch strings.TrimPrefix(element.Name, "Not") {
		case "Sid":
			s.Sid = unquote(element.Value)
		case "Action":
			s.add(element.Name, element.Value, strings.ToLower)
		case "Principal":
			s.addPrincipals(element)
		case "Condition":
			s.addConditions(element.Value)
		default:
			s.add(element.Name, element.Value, unchanged)
		}
	}
	return s
}

func (s Statement) addPrincipals(element jsonobject.Member) {
	if unquote(element.Value) == "*" {
		s.add(element.Name+" AWS", element.Value, unchanged)
	}
	for _, kind := range object(element.Value).Members {
		s.add(element.Name+" "+kind.Name, kind.Value, accountAsARN)
	}
}

func (s Statement) addConditions(text string) {
	for _, operator := range object(text).Members {
		for _, key := range object(operator.Value).Members {
			name := Condition(operator.Name, key.Name)
			if s.Sets[name] != nil { // both spellings must hold, so their values are not one set
				name += " " + operator.Name + " " + key.Name
			}
			s.add(name, key.Value, unchanged)
		}
	}
}

// Condition returns the name of a condition in Statement.Sets.
func Condition(operator, key string) string { return "Condition " + strings.ToLower(operator+" "+key) }

func (s Statement) add(name, text string, normalize func(string) string) {
	values := []string{}
	for _, item := range parseList(text).items {
		values = append(values, normalize(unquote(item)))
	}
	slices.Sort(values)
	s.Sets[name] = slices.Compact(values)
}

// Denies reports whether the statement's effect is Deny.
func (s Statement) Denies() bool { return slices.Contains(s.Sets["Effect"], "Deny") }

// Equal reports whether two statements differ only in their spelling and their Sids.
func (s Statement) Equal(other Statement) bool {
	return maps.EqualFunc(s.Sets, other.Sets, slices.Equal)
}

// Within is like Equal, but s may lack some of the other's principals and actions.
func (s Statement) Within(other Statement) bool {
	for name, values := range s.Sets {
		theirs, ok := other.Sets[name]
		if name == Principals || name == Actions {
			ok = ok && isSubset(values, theirs)
		} else {
			ok = ok && slices.Equal(values, theirs)
		}
		if !ok {
			return false
		}
	}
	return len(s.Sets) == len(other.Sets)
}

func isSubset(values, sorted []string) bool {
	return !slices.ContainsFunc(values, func(value string) bool {
		_, found := slices.BinarySearch(sorted, value)
		return !found
	})
}

func unchanged(text string) string { return text }

func accountAsARN(principal string) string {
	if awstypes.ValidAccount(principal) {
		return awstypes.RootARN(principal)
	}
	return principal
}

// object returns an empty object for other values.
func object(text string) *jsonobject.Object {
	o, _ := jsonobject.Parse(text)
	return cmp.Or(o, new(jsonobject.Object))
}

// unquote returns the value of a JSON string, and other values as they are written.
func unquote(text string) string {
	value := text
	_ = json.Unmarshal([]byte(text), &value)
	return value
}
