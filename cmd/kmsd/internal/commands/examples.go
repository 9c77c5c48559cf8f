package commands

import (
	"strings"

	"github.com/alecthomas/kong"
)

// appExamples are shown in the man page.
const appExamples = `Run a local three-node cluster for development:

    kmsd dev

Set up this machine as a node of a production cluster:

    kmsd setup`

// showExamples adds each command's example, from its struct tag, to the command's help.
func showExamples(k *kong.Kong) error {
	k.Model.Detail = appExamples
	return kong.Visit(k.Model, func(v kong.Visitable, next kong.Next) error {
		if node, ok := v.(*kong.Node); ok && node.Tag != nil && node.Tag.Has("example") {
			node.Detail = strings.TrimSpace(node.Detail + "\n\nExample:\n\n    " + node.Tag.Get("example"))
		}
		return next(nil)
	})
}
