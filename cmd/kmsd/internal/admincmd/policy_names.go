package admincmd

import (
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/node/operations"
	"github.com/kmsd/kmsd/internal/policynames"
)

// maxNameWarnings bounds the warnings about one policy.
const maxNameWarnings = 100

// nameWarnings returns a warning for each action and condition key of a policy that does not exist.
func (c *policyCheckCmd) nameWarnings(text string) (warnings []string) {
	actions, keys := policynames.Actions(operationActions()), policynames.ConditionKeys()
	for _, m := range iam.Mentions(text) {
		catalog, format := actions, ""
		switch isPattern := strings.ContainsAny(m.Name, "*?"); {
		case m.IsAction && isPattern && actions.MatchesNothing(m.Name):
			format = "%s matches no action."
		case m.IsAction && !isPattern && actions.Unknown(m.Name):
			format = "there is no action %s."
		case !m.IsAction && keys.Unknown(m.Name):
			catalog, format = keys, "there is no condition key %s."
		default:
			continue
		}
		if len(warnings) == maxNameWarnings {
			return append(warnings, "more names are unknown")
		}
		warning := c.at(text, m.Offset) + fmt.Sprintf(format, m.Name)
		if suggestions := catalog.Suggest(m.Name); len(suggestions) > 0 {
			warning += " Did you mean " + strings.Join(suggestions, " or ") + "?"
		}
		warnings = append(warnings, warning)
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
