package rights

import (
	"encoding/json"
	"reflect"
	"slices"
)

// MaxSize is IAM's limit on the characters of a managed policy.
const MaxSize = 6144

// A Document is a generated policy.
type Document struct {
	Version   string
	Statement []Statement
}

const policyVersion = "2012-10-17"

// A Statement is one statement of a Document.
type Statement struct {
	Sid       string `json:",omitempty"`
	Effect    string
	Principal map[string]string `json:",omitempty"`
	Action    []string
	Resource  []string   `json:",omitempty"`
	Condition Conditions `json:",omitempty"`
}

// Conditions maps operators to condition keys to values.
type Conditions map[string]map[string][]string

// String returns the text that is stored.
func (d Document) String() string {
	text, _ := json.Marshal(d) // strings can always be encoded
	return string(text)
}

// Equals reports whether a text is the same policy, ignoring whitespace and the order of members.
func (d Document) Equals(text string) bool {
	var ours, theirs any
	return json.Unmarshal([]byte(d.String()), &ours) == nil && json.Unmarshal([]byte(text), &theirs) == nil &&
		reflect.DeepEqual(ours, theirs)
}

// Fits reports whether IAM has room for the document as a managed policy.
func (d Document) Fits() bool { return len(d.String()) <= MaxSize }

// addAction adds an action to the statements with some IDs.
func (d Document) addAction(action string, sids ...string) {
	for i, s := range d.Statement {
		if slices.Contains(sids, s.Sid) {
			d.Statement[i].Action = sortedSet(slices.Concat(s.Action, []string{action}))
		}
	}
}

func allow(sid string, resources []string, actions ...string) Statement {
	return Statement{Sid: sid, Effect: "Allow", Action: actions, Resource: sortedSet(resources)}
}

func denyAll(sid string) Statement {
	return Statement{Sid: sid, Effect: "Deny", Action: []string{"*"}, Resource: []string{"*"}}
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
