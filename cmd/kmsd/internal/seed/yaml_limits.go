package seed

import (
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"

	"github.com/kmsd/kmsd/server/config"
)

// maxUnnamedTokens limits the tokens between the names of two entries. A limit for the whole file would refuse valid
// ones, which can have almost a token per byte. The largest entry is a key with a policy of 32 KiB, and two of those
// need half of this.
const maxUnnamedTokens = 1 << 17

// namingFields has the fields of which every entry needs one.
var namingFields = []string{"name", "alias", "id"}

// checkBeginnings checks ever longer beginnings of a text. The lexer needs hundreds of bytes for each token and cannot
// be stopped, so it must not get all of a large file that is too wide.
func checkBeginnings(text string) error {
	for length := 64 << 10; length < len(text); length *= 4 {
		beginning := strings.TrimRight(text[:length], ":") // a final colon would turn a value into a name
		if err := checkCost(lexer.Tokenize(simplify.Replace(beginning))); err != nil {
			return err
		}
	}
	return nil
}

// checkCost refuses tokens that would be too costly to parse, and cannot be the beginning of a valid file.
func checkCost(tokens token.Tokens) error {
	if err := config.CheckShape(tokens); err != nil {
		return err
	}
	unnamed, line := 0, 1
	for _, t := range tokens {
		switch {
		case t.NextType() == token.MappingValueType && slices.Contains(namingFields, t.Value):
			unnamed, line = 0, t.Position.Line
		case t.Type != token.CommentType:
			unnamed++
		}
		if unnamed > maxUnnamedTokens {
			return fmt.Errorf("line %d: too many values follow for one entry: each entry must be a mapping with a name, an alias or an id", line)
		}
	}
	return nil
}
