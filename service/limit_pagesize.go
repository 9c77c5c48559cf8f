package service

import (
	"reflect"
	"slices"
	"time"
	"unicode/utf8"
)

// PageBytes is the maximum encoded size of the items on one page, in bytes.
const PageBytes = 1 << 20

// A PageLimit limits a page of results by size. A limit on the number of items is not enough, because
// callers choose how long names, policies and constraints are. The zero value is an empty page.
type PageLimit struct {
	used int
	full bool
}

// Take reports whether an item fits on the page, and if so counts its parts. The first item always
// fits, so that every page makes progress. Once an item is rejected all later ones are, so that a
// marker after the last accepted item skips none. The parts are values of the wire packages, or
// strings.
func (b *PageLimit) Take(parts ...any) bool {
	size := 0
	for _, part := range parts {
		size += encodedSize(reflect.ValueOf(part))
	}
	b.full = b.full || b.used > 0 && b.used+size > PageBytes
	if !b.full {
		b.used += size
	}
	return !b.full
}

// Full reports whether Take has rejected an item.
func (b *PageLimit) Full() bool { return b.full }

// Upper bounds of the XML and JSON encoding overhead, in bytes.
const (
	memberBytes = len("<member></member>")
	tagBytes    = len("<></>")
	scalarBytes = len("2006-01-02T15:04:05.999999999+07:00") // a number is shorter
)

// encodedSize is at least the size of v in XML and in JSON, whichever is larger.
func encodedSize(v reflect.Value) (size int) {
	switch v.Kind() {
	case reflect.Invalid:
		return 0
	case reflect.Pointer, reflect.Interface:
		return encodedSize(v.Elem())
	case reflect.String:
		return textSize(v.String())
	case reflect.Slice:
		for i := range v.Len() {
			size += memberBytes + encodedSize(v.Index(i))
		}
		return size
	case reflect.Map:
		for key, value := range v.Seq2() {
			size += memberBytes + encodedSize(key) + encodedSize(value)
		}
		return size
	case reflect.Struct:
		return structSize(v)
	}
	return scalarBytes
}

func structSize(v reflect.Value) int {
	t := v.Type()
	if t == reflect.TypeFor[time.Time]() {
		return scalarBytes
	}
	size := memberBytes
	for i := range v.NumField() {
		if field := v.Field(i); field.Kind() != reflect.Pointer || !field.IsNil() {
			size += 2*len(t.Field(i).Name) + tagBytes + encodedSize(field)
		}
	}
	return size
}

// textSize counts each character with its longest escape.
func textSize(text string) int {
	size := len(text)
	for _, c := range text {
		switch {
		case c < ' ', c == utf8.RuneError, c == '\u2028', c == '\u2029':
			size += len(`\u0000`) - 1
		case c == '&', c == '"', c == '\'', c == '<', c == '>':
			size += len("&amp;") - 1
		case c == '\\':
			size++
		}
	}
	return size
}

const (
	// maxKeyName is the longest name of a condition key, in characters (AWS IAM:
	// ContextKeyNameType). Stored policies can have longer ones.
	maxKeyName = 256
	// keyNamesBytes bounds the names of condition keys that are shown for one decision. The
	// simulator shows them twice: for the resource and for the action.
	keyNamesBytes = PageBytes / 4
)

// ShortKeyName returns the name of a condition key as responses show it. A name of more than 256
// characters is cut to that length and ends with "...".
func ShortKeyName(name string) string {
	const ellipsis = "..."
	n, cut := 0, 0
	for at := range name {
		n++
		switch n {
		case maxKeyName - len(ellipsis) + 1:
			cut = at
		case maxKeyName + 1:
			return name[:cut] + ellipsis
		}
	}
	return name
}

// keyNames returns the sorted names of a decision's condition keys, truncated to keyNamesBytes.
func keyNames(keys map[string]bool) []string {
	var names []string
	for name := range keys {
		names = append(names, ShortKeyName(name))
	}
	slices.Sort(names)
	names = slices.Compact(names)
	size := 0
	for i, name := range names {
		size += memberBytes + textSize(name)
		if size > keyNamesBytes {
			return slices.Clone(names[:i]) // releases the others
		}
	}
	return names
}
