package service

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// The owner of a prefix cannot read its policy, and tools such as Terraform show only the server's message. A
// refusal therefore names the limit of that policy after AWS's text. Nothing in this file decides access.

const requestedPrefixKey = "aws:requesttag/" + ownership.Tag

// withLimit adds a sentence to a refusal, unless it is empty.
func withLimit(err error, limit string) error {
	e, ok := awstypes.AsError(err)
	if !ok || limit == "" {
		return err
	}
	return &awstypes.Error{Code: e.Code, Message: strings.TrimSuffix(e.Message, ".") + ". " + limit}
}

// ownerLimit returns the limit that explains a denial under one of the caller's prefixes, or "".
func (r *Request) ownerLimit(decision iam.Decision, action string, res *Resource, fromParams func(string) []string) string {
	if decision.Explicit || decision.Ground != iam.ByIdentity {
		return ""
	}
	switch action {
	case "kms:CreateKey":
		return r.newKeyLimit(fromParams)
	case "secretsmanager:TagResource", "secretsmanager:UntagResource",
		"secretsmanager:PutResourcePolicy", "secretsmanager:DeleteResourcePolicy",
		"ssm:AddTagsToResource", "ssm:RemoveTagsFromResource", "ssm:PutResourcePolicy", "ssm:DeleteResourcePolicy":
		if r.ownsValue(cmp.Or(res.Shown, res.ARN)) {
			return ownership.LimitValues
		}
	}
	return ""
}

func (r *Request) newKeyLimit(fromParams func(string) []string) string {
	prefixes := fromParams(requestedPrefixKey)
	lacksTag := len(prefixes) == 0 && len(r.ownedPrefixes()) > 0
	if !lacksTag && !r.owns(prefixes...) {
		return ""
	}
	has := func(key, value string) bool { return slices.Contains(fromParams(key), value) }
	hasOnlyTag := slices.Equal(fromParams("aws:tagkeys"), []string{ownership.Tag})
	switch {
	case has("kms:multiregion", "true") || !has("kms:keyorigin", "AWS_KMS"):
		return ownership.LimitKeyKind
	case !hasOnlyTag || has("kms:bypasspolicylockoutsafetycheck", "true"):
		return ownership.LimitNewKey
	}
	return ""
}

// lockoutLimit explains a failed lockout check, which no policy of an owner's new key passes.
func (r *Request) lockoutLimit() string {
	if r.Operation == "CreateKey" && r.owns(r.conditions.fromParams(requestedPrefixKey)...) {
		return ownership.LimitNewKey
	}
	return ""
}

// ownsValue takes a secret or parameter as its denial shows it, so that the result reveals nothing more.
func (r *Request) ownsValue(shown string) bool {
	place := ":" + r.Region + ":" + r.Principal.Account + ":"
	name := strings.TrimPrefix(shown, "arn:aws:secretsmanager"+place+"secret:")
	name = strings.TrimPrefix(name, "arn:aws:ssm"+place+"parameter/")
	return r.owns(name)
}

// owns reports whether one of the caller's prefixes covers all of one or more names.
func (r *Request) owns(names ...string) bool {
	return slices.ContainsFunc(r.ownedPrefixes(), func(p ownership.Prefix) bool { return p.Owns(r.Region, names) })
}

// ownedPrefixes returns the caller's prefixes in the call's Region. A decision must have loaded its policies.
func (r *Request) ownedPrefixes() (owned []ownership.Prefix) {
	for _, policy := range r.subject.Identity {
		prefix, ok := ownership.OfPolicy(policy.Name)
		if ok && prefix.Region == r.Region {
			owned = append(owned, prefix)
		}
	}
	return owned
}
