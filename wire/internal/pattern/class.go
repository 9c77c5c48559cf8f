package pattern

import (
	"regexp/syntax"
	"unicode/utf8"
)

// A class is a fast path for the patterns [class]+ and [class]*. Most of the model's patterns have
// this form, and it matches a policy of 131,072 characters in a fraction of regexp's time.
type class struct {
	empty  bool   // the empty value matches
	ranges []rune // pairs of first and last
	ascii  [utf8.RuneSelf]bool
}

// classOf returns the class that is equivalent to an expression, or nil.
func classOf(tree *syntax.Regexp) *class {
	if tree.Op == syntax.OpConcat && len(tree.Sub) == 3 && tree.Sub[0].Op == syntax.OpBeginText && tree.Sub[2].Op == syntax.OpEndText {
		tree = tree.Sub[1]
	}
	if tree.Op != syntax.OpPlus && tree.Op != syntax.OpStar || tree.Sub[0].Op != syntax.OpCharClass {
		return nil
	}
	c := &class{empty: tree.Op == syntax.OpStar, ranges: tree.Sub[0].Rune}
	for i := range c.ascii {
		c.ascii[i] = c.contains(rune(i))
	}
	return c
}

func (c *class) matches(v string) bool {
	for _, char := range v {
		if char < utf8.RuneSelf && !c.ascii[char] || char >= utf8.RuneSelf && !c.contains(char) {
			return false
		}
	}
	return v != "" || c.empty
}

func (c *class) contains(char rune) bool {
	for i := 0; i < len(c.ranges); i += 2 {
		if c.ranges[i] <= char && char <= c.ranges[i+1] {
			return true
		}
	}
	return false
}
