package seed

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"unicode"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// fields reads the fields of a mapping, and keeps the first error.
type fields struct {
	*node
	values map[string]*node
	err    error
}

// fieldsOf accepts a mapping that has only the known fields. what names it in errors.
func fieldsOf(n *node, what string, known ...string) *fields {
	f := &fields{node: n, values: map[string]*node{}}
	if n.kind != mapping {
		f.fail(n, "%s must be a mapping with the fields %s", what, strings.Join(known, ", "))
	}
	for i, name := range n.names {
		if !slices.Contains(known, name.text) {
			f.fail(name, "%s: the fields of %s are %s", unknownField(name.text), what, strings.Join(known, ", "))
		}
		f.values[name.text] = n.items[i]
	}
	return f
}

// unknownField quotes only what looks like a field's name, because a misplaced value may be a password.
func unknownField(name string) string {
	for _, r := range name {
		if r > unicode.MaxASCII {
			return "unknown field with the character " + textfile.Name(r)
		}
	}
	if len(name) > 20 || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsLetter(r) && r != '-' && r != '_' }) {
		return "unknown field"
	}
	return "unknown field " + name
}

func (f *fields) fail(at *node, format string, args ...any) {
	if f.err == nil {
		f.err = at.errorf(format, args...)
	}
}

// failAt reports an error at a field's value, or at the mapping if the field is absent.
func (f *fields) failAt(name, format string, args ...any) {
	at := f.values[name]
	if at == nil {
		at = f.node
	}
	f.fail(at, format, args...)
}

func (f *fields) has(name string) bool { return f.values[name] != nil }

// text returns a field, or "" if it is absent.
func (f *fields) text(name string) string {
	if !f.has(name) {
		return ""
	}
	return f.textOf(f.values[name], name)
}

func (f *fields) textOf(n *node, what string) string {
	switch n.kind {
	case null:
		f.fail(n, "%s is empty: if it is null or begins with # or &, put it in quotes", what)
	case list, mapping:
		f.fail(n, "%s must be text: if it is JSON, put it in single quotes", what)
	}
	return n.text
}

func (f *fields) required(name string) string {
	text := f.text(name)
	if text == "" {
		f.failAt(name, "%s is required", name)
	}
	return text
}

// list returns the items of a field that may be absent or empty.
func (f *fields) list(name string) []*node {
	n := f.values[name]
	if n == nil || n.kind == null {
		return nil
	}
	if n.kind != list {
		f.fail(n, "%s must be a list, with a - before each entry", name)
		return nil
	}
	return n.items
}

func (f *fields) region(fallback string) string {
	if !f.has("region") {
		return fallback
	}
	region := f.text("region")
	if !awstypes.ValidRegion(region) {
		f.failAt("region", "region is not a valid Region name")
	}
	return region
}

// base64 decodes a field, which may have several lines.
func (f *fields) base64(name string) []byte {
	b, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(f.text(name)), ""))
	if err != nil {
		f.failAt(name, "%s is not base64", name)
	}
	return b
}

// tags returns the tags with the member names of an API.
func (f *fields) tags(key, value string) (tags []object) {
	n := f.values["tags"]
	if n == nil || n.kind == null {
		return nil
	}
	if n.kind != mapping {
		f.fail(n, "tags must be a mapping, such as {team: payments}")
	}
	for i, name := range n.names {
		tags = append(tags, object{key: name.text, value: f.textOf(n.items[i], "a tag's value")})
	}
	return tags
}

// policy returns a policy that is written as text or as a mapping.
func (f *fields) policy(name string) string {
	n := f.values[name]
	if n == nil || n.kind != mapping {
		return f.text(name)
	}
	f.checkColons(n, "")
	text, _ := json.Marshal(n.json()) // of strings, slices and maps
	return string(text)
}

// checkColons explains why {Action: [kms:Encrypt]} fails: within braces, the YAML parser reads such an
// item as a mapping. In a policy, only Statement is a list of mappings.
func (f *fields) checkColons(n *node, element string) {
	for i, item := range n.items {
		switch {
		case n.kind == mapping:
			f.checkColons(item, n.names[i].text)
		case item.kind == mapping && element != "Statement":
			f.fail(item, "this list must contain text: put values with a colon in quotes")
		default:
			f.checkColons(item, "")
		}
	}
}
