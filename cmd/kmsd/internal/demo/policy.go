package demo

import "encoding/json"

// statement is a statement of a policy.
type statement struct {
	Sid       string `json:",omitempty"`
	Effect    string
	Principal object `json:",omitempty"`
	Action    []string
	Resource  string `json:",omitempty"`
	Condition object `json:",omitempty"`
}

func allow(sid string, actions ...string) statement {
	return statement{Sid: sid, Effect: "Allow", Action: actions, Resource: "*"}
}

func deny(sid string, actions ...string) statement {
	return statement{Sid: sid, Effect: "Deny", Action: actions, Resource: "*"}
}

// to names the statement's principal.
func (s statement) to(arn string) statement {
	s.Principal = object{"AWS": arn}
	return s
}

// when requires a condition key to have a value.
func (s statement) when(key, value string) statement {
	s.Condition = object{"StringEquals": object{key: value}}
	return s
}

// policy returns the text of a policy.
func policy(statements ...statement) string {
	text, _ := json.MarshalIndent(struct { // strings and maps of strings always encode
		Version   string
		Statement []statement
	}{"2012-10-17", statements}, "", "  ")
	return string(text)
}
