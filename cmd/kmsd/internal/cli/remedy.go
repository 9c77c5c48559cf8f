package cli

import (
	"regexp"
	"slices"
	"strings"
)

// remedy matches a line that ends with a daily command.
var remedy = regexp.MustCompile(`(^ *(To|If|Its|Create|First) [^:]*: |\b(See|[Rr]un): )kmsd (explain|key|secret|parameter|app|team|user|audit) .*[^.]$`)

// WithTarget completes the command at the end of a line, so that it reaches the same cluster as this one.
func (s *Streams) WithTarget(line string) string {
	namesTarget := func(word string) bool { return word == "--endpoint" || word == "--profile" || word == "--" }
	if !remedy.MatchString(line) || slices.ContainsFunc(strings.Fields(line), namesTarget) {
		return line
	}
	return line + s.Target
}
