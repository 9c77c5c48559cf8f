package iam

import (
	"slices"
	"strings"
)

// unsharedActions are the actions on a parameter that its resource policy cannot allow.
var unsharedActions = strings.Fields(`ssm:PutParameter ssm:DeleteParameter ssm:DeleteParameters ssm:LabelParameterVersion
	ssm:UnlabelParameterVersion ssm:AddTagsToResource ssm:RemoveTagsFromResource ssm:ListTagsForResource
	ssm:PutResourcePolicy ssm:DeleteResourcePolicy ssm:GetResourcePolicies`)

// SharingFindings lists what a parameter's stored resource policy could do only up to cluster version 9.
// The codes are public-parameter and unshared-action.
func SharingFindings(text string) (found []Finding) {
	p, err := Parse(text, ResourcePolicy)
	if err != nil {
		return nil
	}
	if outline, err := ReadOutline(text); err == nil && outline.Public() {
		found = append(found, Finding{Code: "public-parameter",
			Detail: "The policy shares the parameter with every account. It still applies, but a new policy like it is refused."})
	}
	for i := range p.statements {
		s := &p.statements[i]
		if !s.deny && slices.ContainsFunc(unsharedActions, s.coversAction) {
			found = append(found, Finding{i + 1, s.sid, "unshared-action",
				"The statement now allows only GetParameter, GetParameters and GetParameterHistory."})
		}
	}
	return found
}
