package config

import (
	"errors"
	"fmt"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"
)

// The parser stores the whole path with each value, so its time and memory are quadratic without these limits.
const (
	maxDepth      = 64
	maxPathLength = 1024 // of the names above a value, in bytes
)

// maxNames limits one mapping, because the parser copies all later names for each one. No key policy has room for more.
const maxNames = 4096

// maxExpandedSize limits a file with all its aliases expanded, in nodes and bytes.
const maxExpandedSize = 16 * MaxFileSize

// A level is a pair of brackets, an entry of a list or a name that encloses the current token.
type level struct {
	bracket    bool
	isList     bool // in brackets, where each name begins a mapping of its own
	names      int  // directly within this level
	column     int
	pathLength int
}

// CheckShape refuses YAML that would be too costly to parse, because of its nesting or the width of a mapping.
func CheckShape(tokens token.Tokens) error {
	open := nesting{{bracket: true}}
	for _, t := range tokens {
		switch t.Type {
		case token.SequenceStartType, token.MappingStartType:
			open.push(level{bracket: true, isList: t.Type == token.SequenceStartType}, 0)
		case token.SequenceEndType, token.MappingEndType:
			open.closeFrom(0)
			open = open[:max(len(open)-1, 1)]
		case token.CollectEntryType:
			open.closeFrom(0)
		case token.SequenceEntryType:
			open.enter(t.Position.Column+1, 0) // a list may have the indentation of its name
		case token.MappingKeyType:
			open.enter(t.Position.Column, 0)
		case token.MappingValueType:
			open.enter(keyOf(t))
			if open.countName() > maxNames {
				return fmt.Errorf("line %d: this mapping has more than %d names: a list needs a - before each entry", t.Position.Line, maxNames)
			}
		}
		if len(open)-1 > maxDepth {
			return fmt.Errorf("line %d: this is nested too deeply", t.Position.Line)
		}
		if open.top().pathLength > maxPathLength {
			return fmt.Errorf("line %d: this name is too long", t.Position.Line)
		}
	}
	return nil
}

// keyOf returns the column and the length of the name before a colon.
func keyOf(colon *token.Token) (column, length int) {
	key := colon.Prev
	for key != nil && key.Type == token.CommentType {
		key = key.Prev
	}
	if key == nil {
		return colon.Position.Column, 0
	}
	first := key
	for first.Prev != nil && first.Prev.Position.Line == key.Position.Line && isProperty(first.Prev) {
		first = first.Prev
	}
	return min(first.Position.Column, colon.Position.Column), len(key.Value)
}

// isProperty reports whether a token belongs to a tag or an anchor.
func isProperty(t *token.Token) bool {
	return t.Type == token.TagType || t.Type == token.AnchorType || t.PreviousType() == token.AnchorType
}

// nesting is a stack of levels. The first stands for the file, and is never removed.
type nesting []level

func (n nesting) top() level { return n[len(n)-1] }

func (n *nesting) push(l level, nameLength int) {
	l.pathLength = n.top().pathLength + nameLength
	*n = append(*n, l)
}

// closeFrom removes the levels within the innermost brackets that begin at a column or to the right of it.
func (n *nesting) closeFrom(column int) {
	for !n.top().bracket && n.top().column >= column {
		*n = (*n)[:len(*n)-1]
	}
}

func (n *nesting) enter(column, nameLength int) {
	n.closeFrom(column)
	n.push(level{column: column}, nameLength)
}

// countName counts the name at the top of the stack, and returns how many its mapping has so far.
func (n nesting) countName() int {
	parent := &n[len(n)-2]
	if !parent.isList {
		parent.names++
	}
	return parent.names
}

// checkCost refuses a text that would be too costly to decode. It leaves syntax errors to the decoder.
func checkCost(text string) error {
	tokens := lexer.Tokenize(text)
	if err := CheckShape(tokens); err != nil {
		return err
	}
	file, err := parser.Parse(tokens, 0)
	if err != nil {
		return nil
	}
	expanded := &expansion{anchors: map[string]int{}}
	for _, document := range file.Docs {
		ast.Walk(expanded, document.Body)
	}
	if expanded.size > maxExpandedSize {
		return errors.New("its aliases expand to more than 1 MiB")
	}
	return nil
}

// An expansion adds up the size that nodes have with their aliases expanded.
type expansion struct {
	size    int
	anchors map[string]int // their sizes
}

// Visit implements ast.Visitor.
func (e *expansion) Visit(node ast.Node) ast.Visitor {
	if node == nil || e.size > maxExpandedSize {
		return nil
	}
	switch node := node.(type) {
	case *ast.AnchorNode:
		before := e.size
		ast.Walk(e, node.Value)
		e.anchors[node.Name.GetToken().Value] = e.size - before
		return nil
	case *ast.AliasNode:
		e.size += e.anchors[node.Value.GetToken().Value]
	case *ast.StringNode:
		e.size += len(node.Value)
	}
	e.size++
	return e
}
