package admincmd

import (
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/node/operations"
	"github.com/kmsd/kmsd/internal/policynames"
)

// maxNameWarnings bounds the warnings about one policy.
const maxNameWarnings = 100

// nameWarnings returns a warning for each action and condition key of a policy that does not exist.
func (c *policyCheckCmd) nameWarnings(text string) (warnings []string) {
	names := policynames.NewChecker(operationActions())
	for _, m := range iam.Mentions(text) {
		switch warning := names.Warning(m.Name, m.IsAction); {
		case warning == "":
		case len(warnings) == maxNameWarnings:
			return append(warnings, "more names are unknown")
		default:
			warnings = append(warnings, c.at(text, m.Offset)+warning)
		}
	}
	return warnings
}

// operationActions returns the actions that kmsd's operations require.
func operationActions() (actions []string) {
	for _, row := range operations.Config(operations.Backends{}).Rows {
		actions = append(actions, row.Actions()...)
	}
	return actions
}
