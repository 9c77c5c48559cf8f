package webidentity

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Session holds the provider's claims about the session that the token is exchanged for (AWS STS:
// AssumeRoleWithWebIdentity; AWS IAM: "Pass session tags in AWS STS"). Missing claims have the zero
// value. Strings are checked for their type only, not their content.
type Session struct {
	// Tags are sorted by their keys.
	Tags []Tag
	// Transitive lists the keys of the tags that chained sessions inherit.
	Transitive     []string
	SourceIdentity string
	Name           string
	Seconds        int
	// Roles are the ARNs of the roles that the token is for; nil for any.
	Roles []string
}

// Tag is a tag of a session.
type Tag struct{ Key, Value string }

// The claims of the session.
const (
	claimTags     = "https://aws.amazon.com/tags"
	claimSource   = "https://aws.amazon.com/source_identity"
	claimName     = "https://aws.amazon.com/role_session_name"
	claimDuration = "https://aws.amazon.com/session_duration"
	claimRoles    = "https://aws.amazon.com/roles"
)

// The bounds of claimDuration.
const (
	minSeconds = 900
	maxSeconds = 43200
)

// Session reads the provider's claims about the session. Errors: InvalidIdentityToken.
func (i *Identity) Session() (*Session, error) {
	claims := i.token.claims
	s := &Session{SourceIdentity: i.token.text(claimSource), Name: i.token.text(claimName)}
	for claim, text := range map[string]string{claimSource: s.SourceIdentity, claimName: s.Name} {
		if _, ok := claims[claim]; ok && text == "" {
			return nil, invalidClaim(claim)
		}
	}
	if v, ok := claims[claimDuration]; ok {
		s.Seconds, _ = strconv.Atoi(textOrNumber(v))
		if s.Seconds < minSeconds || s.Seconds > maxSeconds {
			return nil, invalidClaim(claimDuration)
		}
	}
	if v := claims[claimRoles]; v != nil {
		s.Roles = readRoles(v)
		if s.Roles == nil {
			return nil, invalidClaim(claimRoles)
		}
	}
	if !s.readTags(claims) {
		return nil, invalidClaim(claimTags)
	}
	return s, nil
}

func invalidClaim(claim string) error { return invalid("Invalid value of claim: " + claim) }

// readRoles reads a list of ARNs, or one string with semicolons between them. It returns nil for anything else.
func readRoles(claim any) []string {
	roles, _ := stringList(claim)
	if text, ok := claim.(string); ok {
		roles = strings.Split(text, ";")
	}
	for i := range roles {
		roles[i] = strings.TrimSpace(roles[i])
	}
	return roles
}

// readTags reads both tag formats: one nested object, or one claim per tag. It returns false for
// any other format, for a tag with several values, and for a value in the object that is not a
// list.
func (s *Session) readTags(claims map[string]any) bool {
	const key = claimTags + "/principal_tags/"
	tags, transitive := map[string]any{}, claims[claimTags+"/transitive_tag_keys"]
	for claim, value := range claims {
		if name, ok := strings.CutPrefix(claim, key); ok {
			tags[name] = value
		}
	}
	if nested, ok := claims[claimTags]; ok {
		object, _ := nested.(map[string]any)
		tags, ok = object["principal_tags"].(map[string]any)
		if !ok {
			return false
		}
		for _, value := range tags {
			if _, isList := value.([]any); !isList {
				return false
			}
		}
		transitive = object["transitive_tag_keys"]
	}
	for _, name := range slices.Sorted(maps.Keys(tags)) {
		value, ok := stringList(tags[name])
		if !ok || len(value) != 1 {
			return false
		}
		s.Tags = append(s.Tags, Tag{name, value[0]})
	}
	var ok bool
	s.Transitive, ok = stringList(transitive)
	return ok || transitive == nil
}
