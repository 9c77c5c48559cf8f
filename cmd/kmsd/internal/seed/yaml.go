package seed

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"

	"github.com/kmsd/kmsd/internal/text/textfile"
	"github.com/kmsd/kmsd/server/config"
)

// A node is a YAML value with its line. Scalars keep their text, so that 007, 1.10 and no are not
// converted.
type node struct {
	line   int
	kind   kind
	text   string
	items  []*node // of a list, or the values of a mapping
	names  []*node // of a mapping
	weight int     // the size with all aliases expanded, in nodes and bytes
}

type kind int

const (
	null kind = iota
	scalarKind
	list
	mapping
)

func (n *node) errorf(format string, args ...any) error {
	return fmt.Errorf("line %d: %s", n.line, fmt.Sprintf(format, args...))
}

// parseYAML returns the only document of a text. Errors never quote the text.
func parseYAML(text string) (*node, error) {
	if err := textfile.CheckEncoding([]byte(text)); err != nil {
		return nil, err
	}
	if i := strings.IndexAny(text, tabStandIn+spaceStandIn); i >= 0 {
		return nil, fmt.Errorf("line %d: Unicode's noncharacters are not allowed", 1+strings.Count(text[:i], "\n"))
	}
	if err := checkBeginnings(text); err != nil {
		return nil, err
	}
	tokens := lexer.Tokenize(protectBlanks(text))
	if err := checkCost(tokens); err != nil {
		return nil, err
	}
	file, err := parser.Parse(tokens, 0)
	if err != nil {
		return nil, config.YAMLError(err)
	}
	root, c := &node{line: 1}, converter{anchors: map[string]*node{}}
	for _, document := range file.Docs {
		if _, directive := document.Body.(*ast.DirectiveNode); document.Body == nil || directive {
			continue
		}
		n, err := c.convert(document.Body)
		switch {
		case err != nil:
			return nil, err
		case n.kind == null:
		case root.kind != null:
			return nil, n.errorf("a second YAML document begins here: join the two")
		default:
			root = n
		}
	}
	return root, nil
}

type converter struct{ anchors map[string]*node }

func (c converter) convert(in ast.Node) (*node, error) {
	n := &node{line: in.GetToken().Position.Line, kind: scalarKind}
	switch in := in.(type) {
	case *ast.NullNode, *ast.CommentGroupNode:
		n.kind = null
	case *ast.StringNode:
		n.text = in.Value
	case *ast.LiteralNode:
		n.text = in.Value.Value
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode, *ast.InfinityNode, *ast.NanNode, *ast.MergeKeyNode:
		n.text = in.GetToken().Value
	case *ast.TagNode:
		if in.Start.Value != "!!str" {
			return nil, n.errorf("a value that begins with ! must be in quotes")
		}
		return c.convert(in.Value)
	case *ast.AnchorNode:
		return c.anchor(n, in)
	case *ast.AliasNode:
		if target := c.anchors[in.Value.GetToken().Value]; target != nil {
			return target, nil
		}
		return nil, n.errorf("there is no such anchor: a value that begins with * must be in quotes")
	case *ast.SequenceNode:
		n.kind = list
		return n, c.addAll(n, &n.items, in.Values...)
	case *ast.MappingNode:
		return n, c.fillMapping(n, in.Values...)
	case *ast.MappingValueNode:
		return n, c.fillMapping(n, in)
	default:
		return nil, n.errorf("this form of YAML is not supported")
	}
	n.text = restoreBlanks.Replace(n.text)
	n.weight = 1 + len(n.text)
	if strings.ContainsRune(n.text, utf8.RuneError) { // the parser's substitute for invalid bytes
		return nil, n.errorf("this is not valid UTF-8: save the file as UTF-8")
	}
	return n, nil
}

func (c converter) anchor(at *node, in *ast.AnchorNode) (*node, error) {
	if in.Value == nil {
		return nil, at.errorf("a value that begins with & must be in quotes")
	}
	n, err := c.convert(in.Value)
	c.anchors[in.Name.GetToken().Value] = n
	return n, err
}

// addAll converts values and appends them to one of the parent's slices.
func (c converter) addAll(parent *node, to *[]*node, values ...ast.Node) error {
	for _, value := range values {
		n, err := c.convert(value)
		if err != nil {
			return err
		}
		*to = append(*to, n)
		if parent.weight += 1 + n.weight; parent.weight > 4*maxFileSize {
			return parent.errorf("the aliases here expand to more than %d MiB", 4*maxFileSize>>20)
		}
	}
	return nil
}

func (c converter) fillMapping(n *node, pairs ...*ast.MappingValueNode) error {
	n.kind = mapping
	for _, pair := range pairs {
		if err := errors.Join(c.addAll(n, &n.names, pair.Key), c.addAll(n, &n.items, pair.Value)); err != nil {
			return err
		}
		if name := n.names[len(n.names)-1]; name.kind != scalarKind {
			return name.errorf("a name must be text")
		} else if name.text == "<<" {
			return name.errorf("merge keys (<<) are not supported: repeat the fields")
		}
	}
	if len(n.names) > 0 {
		n.line = n.names[0].line
	}
	return nil
}

// json returns the value for encoding/json. All scalars are strings, as IAM policies allow.
func (n *node) json() any {
	switch n.kind {
	case scalarKind:
		return n.text
	case list:
		out := make([]any, len(n.items))
		for i, item := range n.items {
			out[i] = item.json()
		}
		return out
	case mapping:
		out := map[string]any{}
		for i, name := range n.names {
			out[name.text] = n.items[i].json()
		}
		return out
	}
	return nil
}

// decodeText returns a file's text with LF as its line ending.
func decodeText(data []byte) string {
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(textfile.Decode(data))
}
