package envfile

import (
	"errors"
	"strings"

	"github.com/kmsd/kmsd/internal/text/lazyre"
)

var (
	// OpenSSL wraps base64 after 64 characters, and base64(1) after 76.
	base64Start = lazyre.New(`^[^=]*=\s*((?:[A-Za-z0-9+/]{12})?[A-Za-z0-9+/]{64})\s*$`)
	base64End   = lazyre.New(`^\s*([A-Za-z0-9]+)(==?)\s*$`)
	hexadecimal = lazyre.New(`^[[:xdigit:]]*$`)
	// ordinaryName matches names such as DSN, S3 and debug.
	ordinaryName = lazyre.New(`^([A-Z][A-Z0-9]*|[a-z][a-z0-9]*)$`)

	errWrapped = errors.New("this looks like the end of the base64 value above: join the two lines, or if it is a variable, put its value in quotes")
)

// continuesBase64 reports whether a line is the rest of the previous line's value, and an assignment only by its padding.
func continuesBase64(previous, line string) bool {
	end := base64End.FindStringSubmatch(line)
	if end == nil || len(end[1]+end[2])%4 != 0 || end[2] == "=" && ordinaryName.MatchString(end[1]) {
		return false
	}
	start := base64Start.FindStringSubmatch(previous)
	return start != nil && !hexadecimal.MatchString(start[1])
}

// lineAfter returns an assignment that Parse accepts after another.
func lineAfter(previous, name, value string) string {
	line := name + "=" + quoteValue(value) + "\n"
	if continuesBase64(previous, line) {
		return name + "='" + value + "'\n"
	}
	return line
}

// anyBase64 stands for a previous line that is unknown.
var anyBase64 = "A=" + strings.Repeat("z", 64)
