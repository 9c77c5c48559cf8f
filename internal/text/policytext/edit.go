package policytext

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/text/jsonobject"
)

// Replace returns a policy with other statements. Each text replaces the statement at its index, and an
// empty one removes it. Further texts are appended. It returns "" if no statement remains.
func Replace(policy string, texts []string) string {
	document := object(policy)
	statements := parseList(document.Get("Statement")).with(texts)
	if statements == "" {
		return ""
	}
	document.Set("Statement", statements)
	return document.Text()
}

// Without returns the statement's text without some of the principals to which it applies. It returns ""
// if none remains.
func (s Statement) Without(principals []string) string {
	if len(principals) == 0 {
		return s.Text
	}
	statement := object(s.Text)
	kinds := object(statement.Get("Principal"))
	written := parseList(kinds.Get("AWS"))
	kept := slices.Clone(written.items)
	for i, item := range kept {
		if slices.Contains(principals, unquote(item)) {
			kept[i] = ""
		}
	}
	if text := written.with(kept); text != "" {
		kinds.Set("AWS", text)
	} else {
		kinds.Remove("AWS")
	}
	if len(kinds.Members) == 0 {
		return ""
	}
	statement.Set("Principal", kinds.Text())
	return statement.Text()
}

// A list is a JSON array, or the single value that a policy may have in its place.
type list struct {
	source string
	items  []string
	// spaces has the white space before each item, and tail what follows the last one.
	spaces []string
	tail   string
}

func parseList(text string) list {
	if !strings.HasPrefix(text, "[") {
		return list{source: text, items: []string{text}, tail: "]"}
	}
	l := list{source: text}
	start := len("[")
	for p := range jsonobject.Parts(text) {
		l.items = append(l.items, p.Value)
		l.spaces = append(l.spaces, strings.Replace(text[start:p.At], ",", "", 1))
		start = p.End()
	}
	l.tail = text[start:]
	return l
}

// with returns the text of the list with other items, as Replace describes.
func (l list) with(items []string) string {
	if slices.Equal(items, l.items) {
		return l.source
	}
	var kept []string
	for i, item := range items {
		if item == "" {
			continue
		}
		if i < len(l.spaces) {
			item = l.spaces[i] + item
		}
		kept = append(kept, item)
	}
	if len(kept) == 0 {
		return ""
	}
	return "[" + strings.Join(kept, ",") + l.tail
}
