package commandtest

import (
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/server/operations"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/apis"
)

// servedOperations returns the descriptors of all operations but those of the XKS proxy API, which
// is not a service that policies name.
func servedOperations() []*service.Operation {
	ops := operations.Config(operations.Backends{}).Operations
	return slices.DeleteFunc(ops, func(op *service.Operation) bool { return op.Store })
}

// borrowedActions lists the operations that require another operation's action, because they show
// the same facts. kmsd explain decides such an action as the other operation does.
var borrowedActions = map[string][]string{
	"kmsd CheckKeyShares":         {"kms:PutKeyPolicy"},
	"kmsd ListKeyShares":          {"kms:GetKeyPolicy"},
	"kmsd CheckKeyPolicy":         {"kms:PutKeyPolicy"},
	"kmsd ExplainAccessAllowed":   {"kmsd:ExplainAccess"},
	"kmsd ExplainDenial":          {"cloudtrail:LookupEvents"},
	"kmsd GetKeyActivity":         {"cloudtrail:LookupEvents"},
	"kmsd GetKeyDeadlines":        {"kms:ListKeys"},
	"kmsd GetSecretDeadlines":     {"secretsmanager:ListSecrets"},
	"kmsd GetParameterDeadlines":  {"ssm:DescribeParameters"},
	"kmsd SearchEvents":           {"cloudtrail:LookupEvents"},
	"kmsd FindPerson":             {"cloudtrail:LookupEvents"},
	"kmsd GetDepartureReport":     {"cloudtrail:LookupEvents"},
	"kmsd ListKeyDependents":      {"kms:ListKeys"},
	"kmsd ListKeyNames":           {"kms:ListAliases"},
	"kmsd ListSecretNames":        {"secretsmanager:ListSecrets"},
	"kmsd GetParameterProtection": {"ssm:DescribeParameters"},
	"kmsd ListParameterNames":     {"ssm:DescribeParameters"},
	"kmsd ListKeyErasures":        {"kms:ListKeys"},
	"kmsd ListKeyInventory":       {"kms:ListKeys"},
	"kmsd ReplayKeyPolicy":        {"cloudtrail:LookupEvents", "kms:GetKeyPolicy"},
}

// borrowingWrites are the writes that are part of another operation, or another way to call it.
var borrowingWrites = map[string][]string{
	"kmip ClearFresh":           {"kmip:Get"},
	"kmip ConsumeUsageLimit":    {"kmip:Encrypt"},
	"kmsd ChangeKeyShares":      {"kms:PutKeyPolicy"},
	"kmsd ConfirmBackup":        {"kmsd:GetBackup"},
	"kmsd CreateKMIPObject":     {"kmip:Create"},
	"kmsd ReinstateKeyMaterial": {"kms:EnableKey"},
	"kmsd RetireKeyMaterial":    {"kms:DisableKey"},
}

// Each action belongs to one operation, so that its name determines how it is authorized.
func TestActionsBelongToOneOperation(t *testing.T) {
	t.Parallel()
	owner := map[string]string{}
	for _, op := range servedOperations() {
		name, required := op.Service+" "+op.Name, op.Actions()
		if borrowed, ok := borrowedActions[name]; ok {
			if !slices.Equal(required, borrowed) || op.Write {
				t.Errorf("%s requires %v, want a read that requires %v", name, required, borrowed)
			}
			required = nil
		}
		if slices.Equal(required, borrowingWrites[name]) {
			required = nil
		}
		for _, action := range append(required, op.Service+":"+op.Name) {
			action := strings.ToLower(action)
			if owner[action] != "" && owner[action] != name {
				t.Errorf("%s is of %s and of %s", action, owner[action], name)
			}
			owner[action] = name
		}
	}
}

// The last use of a credential is looked up per namespace, so the list of namespaces must be
// complete.
func TestNamespaces(t *testing.T) {
	t.Parallel()
	for _, op := range servedOperations() {
		if !slices.ContainsFunc(service.Namespaces, func(n service.Namespace) bool { return n.Name == op.Service }) {
			t.Errorf("%s of %s is of no namespace", op.Name, op.Service)
		}
	}
}

// Policy validation takes an operation's name as an action, unless the description says otherwise.
func TestDescriptionsAgreeWithOperations(t *testing.T) {
	t.Parallel()
	known := apis.Served.Actions()
	for _, op := range servedOperations() {
		if apis.Served.Describe(op.Service).Protocol == apis.Admin {
			continue
		}
		own, required := op.Service+":"+op.Name, op.Actions()
		isAction := len(required) == 0 || slices.Contains(required, own)
		if slices.Contains(known, own) != isAction {
			t.Errorf("%s requires %v, which does not agree with the description's Operations and NotActions", own, required)
		}
		for _, action := range required {
			if !slices.Contains(known, action) {
				t.Errorf("%s requires %s, which no description has", own, action)
			}
		}
	}
}
