package secretsapi

import (
	"slices"
	"strings"
	"unicode"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

// filters match a secret if each of them does (AWS: "Find secrets in AWS Secrets Manager").
type filters []filter

// A filter matches if one of its wanted terms does, or it has none, and no negated term does.
type filter struct {
	key             string
	wanted, negated []term
}

// A term is one value of a filter. Filters that match words have it in lower case, and its words.
type term struct {
	text  string
	words []string
}

func checkFilters(list []wire.Filter) error {
	for _, f := range list {
		if f.Key == "" || len(f.Values) == 0 {
			return invalidParameter("A filter must have a key and at least one value.")
		}
	}
	return nil
}

func filterParams(list []wire.Filter, p *audit.Params) {
	if list == nil {
		return
	}
	p.Objects("filters", len(list), func(i int, p *audit.Params) {
		p.String("key", list[i].Key)
		p.Strings("values", list[i].Values)
	})
}

func compileFilters(list []wire.Filter) filters {
	compiled := make(filters, len(list))
	for i, given := range list {
		f := &compiled[i]
		f.key = given.Key
		for _, v := range given.Values {
			text, negated := strings.CutPrefix(v, "!")
			t := term{text: text}
			if f.byWords() {
				t = term{text: strings.ToLower(text), words: words(text)}
			}
			if negated {
				f.negated = append(f.negated, t)
			} else {
				f.wanted = append(f.wanted, t)
			}
		}
	}
	return compiled
}

func (f *filter) byWords() bool { return f.key == "description" || f.key == "all" }

// namePrefixes returns prefixes of which every matching secret's name has one, or nil.
func (list filters) namePrefixes() (prefixes []string) {
	if i := slices.IndexFunc(list, func(f filter) bool { return f.key == "name" && len(f.wanted) > 0 }); i >= 0 {
		for _, t := range list[i].wanted {
			prefixes = append(prefixes, t.text)
		}
	}
	return prefixes
}

// cost estimates the work of matching a secret, in units of about one comparison of short strings.
func (list filters) cost(s *fsm.Secret) int {
	cost := 4
	for i := range list {
		f := &list[i]
		cost += (len(f.wanted) + len(f.negated)) * (1 + len(s.Tags)/4)
		if !f.byWords() {
			continue
		}
		for _, text := range f.attributes(s) {
			cost += 1 + len(text)/8
		}
		for _, t := range slices.Concat(f.wanted, f.negated) {
			cost += len(t.words)
		}
	}
	return cost
}

func (list filters) match(s *fsm.Secret) bool {
	return !slices.ContainsFunc(list, func(f filter) bool { return !f.match(s) })
}

func (f *filter) match(s *fsm.Secret) bool {
	texts := f.attributes(s)
	var known []string
	if f.byWords() {
		known = words(strings.Join(texts, " "))
		for i := range texts {
			texts[i] = strings.ToLower(texts[i])
		}
	}
	matches := func(t term) bool { return t.match(texts, known) }
	return (len(f.wanted) == 0 || slices.ContainsFunc(f.wanted, matches)) && !slices.ContainsFunc(f.negated, matches)
}

// match reports whether the term begins one of the texts, or each of its words begins one of the
// known words, which are sorted.
func (t term) match(texts, known []string) bool {
	if slices.ContainsFunc(texts, func(text string) bool { return strings.HasPrefix(text, t.text) }) {
		return true
	}
	return len(t.words) > 0 && !slices.ContainsFunc(t.words, func(word string) bool {
		i, _ := slices.BinarySearch(known, word)
		return i == len(known) || !strings.HasPrefix(known[i], word)
	})
}

// attributes returns the texts that the filter searches. No secret has an owning service.
func (f *filter) attributes(s *fsm.Secret) (texts []string) {
	add := func(key, text string) {
		if text != "" && (f.key == key || f.key == "all") {
			texts = append(texts, text)
		}
	}
	add("name", s.Name)
	add("description", s.Description)
	add("primary-region", primaryRegion(s))
	for _, tag := range s.Tags {
		add("tag-key", tag.Key)
		add("tag-value", tag.Value)
	}
	return texts
}

// words returns the distinct words of a text in lower case, sorted. A word ends at punctuation,
// before an uppercase letter that follows a lowercase one, and between letters and digits.
func words(text string) (list []string) {
	for field := range strings.FieldsFuncSeq(text, func(c rune) bool { return !unicode.In(c, unicode.L, unicode.N) }) {
		start, last := 0, rune(0)
		for i, c := range field {
			if i > 0 && (unicode.IsLetter(last) != unicode.IsLetter(c) || unicode.IsLower(last) && unicode.IsUpper(c)) {
				list, start = append(list, strings.ToLower(field[start:i])), i
			}
			last = c
		}
		list = append(list, strings.ToLower(field[start:]))
	}
	slices.Sort(list)
	return slices.Compact(list)
}
