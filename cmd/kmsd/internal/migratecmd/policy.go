package migratecmd

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A policy is a key's or a value's policy, in a form that can be compared. It is never evaluated.
type policy struct {
	text       string
	version    string
	statements []statement
}

// A statement maps paths such as "Principal AWS" and "Condition Bool aws:SecureTransport" to their sorted values.
type statement map[string][]string

func parsePolicy(text string) (policy, error) {
	var document struct {
		Version   string
		Statement any
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&document); err != nil {
		return policy{}, fmt.Errorf("reading a policy: %w", err)
	}
	list, isList := document.Statement.([]any)
	if !isList {
		list = []any{document.Statement}
	}
	p := policy{text: text, version: document.Version}
	for _, value := range list {
		s := statement{}
		s.add("", value)
		delete(s, "Sid")
		p.statements = append(p.statements, s)
	}
	return p, nil
}

func (s statement) add(path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, member := range value {
			s.add(strings.TrimPrefix(path+" "+name, " "), member)
		}
	case []any:
		s[path] = nil // a condition without values is still a condition
		for _, element := range value {
			s.add(path, element)
		}
		slices.Sort(s[path])
	default:
		s[path] = append(s[path], fmt.Sprint(value))
	}
}

func (s statement) is(path, value string) bool { return slices.Equal(s[path], []string{value}) }

func (s statement) equal(other statement) bool { return maps.EqualFunc(s, other, slices.Equal) }

func (s statement) allows() bool { return s.is("Effect", "Allow") }

func (s statement) denies() bool { return !s.allows() }

// restrictsUse reports whether the statement denies anything but deleting a secret, as the CDK does for each one
// that rotates.
func (s statement) restrictsUse() bool {
	actions := s["Action"]
	onlyDeletion := len(actions) == 1 && strings.EqualFold(actions[0], "secretsmanager:DeleteSecret")
	return s.denies() && !onlyDeletion
}

func (p policy) restrictsUse() bool { return slices.ContainsFunc(p.statements, statement.restrictsUse) }

// isDefault reports whether a key's policy only leaves all decisions to the IAM policies of its account.
func (p policy) isDefault(keyARN string) bool {
	if len(p.statements) != 1 {
		return false
	}
	s := p.statements[0]
	account := accountOf(keyARN)
	namesRoot := s.is("Principal AWS", "arn:"+partitionOf(keyARN)+":iam::"+account+":root") || s.is("Principal AWS", account)
	return len(s) == 4 && namesRoot && !s.denies() && s.is("Action", "kms:*") && s.is("Resource", "*")
}

// sameKeyPolicy ignores the policies' layout and names, and the accounts of two default policies.
func sameKeyPolicy(keyA string, a policy, keyB string, b policy) bool {
	if a.isDefault(keyA) || b.isDefault(keyB) {
		return a.isDefault(keyA) && b.isDefault(keyB)
	}
	return a.version == b.version && slices.EqualFunc(a.statements, b.statements, statement.equal)
}

// find returns the first path or value that matches, or "".
func (p policy) find(matches func(text string) bool) string {
	for _, s := range p.statements {
		for _, path := range slices.Sorted(maps.Keys(s)) {
			if matches(path) {
				return path[strings.LastIndex(path, " ")+1:]
			}
			if i := slices.IndexFunc(s[path], matches); i >= 0 {
				return s[path][i]
			}
		}
	}
	return ""
}
