package main

import (
	"fmt"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kmsd/kmsd/internal/text/textfile"
)

// A description is the syntax tree of an api.txt file. wire/README.md defines the format.
type description struct {
	blocks   []*entry // the first is the service
	comments []string // after the last block
}

// An entry is a line that starts a block, or an indented line of a block.
type entry struct {
	position   string   // "file:line"
	comments   []string // above the line
	word, rest string
	lines      []*entry // of a block
}

var identifier = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_]*$`)

func (e *entry) String() string { return strings.TrimSpace(e.word + " " + e.rest) }

func (e *entry) errorf(format string, args ...any) error {
	return fmt.Errorf("%s: %s", e.position, fmt.Sprintf(format, args...))
}

// blockKey identifies a block in a description. Shapes of all types share one namespace.
func (e *entry) blockKey() string {
	if e.word == "service" || e.word == "operation" {
		return e.String()
	}
	return "shape " + e.rest
}

// find returns the line of a block that defines the same property or member as line, or nil.
func (e *entry) find(line *entry) *entry {
	repeats := e.word != "structure" && (line.word == "error" || line.word == "enum")
	for _, l := range e.lines {
		if upperFirst(l.word) == upperFirst(line.word) && (!repeats || l.rest == line.rest) {
			return l
		}
	}
	return nil
}

// shapeOf returns the name of the shape that a line of a block refers to, or "".
func (e *entry) shapeOf(line *entry) string {
	words := strings.Fields(line.rest)
	refers := slices.Contains([]string{"input", "output", "element", "key", "value"}, line.word)
	if len(words) > 0 && (refers || e.word == "structure") {
		return words[0]
	}
	return ""
}

// block returns the block with the given key, or nil.
func (d *description) block(key string) *entry {
	for _, b := range d.blocks {
		if b.blockKey() == key {
			return b
		}
	}
	return nil
}

// parse splits a description into blocks and lines. description.model checks their meaning.
func parse(file string, data []byte) (*description, error) {
	d := &description{}
	for i, raw := range strings.Split(textfile.Decode(data), "\n") {
		text := strings.Trim(raw, " \t\r")
		if text == "" {
			continue
		}
		e := &entry{position: fmt.Sprintf("%s:%d", file, i+1), comments: d.comments, word: text}
		for _, r := range text {
			if r == utf8.RuneError || r != '\t' && !unicode.IsPrint(r) {
				return nil, e.errorf("the line contains %s", textfile.Name(r))
			}
		}
		if text[0] == '#' {
			d.comments = append(d.comments, text)
			continue
		}
		if end := strings.IndexAny(text, " \t"); end >= 0 {
			e.word, e.rest = text[:end], strings.TrimSpace(text[end:])
		}
		if err := d.add(e, raw[0] == ' ' || raw[0] == '\t'); err != nil {
			return nil, err
		}
		d.comments = nil
	}
	if len(d.blocks) == 0 {
		return nil, fmt.Errorf(`%s:1: the line "service NAME" is missing`, file)
	}
	return d, nil
}

func (d *description) add(e *entry, indented bool) error {
	if (len(d.blocks) == 0) != (e.word == "service" && !indented) {
		return e.errorf(`a description has one block "service NAME", which comes first`)
	}
	var earlier *entry
	switch _, known := properties[e.word]; {
	case indented:
		b := d.blocks[len(d.blocks)-1]
		earlier = b.find(e)
		b.lines = append(b.lines, e)
	case !known:
		return e.errorf(`%q is neither "operation" nor a type; the lines of a block must be indented`, e.word)
	case !identifier.MatchString(e.rest) || token.IsKeyword(e.rest):
		return e.errorf("%s needs one name of letters and digits, not %q", e.word, e.rest)
	default:
		earlier = d.block(e.blockKey())
		d.blocks = append(d.blocks, e)
	}
	if earlier != nil {
		return e.errorf("%q is already defined at %s", e, earlier.position)
	}
	return nil
}

// format returns the text of a description.
func (d *description) format() []byte {
	var out []string
	for _, b := range d.blocks {
		out = append(append(out, b.comments...), b.String())
		for _, l := range b.lines {
			for _, comment := range l.comments {
				out = append(out, "\t"+comment)
			}
			out = append(out, "\t"+l.String())
		}
		out = append(out, "")
	}
	return []byte(strings.TrimSpace(strings.Join(append(out, d.comments...), "\n")) + "\n")
}
