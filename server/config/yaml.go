package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/goccy/go-yaml"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// MaxFileSize is the size limit of a configuration file, in bytes.
const MaxFileSize = 64 << 10

// ReadYAML reads a YAML mapping from a file in any encoding that textfile supports. Errors give the
// file and the position, but never quote its contents.
func ReadYAML(path string) (map[string]any, error) {
	doc, err := readDocument(path)
	if err != nil {
		return nil, err
	}
	return doc.tree, nil
}

// A document is a YAML mapping with the text from which it was decoded.
type document struct {
	tree map[string]any
	text string
}

func readDocument(path string) (*document, error) {
	data, err := bounded.ReadFile(path, MaxFileSize)
	if err != nil && (strings.Contains(path, "\n") || strings.Contains(path, ": ") || strings.HasPrefix(path, "{")) {
		return nil, errors.New("there is no such file: give the name of a file, not its content")
	}
	if err != nil {
		return nil, err
	}
	doc, err := parseYAML(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return doc, nil
}

func parseYAML(data []byte) (*document, error) {
	if err := textfile.CheckEncoding(data); err != nil {
		return nil, err
	}
	text := PlainSpaces(textfile.Decode(data))
	if err := checkCost(text); err != nil {
		return nil, err
	}
	var tree map[string]any
	err := yaml.Unmarshal([]byte(text), &tree)
	if err == nil && (utf8.ValidString(text) || !hasInvalidText(tree)) {
		return &document{tree, text}, nil
	}
	if at := invalidByte(text); at >= 0 {
		line, column := textfile.Position(text, at)
		return nil, fmt.Errorf("line %d, column %d: this is not valid UTF-8: save the file as UTF-8", line, column)
	}
	return nil, YAMLError(err)
}

// YAMLError converts an error of the YAML parser to one that has the position and does not quote the file.
func YAMLError(err error) error {
	if positioned, ok := errors.AsType[yaml.Error](err); ok && positioned.GetToken() != nil && positioned.GetToken().Position != nil {
		at := positioned.GetToken().Position
		return fmt.Errorf("line %d, column %d: %s", at.Line, at.Column, describeYAMLError(positioned.GetMessage()))
	}
	return errors.New(describeYAMLError(""))
}

// yamlErrorTexts replace the parser's messages, which quote the file and so may quote a password.
var yamlErrorTexts = []struct{ sign, text string }{
	{"already defined at", "this key is already defined"},
	{"duplicate key", "this key is already defined"},
	{"tab character", "YAML is indented with spaces, not with tabs"},
	{"'\t'", "YAML is indented with spaces, not with tabs"},
	{"could not find end character", "the closing quotation mark is missing"},
	{"escape", "a backslash in double quotes begins an escape: use single quotes"},
	{"']'", "a list lacks a comma or its ]"},
	{"'}'", "a mapping lacks a comma or its }"},
	{"where mapping is expected", "the file must be a mapping, with lines such as name: value"},
	{"not allowed in this context", "this is not allowed here: check the indentation, and put values with special characters in quotes"},
}

// describeYAMLError translates a message of the parser into one that does not quote the file.
func describeYAMLError(message string) string {
	for _, fault := range yamlErrorTexts {
		if strings.Contains(message, fault.sign) {
			return fault.text
		}
	}
	return "this is not valid YAML: put values that begin with a special character, such as * | > or @, in quotes"
}

// PlainSpaces replaces the no-break spaces in text pasted from web pages and word processors with
// ordinary spaces. It keeps those between two visible characters, where they may be part of a name.
func PlainSpaces(text string) string {
	isSpace := func(r rune) bool { return r == '\u00a0' || r == '\u202f' }
	if !strings.ContainsFunc(text, isSpace) || !utf8.ValidString(text) {
		return text
	}
	runes := []rune(text)
	part := func(i int) bool { // whether runes[i] is part of a name or a value
		return i >= 0 && i < len(runes) && !unicode.IsSpace(runes[i]) && !strings.ContainsRune(":,-[]{}'\"#", runes[i])
	}
	for i, r := range runes {
		if isSpace(r) && !(part(i-1) && part(i+1)) {
			runes[i] = ' '
		}
	}
	return string(runes)
}

// hasInvalidText reports whether a name or a value contains the replacement character, which the parser
// substitutes for invalid UTF-8. Comments may contain invalid bytes.
func hasInvalidText(value any) bool {
	switch v := value.(type) {
	case string:
		return strings.ContainsRune(v, utf8.RuneError)
	case []any:
		return slices.ContainsFunc(v, hasInvalidText)
	case map[string]any:
		for name, element := range v {
			if hasInvalidText(name) || hasInvalidText(element) {
				return true
			}
		}
	}
	return false
}

// invalidByte returns the offset of the first byte that is not valid UTF-8, or -1.
func invalidByte(text string) int {
	for i, r := range text {
		if r == utf8.RuneError && !strings.HasPrefix(text[i:], string(utf8.RuneError)) {
			return i
		}
	}
	return -1
}
