package wire

import "github.com/kmsd/kmsd/wire/internal/pattern"

// A Pattern is a regular expression of the model. It must match a whole value.
type Pattern pattern.Pattern

// MustPattern returns the pattern that messages show as source. re2 is the same
// expression in Go's syntax. It panics when re2 does not compile.
func MustPattern(source, re2 string) *Pattern { return (*Pattern)(pattern.MustCompile(source, re2)) }

func (p *Pattern) matches(v string) bool { return (*pattern.Pattern)(p).Matches(v) }

func (p *Pattern) text() string {
	return "Member must satisfy regular expression pattern: " + (*pattern.Pattern)(p).Source()
}
