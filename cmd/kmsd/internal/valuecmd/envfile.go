package valuecmd

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/kmsd/kmsd/internal/text/textfile"
)

const namePattern = `[A-Za-z_][\w.-]*`

var (
	envAssignment = regexp.MustCompile(`^[ \t]*(?:export[ \t]+)?(` + namePattern + `)[ \t]*=`)
	envComment    = regexp.MustCompile(`[ \t]#.*`)
	envExports    = regexp.MustCompile(`^[ \t]*export[ \t]+[^\s=]+=\S*[ \t]+\w+=`)
	envEscapes    = map[byte]byte{'n': '\n', 'r': '\r', 't': '\t', '"': '"', '\\': '\\', '$': '$', '`': '`'}
)

// parseEnvFile reads a .env file. Errors quote nothing, because any line may be a part of a value.
func parseEnvFile(data []byte) (map[string]string, error) {
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(textfile.Decode(data))
	values := map[string]string{}
	for rest := text; rest != ""; {
		after, err := parseEnvLine(values, rest)
		if err != nil {
			line, _ := textfile.Position(text, len(text)-len(rest))
			return nil, fmt.Errorf("line %d: %w", line, err)
		}
		rest = after
	}
	if len(values) == 0 {
		return nil, errors.New("it sets no variable")
	}
	return values, nil
}

func parseEnvLine(values map[string]string, text string) (rest string, err error) {
	line, rest, _ := strings.Cut(text, "\n")
	if isBlank(line) {
		return rest, nil
	}
	match := envAssignment.FindStringSubmatch(line)
	if match == nil {
		return "", errors.New("expected NAME=VALUE, with only ASCII before the =; a value of several lines must be in quotes")
	}
	var value string
	if start := strings.TrimLeft(text[len(match[0]):], " \t"); strings.HasPrefix(start, `"`) || strings.HasPrefix(start, "'") {
		value, rest, err = quotedValue(start)
	} else if envExports.MatchString(line) {
		err = errors.New("write one variable on each line, or put the value in quotes")
	} else {
		value, err = plainValue(line[len(match[0]):])
	}
	if _, twice := values[match[1]]; twice {
		err = errors.New("this name is already set above")
	} else if strings.ContainsAny(value, "\x00\ufffd") {
		err = errors.New("this is not valid text: save the file as UTF-8")
	}
	values[match[1]] = value
	return rest, err
}

func isBlank(line string) bool { return strings.TrimSpace(line) == "" || textfile.IsComment(line) }

// plainValue refuses what the usual readers of such files disagree about.
func plainValue(text string) (string, error) {
	value := strings.Trim(envComment.ReplaceAllString(text, ""), " \t")
	first, _ := utf8.DecodeRuneInString(value)
	switch {
	case strings.ContainsRune("#`“”„‘’", first):
		return "", errors.New("a value that begins like a comment, or with a backtick or a curly quote, must be in straight quotes")
	case strings.HasSuffix(value, `\`), value != strings.TrimSpace(value):
		return "", errors.New("a value with a final backslash, or with an unusual space at either end, must be in single quotes")
	}
	return value, nil
}

func quotedValue(text string) (value, rest string, err error) {
	var out []byte
	for i, quote := 1, text[0]; i < len(text); i++ {
		c := text[i]
		if c == quote {
			after, rest, _ := strings.Cut(text[i+1:], "\n")
			if !isBlank(after) || strings.HasPrefix(after, "#") {
				return "", "", errors.New("text follows the closing quote, or a quote is missing")
			}
			return string(out), rest, nil
		}
		if c == '\\' && quote == '"' && i+1 < len(text) {
			i++
			if c = envEscapes[text[i]]; c == 0 {
				return "", "", errors.New("a backslash in double quotes begins an escape: double it, or use single quotes")
			}
		}
		out = append(out, c)
	}
	return "", "", errors.New("the closing quote is missing")
}
