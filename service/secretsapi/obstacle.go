package secretsapi

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
)

// refusedWhileDeleted are the operations that return errDeleted.
var refusedWhileDeleted = []string{
	"CancelRotateSecret", "DeleteResourcePolicy", "GetResourcePolicy", "GetSecretValue", "ListResourcePolicies", "PutResourcePolicy",
	"PutSecretValue", "RemoveRegionsFromReplication", "ReplicateSecretToRegions", "RotateSecret", "TagResource", "UntagResource",
	"UpdateSecret", "UpdateSecretVersionStage", "ValidateResourcePolicy",
}

// obstacle tells explanations that an action fails because the secret is scheduled for deletion.
func obstacle(r *service.Request, record any, action string) string {
	s, ok := record.(*fsm.Secret)
	_, operation, _ := strings.Cut(action, ":")
	if !ok || s.Deleted == 0 || !slices.Contains(refusedWhileDeleted, operation) {
		return ""
	}
	if s.Account != r.Principal.Account || !r.May("secretsmanager:DescribeSecret", s.ARN()) {
		return ""
	}
	return "the secret is scheduled for deletion"
}
