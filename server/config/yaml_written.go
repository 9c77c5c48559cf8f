package config

import (
	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"
)

// asWritten returns the mappings of all YAML documents in the text, with numbers and booleans as the strings that
// spell them. They serve only for warnings, so it leaves out what it cannot decode.
func (d *document) asWritten() (trees []map[string]any) {
	tokens := lexer.Tokenize(d.text)
	for _, t := range tokens {
		switch t.Type {
		case token.IntegerType, token.BinaryIntegerType, token.OctetIntegerType, token.HexIntegerType,
			token.FloatType, token.InfinityType, token.NanType, token.BoolType:
			t.Type = token.StringType
		}
	}
	file, err := parser.Parse(tokens, 0)
	if err != nil {
		return nil
	}
	for _, doc := range file.Docs {
		var tree map[string]any
		if doc.Body != nil && yaml.NodeToValue(doc.Body, &tree) == nil && tree != nil {
			trees = append(trees, tree)
		}
	}
	return trees
}
