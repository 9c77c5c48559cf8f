package machine

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// maxFlaws limits the lines that are named, because the file may be of another kind altogether.
const maxFlaws = 20

// readVariables reads a file as systemd's EnvironmentFile= does. flaws describe the lines that systemd refuses, or
// does not read as their author has probably meant. They quote nothing, because the values are secret.
func readVariables(path string) (v variables, flaws []string, err error) {
	data, err := bounded.ReadFile(path, bounded.DefaultLimit)
	if err != nil {
		return nil, nil, err
	}
	text := textfile.Decode(data)
	if text != string(data) || textfile.CheckEncoding(data) != nil {
		flaws = append(flaws, path+" has a byte-order mark or is in UTF-16, so systemd can miss variables: save it as UTF-8 without that mark")
	}
	v = variables{}
	flawed := 0
	for line, rest := 1, text; rest != ""; {
		e := readEntry(rest)
		rest = rest[len(e.text):]
		if e.isAssignment() {
			v[e.name] = e.value()
		}
		if flaw := e.flaw(rest); flaw != "" {
			flawed++
			if flawed <= maxFlaws {
				flaws = append(flaws, fmt.Sprintf("line %d of %s %s", line, path, flaw))
			}
		}
		line += strings.Count(e.text, "\n")
	}
	if flawed > maxFlaws {
		flaws = append(flaws, fmt.Sprintf("%s has further lines with flaws: %d", path, flawed-maxFlaws))
	}
	return v, flaws, nil
}

// The grammar of systemd.exec(5). A value is any number of quoted strings, followed by unquoted text in which
// quotes have no meaning. A carriage return ends a line too, and the end of the file closes a quote.
const (
	quotedText   = `'([^']*)('?)|"((?:[^"\\]|\\.)*)\\?("?)`
	unquotedText = `(?:[^\\\r\n]|\\.?)*`
)

var (
	entryPattern = lazyre.New(`(?s)^[ \t]*(?:(?P<comment>[#;][^\r\n]*)|(?P<name>[^\r\n][^=\r\n]*)` +
		`(?:(?P<equals>=)(?P<quoted>(?:[ \t]*(?:` + quotedText + `))*)(?P<unquoted>` + unquotedText + `))?)?[\r\n]?`)
	quotedString = lazyre.New(`(?s)` + quotedText)
	variableName = lazyre.New(`^[A-Za-z_]\w*$`)
	// swallowedVariable matches a continuation line that looks like an assignment.
	swallowedVariable = lazyre.New(`\\\n[A-Za-z_]\w*=`)
	// unquotedEscape also matches the blanks at the end of a value, and at its start.
	unquotedEscape = lazyre.New(`(?s)^[ \t]+|[ \t]+$|\\[\r\n]|\\(.?)`)
	quotedEscapes  = strings.NewReplacer("\\\n", "", `\\`, `\`, `\"`, `"`, `\$`, `$`, "\\`", "`")
)

// An entry is a line of the file, with the lines that continue it. Its fields are as they are written.
type entry struct {
	text, comment    string
	name             string
	hasEquals        bool
	quoted, unquoted string // the two parts of the value
}

// readEntry returns the first entry of a text. It is empty only if the text is.
func readEntry(text string) entry {
	parts := entryPattern.FindStringSubmatch(text)
	part := func(name string) string { return parts[entryPattern.SubexpIndex(name)] }
	return entry{
		text: parts[0], comment: part("comment"), name: strings.TrimRight(part("name"), " \t"),
		hasEquals: part("equals") != "", quoted: part("quoted"), unquoted: part("unquoted"),
	}
}

func (e entry) isAssignment() bool { return e.hasEquals && variableName.MatchString(e.name) }

func (e entry) value() string {
	var value strings.Builder
	for _, parts := range quotedString.FindAllStringSubmatch(e.quoted, -1) {
		inSingleQuotes, inDoubleQuotes := parts[1], parts[3]
		value.WriteString(inSingleQuotes + quotedEscapes.Replace(inDoubleQuotes))
	}
	return value.String() + unquotedEscape.ReplaceAllString(e.unquoted, "$1")
}

// flaw returns the end of a sentence about the entry, or "". rest is the text that follows it.
func (e entry) flaw(rest string) string {
	switch {
	case strings.Contains(e.text, "\x00"), e.hasEquals && !isUnicodeText(e.text):
		return "is not valid text, so systemd refuses the whole file: save it as UTF-8"
	case e.continuesComment() && readEntry(rest).isAssignment():
		return "is a comment that ends with a backslash, so systemd before version 254 skips the next line: remove the backslash"
	case e.name == "":
		return ""
	case !e.isAssignment():
		return "is ignored: write NAME=VALUE, without export, and with only letters, digits and _ in the name"
	case strings.Contains(e.unquoted, " #"), strings.Contains(e.unquoted, "\t#"):
		return "has a comment that becomes part of the value: give it a line of its own"
	case e.quoted != "" && !e.isOneQuotedLine():
		return "does not end with the quote that begins its value"
	case strings.Contains(strings.ReplaceAll(e.unquoted, "\\\n", ""), `\`):
		return "has a backslash that systemd removes: put the value in single quotes"
	case swallowedVariable.MatchString(e.unquoted):
		return "ends with a backslash, so the next line becomes part of its value: put the value in single quotes"
	case e.quoted == "" && endsWithQuote(e.value()):
		return "ends with a quote that becomes part of the value: remove it, or put the whole value in quotes"
	}
	return ""
}

// isUnicodeText reports whether systemd accepts a text as UTF-8.
func isUnicodeText(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return unicode.Is(unicode.Noncharacter_Code_Point, r) })
}

// continuesComment reports whether a comment's last backslash escapes the end of the line.
func (e entry) continuesComment() bool {
	backslashes := len(e.comment) - len(strings.TrimRight(e.comment, `\`))
	return backslashes%2 == 1
}

// isOneQuotedLine reports whether the value is one quoted string that ends in its line. A string of several lines is
// valid, but no variable of a seal needs one, and a missing quote makes it swallow the next variables.
func (e entry) isOneQuotedLine() bool {
	parts := quotedString.FindStringSubmatch(e.quoted)
	closingQuote := parts[2] + parts[4]
	isWholeValue := parts[0] == strings.Trim(e.quoted+e.unquoted, " \t")
	content := parts[1] + strings.ReplaceAll(parts[3], "\\\n", "")
	return closingQuote != "" && isWholeValue && !strings.ContainsAny(content, "\r\n")
}

func endsWithQuote(value string) bool {
	return strings.HasSuffix(value, "'") || strings.HasSuffix(value, `"`)
}
