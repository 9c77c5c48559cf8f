package iam

import (
	"strings"
	"unicode/utf16"
)

// A matcher compares the resources and conditions of one statement with a request.
//
// There are two sets of rules. The current ones are AWS's, except that a value of the wrong type or
// an ambiguous one never satisfies an Allow. The legacy rules are those of the releases up to
// cluster version 5. They still count in two cases:
//
//   - A condition of a Deny holds if it holds under either set, so no Deny has become weaker.
//   - They decide kms:PutKeyPolicy, except in session policies. A key whose policy nobody can
//     replace is lost, and anyone who can replace it owns the key, so an upgrade must neither
//     revoke that permission nor grant it. A stored policy does not show when it was written, so
//     this applies to all policies. But a regular condition must also satisfy the current rules, and
//     new policies can have no others (keycontrol.go).
type matcher struct {
	*evaluation
	legacy bool
	// plain is the last text in which inCodeUnits found no supplementary character.
	plain string
	// split is the last text that it rewrote; nil until ? has met a supplementary character.
	split *splitText
}

type splitText struct{ text, units string }

// legacyRetry returns a matcher for the second evaluation of a Deny that does not hold under the
// current rules. ok is false if the legacy rules cannot give another result. revised says whether
// the policy itself makes another result possible.
func (m *matcher) legacyRetry(revised bool) (retry matcher, ok bool) {
	return matcher{evaluation: m.evaluation, legacy: true}, !m.legacy && (revised || m.split != nil)
}

// keepsLegacyRules reports whether the rules of the releases up to cluster version 5 take part in
// allowing the action. This is true only for kms:PutKeyPolicy.
func keepsLegacyRules(action string) bool {
	return len(action) == len(putKeyPolicy) && hasPrefixFold(action, putKeyPolicy)
}

// An outcome is the result of comparing a value of a request with values of a policy.
type outcome uint8

const (
	unmatched outcome = iota
	matched
	// wrongType means that the request's value is not an ARN, an address or whatever the operator compares.
	wrongType
	// ambiguous means that the comparison has no reliable result: an Allow does not apply, and a Deny does.
	ambiguous
)

func matchedIf(match bool) outcome {
	if match {
		return matched
	}
	return unmatched
}

// inCodeUnits rewrites a pattern and a text so that each UTF-16 code unit is one character, because
// that is what ? matches at AWS.
func (m *matcher) inCodeUnits(pattern, s string) (string, string) {
	if s == m.plain {
		return pattern, s
	}
	if m.split == nil || m.split.text != s {
		units := m.splitSupplementary(s)
		if len(units) == len(s) {
			m.plain = s
			return pattern, s
		}
		m.split = &splitText{s, units}
	}
	return m.splitSupplementary(pattern), m.split.units
}

// firstSupplementary is the first character that takes two UTF-16 code units. UTF-8 starts such
// characters with a byte from 0xF0 to 0xF4.
const firstSupplementary = 0x10000

// splitSupplementary replaces each supplementary character with placeholders for its two
// surrogates. UTF-8 cannot encode surrogates, so the placeholders are supplementary characters
// themselves. They are unambiguous, because no original supplementary character remains. All other
// bytes are kept, including wildcards.
func (m *matcher) splitSupplementary(s string) string {
	found := false
	for lead := byte(0xF0); lead <= 0xF4 && !found; lead++ {
		found = strings.IndexByte(s, lead) >= 0
	}
	if !m.spend(len(s)/64) || !found || !m.spend(len(s)) {
		return s
	}
	var b strings.Builder
	copied := 0
	for i, r := range s {
		if r >= firstSupplementary {
			high, low := utf16.EncodeRune(r)
			b.WriteString(s[copied:i])
			b.WriteRune(firstSupplementary + high)
			b.WriteRune(firstSupplementary + low)
			copied = i + len(string(r))
		}
	}
	b.WriteString(s[copied:])
	return b.String()
}
