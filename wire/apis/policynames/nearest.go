package policynames

import (
	"cmp"
	"slices"
	"strings"
)

const (
	maxMistyped    = 2 // edit distance
	maxSuggestions = 3
	// maxName bounds the names that are compared, in bytes: the work grows with its square.
	maxName = 256
)

// Nearest returns the known names that a mistyped name may refer to, closest first: names of the
// same service within a small edit distance, and KMS names that start with it.
func Nearest(name string, known []string) []string {
	if len(name) > maxName {
		return nil
	}
	type candidate struct {
		name     string
		distance int
	}
	var found []candidate
	name = strings.ToLower(name)
	service, _, _ := strings.Cut(name, ":")
	for _, other := range known {
		folded := strings.ToLower(other)
		if !strings.HasPrefix(folded, service+":") {
			continue
		}
		switch d := distance(name, folded); {
		case service == "kms" && strings.HasPrefix(folded, name):
			found = append(found, candidate{other, 0})
		case d <= maxMistyped:
			found = append(found, candidate{other, d})
		}
	}
	slices.SortStableFunc(found, func(a, b candidate) int { return cmp.Compare(a.distance, b.distance) })
	var out []string
	for _, c := range found[:min(len(found), maxSuggestions)] {
		out = append(out, c.name)
	}
	return out
}

// distance returns the Levenshtein distance between a and b.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		before := row[0] // of the row above, one to the left
		row[0]++
		for j := range len(b) {
			replaced := before
			if a[i] != b[j] {
				replaced++
			}
			before = row[j+1]
			row[j+1] = min(replaced, before+1, row[j]+1)
		}
	}
	return row[len(b)]
}
