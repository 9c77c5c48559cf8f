package rights

import (
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// RunPolicy returns the policy with which a team runs applications: it lists their names, and sees and replaces the
// access keys of those that have its tag. It allows no change of their rights, and no tag but those of a rotation.
func RunPolicy(account string, team ownership.TeamRef) Document {
	arn := func(kind string) string { return "arn:aws:iam::" + account + ":" + kind + awstypes.AppPath }
	users := []string{arn("user") + "*"}
	hasTag := map[string][]string{"aws:ResourceTag/" + ownership.RunByTag: {team.TagValue()}}

	find := allow("Find", []string{arn("user"), arn("role")}, "iam:ListUsers", "iam:ListRoles")
	show := allow("Show", []string{arn("user") + "*", arn("policy") + "*"},
		"iam:GetUser", "iam:ListAttachedUserPolicies", "iam:ListUserPolicies", "iam:ListGroupsForUser", "iam:GetPolicy", "iam:GetPolicyVersion")
	show.Condition = Conditions{"StringEquals": hasTag}
	keys := allow("AccessKeys", users,
		"iam:ListAccessKeys", "iam:GetAccessKeyLastUsed", "iam:CreateAccessKey", "iam:UpdateAccessKey", "iam:DeleteAccessKey")
	keys.Condition = Conditions{"StringEquals": hasTag}
	tags := allow("RotationTags", users, "iam:TagUser", "iam:UntagUser")
	tags.Condition = Conditions{
		"StringEquals":            hasTag,
		"ForAllValues:StringLike": {"aws:TagKeys": {ownership.IssuingTag, ownership.NewKeyTag, ownership.OldKeyTag, ownership.LockTagPrefix + "*"}},
	}
	return Document{Version: policyVersion, Statement: []Statement{find, show, keys, tags}}
}
