package iam

import (
	"slices"
	"strings"
)

// A simulated caller whose ID is "ROLEID:*" represents all sessions of its role. No real session has that name. Its
// aws:userid is partly known, so a comparison holds for all of the sessions, for none, or depending on the name.

const userIDKey = "aws:userid"

const (
	// maxUserID exceeds the length of any session's aws:userid, in bytes.
	maxUserID = 256
	// impossibleName is a name that no session has, and that equals no wildcard.
	impossibleName = " "
)

// A sessionContext is a Context that can leave the name of a simulated session open.
type sessionContext interface {
	// SessionNameUnknown is called if a comparison depends on the session's name. If it returns true, the comparison
	// counts like one with an Unknowable value, and otherwise as a mismatch.
	SessionNameUnknown() bool
}

// sessionPrefix returns "ROLEID:" if the caller represents all sessions of a role.
func (e *evaluation) sessionPrefix() (prefix string, ok bool) {
	if e.caller == nil || e.caller.RoleID == "" || !strings.HasSuffix(e.caller.UniqueID, ":*") {
		return "", false
	}
	return strings.TrimSuffix(e.caller.UniqueID, "*"), true
}

// compareSessions is compareAll for a caller that represents all sessions of a role. It reports a match only if that
// holds for any name.
func (c *condition) compareSessions(prefix, s string, m *matcher) outcome {
	isUserID := c.key == userIDKey && s == m.caller.UniqueID
	hasUserID := func(p pattern) bool { return p.hasVariable(userIDKey) }
	dependsOnName := func(p pattern) bool {
		if isUserID {
			return p.matchesSomeSession(prefix, c.family, m)
		}
		return hasUserID(p) && strings.Contains(s, prefix)
	}
	if isUserID && c.family != familyLike && !slices.ContainsFunc(c.texts, hasUserID) {
		s = prefix + impossibleName // a policy's "ROLEID:*" is literal here, and matches no real session
	}
	result := c.compareAll(s, m)
	if context, ok := m.Context.(sessionContext); ok && result == unmatched && slices.ContainsFunc(c.texts, dependsOnName) {
		m.uncertain = context.SessionNameUnknown() || m.uncertain
	}
	return result
}

// matchesSomeSession reports whether a pattern that does not match every session matches the prefix followed by some
// name. It does not check the name's length or most of its characters.
func (p *pattern) matchesSomeSession(prefix string, f family, m *matcher) bool {
	text, ok := p.text, m.spend(globSteps+len(p.text)/64)
	if ok && p.vars != nil {
		text, ok = fill(text, p.vars, maxUserID, m)
	}
	// A name has no colon. If the pattern has none either, its first * covers the rest of the prefix.
	cut := strings.LastIndexByte(text, ':') + 1
	if cut == 0 {
		beforeRun, _, _ := strings.Cut(text, anyRun)
		cut = min(len(beforeRun)+1, len(prefix), len(text))
	}
	role, name := text[:cut], text[cut:]
	switch {
	case !ok, name == "", name == anyRun:
		return false
	case f == familyStringFold:
		ok = strings.EqualFold(role, prefix)
	default:
		ok = glob(role, prefix, m.evaluation)
	}
	return ok && !strings.ContainsAny(name, "*?")
}

func (p *pattern) hasVariable(key string) bool {
	return slices.ContainsFunc(p.vars, func(v variable) bool { return v.key == key })
}
