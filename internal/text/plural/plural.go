// Package plural writes counts of things.
//
// Trust: it does not escape the noun, which must be the program's own text.
package plural

import "strconv"

// Counted formats a number followed by a noun, adding "s" for the plural.
func Counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return strconv.Itoa(n) + " " + noun
}
