package accesscmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// effects describes the writes that a user must know of if the command then fails.
var effects = map[string]string{
	"iam:CreateOpenIDConnectProvider":        "registered the OIDC provider",
	"iam:AddClientIDToOpenIDConnectProvider": "added the audience to the OIDC provider",
	"iam:CreateUser":                         "created the user",
	"iam:CreateRole":                         "created the role",
	"iam:CreatePolicy":                       "created the policy",
	"iam:AttachUserPolicy":                   "attached the policy",
	"iam:AttachRolePolicy":                   "attached the policy",
	"iam:CreateAccessKey":                    "created an access key",
	"iam:CreatePolicyVersion":                "changed the rights",
	"iam:UpdateAssumeRolePolicy":             "changed the trust policy",
	"iam:TagPolicy":                          "let the team read the policy",
	"iam:DeleteAccessKey":                    "deleted the access key",
	"iam:DetachUserPolicy":                   "detached the policy",
	"iam:DetachRolePolicy":                   "detached the policy",
	"iam:DeletePolicy":                       "deleted the policy",
	"iam:DeleteUser":                         "deleted the user",
	"iam:CreateGroup":                        "created the group",
	"iam:AttachGroupPolicy":                  "attached the policy to the group",
	"iam:DetachGroupPolicy":                  "detached the policy from the group",
	"iam:AddUserToGroup":                     "added the user to a group",
	"iam:RemoveUserFromGroup":                "removed a user from a group",
	"iam:DeleteUserPolicy":                   "deleted an inline policy",
	"iam:DeleteGroup":                        "deleted the group",
	"iam:DeleteRole":                         "deleted the role",

	"iam:UpdateOpenIDConnectProviderThumbprint": "replaced the OIDC provider's thumbprints",
}

// Call makes a call, and records its effect for withProgress.
func (s *session) Call(ctx context.Context, action string, in input, out any) error {
	err := s.Client.Call(ctx, action, in, out)
	effect, ok := effects[action]
	if !ok {
		return err
	}
	if id, ok := in["AccessKeyId"].(string); ok {
		effect += " " + id
	}
	if err == nil {
		s.changes = append(s.changes, effect)
	} else if kmsclient.OutcomeOf(err) == kmsclient.Unknown {
		s.changes = append(s.changes, "possibly "+effect)
	}
	return err
}

// withProgress adds to a command's error what it has changed.
func (s *session) withProgress(err error) error {
	if err == nil || len(s.changes) == 0 {
		return err
	}
	return fmt.Errorf("%w\nDone so far: %s", err, strings.Join(s.changes, ", "))
}
