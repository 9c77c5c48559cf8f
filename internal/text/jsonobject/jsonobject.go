// Package jsonobject finds the parts of a JSON text, and changes single members of an object. It keeps all
// other bytes, so that order, escapes and the digits of numbers survive.
//
// Trust: the text may be hostile. It is parsed in linear time.
package jsonobject

import (
	"encoding/json"
	"slices"
	"strings"
)

// A Member is a name and the JSON text of its value.
type Member struct {
	Name, Value string
	// before and after are the text between the value and the commas around it.
	before, after string
}

// An Object is a parsed object. Its members' names may repeat.
type Object struct {
	Members    []Member
	head, tail string
}

// Parse returns false if the text is not a JSON object. It accepts a byte-order mark.
func Parse(text string) (*Object, bool) {
	body := strings.TrimLeft(strings.TrimPrefix(text, "\ufeff"), " \t\r\n")
	if !strings.HasPrefix(body, "{") || !json.Valid([]byte(body)) {
		return nil, false
	}
	o := &Object{head: strings.TrimSuffix(text, body) + "{"}
	start := len("{")
	for p := range Parts(body) {
		before := body[start:p.ValueAt]
		if n := len(o.Members); n > 0 {
			o.Members[n-1].after, before, _ = strings.Cut(before, ",")
		}
		o.Members = append(o.Members, Member{Name: p.Name, Value: p.Value, before: before})
		start = p.End()
	}
	o.tail = body[start:]
	return o, true
}

// Get returns the JSON text of the last member with a name, or "".
func (o *Object) Get(name string) string {
	for _, m := range slices.Backward(o.Members) {
		if m.Name == name {
			return m.Value
		}
	}
	return ""
}

// Set replaces the value of all members with a name, or appends one. The value must be JSON text.
func (o *Object) Set(name, value string) {
	if o.Get(name) == "" {
		o.Members = append(o.Members, Member{Name: name, before: Quote(name) + ":"})
	}
	for i, m := range o.Members {
		if m.Name == name {
			o.Members[i].Value = value
		}
	}
}

// Remove removes all members with a name.
func (o *Object) Remove(name string) {
	o.Members = slices.DeleteFunc(o.Members, func(m Member) bool { return m.Name == name })
}

// Text returns the object as JSON.
func (o *Object) Text() string {
	var members []string
	for _, m := range o.Members {
		members = append(members, m.before+m.Value+m.after)
	}
	return o.head + strings.Join(members, ",") + o.tail
}

// Quote returns a string as JSON, without escapes for HTML.
func Quote(s string) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(s) // strings always encode
	return strings.TrimSuffix(text.String(), "\n")
}
