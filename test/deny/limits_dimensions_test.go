package deny_test

import (
	"encoding/base64"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// The sizes at which a search starts. In a full run, the longest text exceeds a command.
var (
	lengths = []int{0, 1, 300, sweep.Size(2100, 9000), sweep.Size(9000, 300_000)}
	counts  = []int{0, 1, 2, 60, sweep.Size(110, 1100)}
	numbers = []int{math.MinInt64, -1, 0, 1, 10, int(testkit.Began.AddDate(0, 1, 0).Unix()), math.MaxInt32, math.MaxInt32 + 1, 1 << 32, math.MaxInt64}
)

// maxListBytes limits long lists of long elements.
var maxListBytes = sweep.Size(16<<10, 1<<20)

// A dimension is something that can grow in a request: a text, blob, number, list or map.
type dimension struct {
	name   string
	sizes  []int
	offset int
	// set returns a copy of the value in which the dimension has size n. A nil value is absent.
	set func(value any, n int) any
}

// The kinds of templates, besides those of JSON.
type (
	blob struct{}
	// pairs is a map whose keys the caller chooses.
	pairs struct {
		key   string
		value any
	}
)

func dimensions(template any, character string) []dimension {
	switch t := template.(type) {
	case string:
		sizes := slices.Clone(lengths)
		sizes[len(sizes)-1] /= len(encode(character)) - len(`""`)
		return []dimension{{"", append([]int{-1}, sizes...), utf8.RuneCountInString(padded(t, "")), func(_ any, n int) any {
			if n < 0 {
				return ""
			}
			return padded(t, strings.Repeat(character, n))
		}}}
	case obj:
		return memberDimensions(t, character)
	case []any:
		return listDimensions(t[0], character)
	case pairs:
		return pairDimensions(t, character)
	case blob:
		if character == characters[0] {
			return []dimension{{"", lengths, 0, func(_ any, n int) any { return base64.StdEncoding.EncodeToString(make([]byte, n)) }}}
		}
	case int:
		if character == characters[0] {
			return []dimension{{"", numbers, 0, func(_ any, n int) any { return n }}}
		}
	}
	return nil
}

// padded lengthens a text where its syntax allows that.
func padded(text, padding string) string {
	if before, after, ok := strings.Cut(text, `"Effect"`); ok {
		return before + `"Condition":{"StringNotEquals":{"aws:Referer":` + encode(padding) + `}},"Effect"` + after
	}
	for _, end := range []string{"/", "*", "-1", "/kms/xks/v1", ".amazonaws.com"} {
		if start, ok := strings.CutSuffix(text, end); ok {
			return start + padding + end
		}
	}
	return text + padding
}

func memberDimensions(template obj, character string) (all []dimension) {
	for _, name := range slices.Sorted(maps.Keys(template)) {
		for _, d := range dimensions(template[name], character) {
			all = append(all, dimension{"." + name + d.name, d.sizes, d.offset, func(value any, n int) any {
				members, ok := value.(obj)
				if !ok {
					members = sample(template).(obj)
				}
				return with(members, obj{name: d.set(members[name], n)})
			}})
		}
	}
	return all
}

func listDimensions(element any, character string) (all []dimension) {
	first := func(value any) any {
		if list, _ := value.([]any); len(list) > 0 {
			return list[0]
		}
		return sample(element)
	}
	for _, d := range dimensions(element, character) {
		all = append(all, dimension{"[0]" + d.name, d.sizes, d.offset, func(value any, n int) any { return []any{d.set(first(value), n)} }})
	}
	repeat := func(name string, nth func(any, int) any) dimension {
		return dimension{name, counts, 0, func(value any, n int) any {
			list := []any{}
			for i := range min(n, 1+maxListBytes/len(encode(first(value)))) {
				list = append(list, nth(first(value), i))
			}
			return list
		}}
	}
	if character == characters[0] {
		all = append(all, repeat("[equal]", func(v any, _ int) any { return v }))
	}
	return append(all, repeat("[distinct]", numbered))
}

// pairDimensions treats a map as a list of pairs.
func pairDimensions(template pairs, character string) (all []dimension) {
	for _, d := range listDimensions(obj{"Key": template.key, "Value": template.value}, character) {
		all = append(all, dimension{d.name, d.sizes, d.offset, func(value any, n int) any {
			var list []any
			if old, _ := value.(obj); len(old) > 0 {
				key := slices.Min(slices.Collect(maps.Keys(old)))
				list = []any{obj{"Key": key, "Value": old[key]}}
			}
			out := obj{}
			for _, pair := range d.set(list, n).([]any) {
				out[pair.(obj)["Key"].(string)] = pair.(obj)["Value"]
			}
			return out
		}})
	}
	return all
}

// numbered returns the ith of a series of distinct elements. Long texts keep their length.
func numbered(element any, i int) any {
	switch e := element.(type) {
	case string:
		if i == 0 || strings.HasSuffix(e, "}") {
			return e
		}
		runes, number := []rune(e), fmt.Sprint(i)
		return string(runes[:max(min(1, len(runes)), len(runes)-len(number))]) + number
	case obj:
		for _, name := range []string{"Key", "TagKey", "Region", "ContextKeyName", "arn", "name"} {
			if e[name] != nil {
				return with(e, obj{name: numbered(e[name], i)})
			}
		}
	}
	return element
}

// sample returns a small value for a template. Structures get only their texts and lists.
func sample(template any) any {
	switch t := template.(type) {
	case []any:
		return []any{sample(t[0])}
	case obj:
		out := obj{}
		for name, member := range t {
			switch member.(type) {
			case string, []any:
				out[name] = sample(member)
			}
		}
		return out
	}
	return template
}
