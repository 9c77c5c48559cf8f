package admin

import (
	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/internal/pattern"
)

// matching declares the pattern of a package-level rule.
func matching(re2 string) *wire.Pattern { return matchingAs(re2, re2) }

// matchingAs is matching for a pattern that messages show as source.
func matchingAs(source, re2 string) *wire.Pattern {
	return (*wire.Pattern)(pattern.Declare(source, re2))
}
