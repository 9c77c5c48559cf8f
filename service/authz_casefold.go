package service

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// ValuesIgnoringCase returns the values of the tags or pairs whose name matches name, which is in lower case.
// Condition key names are case-insensitive, so several tags can match, and package iam decides how
// a condition treats several values. If a name is only a Unicode look-alike, as "ſales" is of
// "sales", the result is iam.Unknowable: it satisfies no Allow and escapes no Deny.
func ValuesIgnoringCase[T any](list []T, name string, pair func(*T) (name, value string)) (values []string) {
	for i := range list {
		other, value := pair(&list[i])
		similar, same := compareNames(other, name)
		if same {
			values = append(values, value)
		} else if similar {
			return iam.Unknowable
		}
	}
	return values
}

// compareNames compares two names case-insensitively. They are similar if fold maps them to the
// same text. They are also the same if they are equal in lower case and no non-ASCII letter
// replaces an ASCII one, as the Kelvin sign can replace k.
func compareNames(a, b string) (similar, same bool) {
	same = true
	for _, x := range a {
		y, size := utf8.DecodeRuneInString(b)
		ascii := x < utf8.RuneSelf
		switch {
		case size == 0:
			return false, false
		case ascii == (y < utf8.RuneSelf) && unicode.ToLower(x) == unicode.ToLower(y):
		case ascii && y < utf8.RuneSelf, foldRune(x) != foldRune(y):
			return false, false
		default:
			same = false
		}
		b = b[size:]
	}
	return b == "", same && b == ""
}

// fold maps all names that are equal under lowercasing or case folding to the same text.
func fold(name string) string { return strings.Map(foldRune, name) }

func foldRune(r rune) rune {
	r = unicode.ToLower(r)
	least := r
	for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
		least = min(least, other)
	}
	return least
}

func pairNamed(pairs []fsm.ContextPair, name string) []string {
	return ValuesIgnoringCase(pairs, name, func(p *fsm.ContextPair) (string, string) { return p.Name, p.Value })
}

func tagNamed(tags []fsm.Tag, name string) []string {
	pair := func(t *fsm.Tag) (string, string) { return t.Key, t.Value }
	return ValuesIgnoringCase(tags, name, pair)
}

func (r *Request) sessionTagNamed(name string) []string {
	return ValuesIgnoringCase(r.Principal.Session.Tags, name, func(t *awstypes.SessionTag) (string, string) { return t.Key, t.Value })
}
