package iamapi

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/sts"
)

// checkSessionTags rejects tag keys that are duplicates when case is ignored.
func checkSessionTags(tags []wire.Tag) error {
	seen := map[string]bool{}
	for _, t := range tags {
		if seen[strings.ToLower(t.Key)] {
			return invalidValue("Duplicate tag keys found. Please note that Tag keys are case insensitive.")
		}
		seen[strings.ToLower(t.Key)] = true
	}
	return nil
}

// tagConditions resolves the condition keys for the session tags in a request.
func tagConditions(tags []wire.Tag, key string) []string {
	if key == "aws:tagkeys" {
		keys := make([]string, len(tags))
		for i, t := range tags {
			keys[i] = t.Key
		}
		return keys
	}
	if name, ok := strings.CutPrefix(key, "aws:requesttag/"); ok {
		return service.ValuesIgnoringCase(tags, name, func(t *wire.Tag) (string, string) { return t.Key, t.Value })
	}
	return nil
}

// incomingTags returns the transitive tags of the caller's session, which the new session inherits.
// Tags that mark a session as a service's are never inherited, because the trust policy of the
// service's role must decide who may set them.
func incomingTags(r *service.Request) (tags []awstypes.SessionTag) {
	if s := r.Principal.Session; s != nil {
		for _, t := range s.Tags {
			if t.Transitive && !isServiceTag(t.Key) {
				tags = append(tags, t)
			}
		}
	}
	return tags
}

// recordIncomingTags adds the inherited tags to the audit record (AWS IAM: "Monitor session tags in
// CloudTrail").
func recordIncomingTags(r *service.Request) {
	tags := incomingTags(r)
	if len(tags) == 0 {
		return
	}
	r.Record.RequestParameters.Object("incomingTransitiveTags", func(p *audit.Params) {
		for _, t := range tags {
			p.String(t.Key, t.Value)
		}
	})
}

// checkIncomingTags rejects a tag that would replace an inherited one (AWS IAM: "Chaining roles
// with session tags").
func checkIncomingTags(r *service.Request, in *wire.AssumeRoleRequest) error {
	for _, old := range incomingTags(r) {
		if slices.ContainsFunc(in.Tags, func(t wire.Tag) bool { return strings.EqualFold(t.Key, old.Key) }) {
			return invalidValue("One of the specified transitive tag keys can't be set because it conflicts with a transitive tag key from the calling session.")
		}
	}
	return nil
}

// sessionTags returns the tags of a new session: the inherited ones and those in the request.
func sessionTags(r *service.Request, in *wire.AssumeRoleRequest) []awstypes.SessionTag {
	tags := incomingTags(r)
	for _, t := range in.Tags {
		transitive := slices.ContainsFunc(in.TransitiveTagKeys, func(key string) bool { return strings.EqualFold(key, t.Key) })
		tags = append(tags, awstypes.SessionTag{Key: t.Key, Value: t.Value, Transitive: transitive})
	}
	return tags
}

func isServiceTag(key string) bool {
	return strings.HasPrefix(strings.ToLower(key), awstypes.ServiceTagPrefix)
}
