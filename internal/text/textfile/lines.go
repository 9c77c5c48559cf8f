package textfile

import "strings"

// Lines returns the lines of a file that are not blank, decoded and without LF or CRLF. Other white
// space is kept.
func Lines(data []byte) []string {
	var lines []string
	for line := range strings.SplitSeq(Decode(data), "\n") {
		if strings.TrimSpace(line) != "" {
			lines = append(lines, strings.TrimSuffix(line, "\r"))
		}
	}
	return lines
}

// IsComment reports whether a line starts with #, after any indentation.
func IsComment(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "#") }
