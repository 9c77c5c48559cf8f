package keyfile

import (
	"encoding/json"
	"strings"
)

// policyMembers lead to a policy in the responses of KMS, Secrets Manager and IAM.
var policyMembers = strings.Fields("Policy ResourcePolicy PolicyDocument PolicyVersion Document Role AssumeRolePolicyDocument")

// Policy returns the policy within the output of an AWS CLI command such as get-key-policy, in JSON or as
// text. It returns any other text unchanged.
func Policy(text string) string {
	if first, found := strings.CutSuffix(strings.TrimSpace(text), "\tdefault"); found && json.Valid([]byte(first)) {
		return first // the second column is PolicyName
	}
	var quoted string
	if json.Unmarshal([]byte(text), &quoted) == nil && strings.HasPrefix(strings.TrimSpace(quoted), "{") {
		return quoted
	}
	var members map[string]json.RawMessage
	if json.Unmarshal([]byte(text), &members) != nil || members["Statement"] != nil {
		return text
	}
	for _, name := range policyMembers {
		if inner := members[name]; inner != nil {
			return Policy(string(inner))
		}
	}
	return text
}
