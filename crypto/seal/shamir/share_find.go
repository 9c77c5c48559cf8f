package shamir

import (
	"regexp"

	"github.com/kmsd/kmsd/internal/text/pasted"
)

var (
	wrappedGroup = pasted.Wrapped(groupSize)
	// wholeShare matches a share that lacks nothing, so that no further line can repair it.
	wholeShare = regexp.MustCompile(`\b\w\w?(?:\W+\w{8}){8}\b`)
	// partOfShare matches half a share, or about a whole one that was typed without separators.
	partOfShare = regexp.MustCompile(`\b(?:(?:` + wrappedGroup + `\W+){3}` + wrappedGroup + `|\d\w{64,66})\b`)
)

// parseShare parses a share that an operator entered. Errors never include the text.
func parseShare(text string) (*share, error) {
	s, _ := findShare(text, true)
	if s == nil {
		return nil, ErrNoShare
	}
	return s, nil
}

// FindShare returns the first unseal share in a text, in the form that Add of every release accepts.
// If there is none, or a damaged one precedes it, it returns the line of the damaged share, or 0.
// Unless the text is complete, a share that further lines could continue does not count as damaged.
func FindShare(text string, complete bool) (share string, damagedLine int) {
	s, damagedLine := findShare(text, complete)
	if s == nil {
		return "", damagedLine
	}
	return s.text(), 0
}

func findShare(text string, complete bool) (s *share, damagedLine int) {
	readings := pasted.Readings(text)
	before := readings[0]
	for _, reading := range readings {
		var start int
		if s, start = firstIntactShare(reading); s != nil {
			before = reading[:start]
			break
		}
	}
	if s == nil && !complete && !wholeShare.MatchString(before) {
		return nil, 0
	}
	if at := partOfShare.FindStringIndex(before); at != nil {
		return nil, pasted.Line(before, at[0])
	}
	return s, 0
}

var word = regexp.MustCompile(`\w+`)

// firstIntactShare tries every run of words of the right length, because a share has no prefix.
func firstIntactShare(reading string) (s *share, start int) {
	words := word.FindAllStringIndex(reading, -1)
	for i, first := range words {
		letters := ""
		for _, next := range words[i:] {
			letters += reading[next[0]:next[1]]
			if len(letters) > groupSize+textSize { // the number may have leading zeros
				break
			}
			if s := decodeShare(letters); s != nil {
				return s, first[0]
			}
		}
	}
	return nil, 0
}
