package policycmd

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/server/operations"
	"github.com/kmsd/kmsd/wire/apis/policynames"
)

// maxNameWarnings bounds the warnings about one policy.
const maxNameWarnings = 100

// nameWarnings returns a warning for each action and condition key of a policy that does not exist
// or never has a value.
func (c *policyCheckCmd) nameWarnings(text string, kind iam.Kind) (warnings []string) {
	names := policynames.NewChecker(operationActions())
	mentions := iam.Mentions(text)
	if c.Kind == "auto" && slices.ContainsFunc(mentions, isActionOnValues) {
		kind = iam.ResourcePolicy // it has the same elements as a key policy
	}
	for _, m := range mentions {
		warning := names.Warning(m.Name, m.IsAction)
		if m.AbsentFrom(kind) {
			warning = policynames.NotInKeyPolicies(m.Name)
		}
		switch {
		case warning == "":
		case len(warnings) == maxNameWarnings:
			return append(warnings, "more names are unknown")
		default:
			warnings = append(warnings, c.at(text, m.Offset)+warning)
		}
	}
	return warnings
}

// isOfKey tells a key policy from the policy of a secret or a parameter, which has the same elements.
func (c *policyCheckCmd) isOfKey(text string) bool {
	mentions := iam.Mentions(text)
	onKeys := slices.ContainsFunc(mentions, isActionOnKeys)
	onValues := slices.ContainsFunc(mentions, isActionOnValues)
	if onKeys != onValues {
		return onKeys
	}
	return c.Kind != "auto"
}

func isActionOnKeys(m iam.Mention) bool {
	return m.IsAction && strings.HasPrefix(strings.ToLower(m.Name), "kms:")
}

func isActionOnValues(m iam.Mention) bool {
	service, _, _ := strings.Cut(strings.ToLower(m.Name), ":")
	return m.IsAction && (service == "secretsmanager" || service == "ssm")
}

// operationActions returns the actions that kmsd's operations require.
func operationActions() (actions []string) {
	for _, op := range operations.Config(operations.Backends{}).Operations {
		actions = append(actions, op.Actions()...)
	}
	return actions
}
