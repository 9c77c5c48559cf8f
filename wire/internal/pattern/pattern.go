// Package pattern implements wire.Pattern. It lets the API packages declare patterns that are compiled
// at their first use, because even parsing them all would slow down the start of every command.
//
// Trust: the patterns are constants. An attacker controls the values, which are matched in linear time.
package pattern

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"sync"
)

// A Pattern is a regular expression that must match a whole value. It is safe for concurrent use.
type Pattern struct {
	source   string
	compiled *func() matcher // a pointer keeps Pattern comparable
}

// A matcher reports whether a whole value matches.
type matcher func(string) bool

// declared is written only while packages are initialized.
var declared []*Pattern

// Declare returns a pattern for a package-level variable. Messages show source, and re2 is the same
// expression in Go's syntax. If re2 does not compile, each use panics.
func Declare(source, re2 string) *Pattern {
	p := lazy(source, re2)
	declared = append(declared, p)
	return p
}

// Declared returns the results of Declare, so that a test can compile them all.
func Declared() []*Pattern { return declared }

// MustCompile returns a pattern that is already compiled. It panics if re2 does not compile.
func MustCompile(source, re2 string) *Pattern {
	p := lazy(source, re2)
	(*p.compiled)()
	return p
}

// Matches reports whether the pattern matches all of v.
func (p *Pattern) Matches(v string) bool {
	matches := (*p.compiled)()
	return matches(v)
}

// Source returns the pattern as messages show it.
func (p *Pattern) Source() string { return p.source }

func lazy(source, re2 string) *Pattern {
	compiled := sync.OnceValue(func() matcher { return compile(source, re2) })
	return &Pattern{source: source, compiled: &compiled}
}

func compile(source, re2 string) matcher {
	tree, err := syntax.Parse(re2, syntax.Perl)
	if err != nil {
		panic(fmt.Sprintf("kmsd: compiling the model's pattern %q: %v", source, err))
	}
	if c := classOf(tree); c != nil {
		return c.matches
	}
	return regexp.MustCompile(`\A(?:` + re2 + `)\z`).MatchString
}
