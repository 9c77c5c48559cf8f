package model_test

import (
	"reflect"
	"slices"

	"github.com/google/go-cmp/cmp"
)

// instant is a wanted time, in milliseconds since 1970. 0 is an absent one.
type instant int64

// differences compares the members that want names, at every level. A wanted []string is a set, and
// an absent one is empty.
func differences(want, got any) string {
	want, got = normalize(want, got)
	if reflect.DeepEqual(want, got) {
		return ""
	}
	return cmp.Diff(want, got)
}

func normalize(want, got any) (any, any) {
	switch want := want.(type) {
	case int:
		return float64(want), got
	case instant:
		return int64(want), millis(got)
	case []string:
		return slices.Sorted(slices.Values(want)), sortedStrings(got)
	case obj:
		members, _ := got.(obj)
		w, g := obj{}, obj{}
		for name := range want {
			w[name], g[name] = normalize(want[name], members[name])
		}
		return w, g
	case []any:
		entries, _ := got.([]any)
		w, g := append([]any{}, want...), append([]any{}, entries...)
		for i := range min(len(w), len(g)) {
			w[i], g[i] = normalize(w[i], g[i])
		}
		return w, g
	}
	return want, got
}

func sortedStrings(list any) (texts []string) {
	entries, _ := list.([]any)
	for _, entry := range entries {
		texts = append(texts, entry.(string))
	}
	slices.Sort(texts)
	return texts
}

// keysWith returns the keys of a map that have the value.
func keysWith[V comparable](m map[string]V, value V) (keys []string) {
	for key, v := range m {
		if v == value {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
