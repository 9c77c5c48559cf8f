package iam

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// ConditionFindings lists the conditions and variables of a stored policy that ParseNew rejects, or
// that can evaluate differently than in the releases up to cluster version 5. It omits one change
// that affects every policy: a look-alike such as "ſ" no longer matches an ASCII letter. A text
// that Parse rejects cannot have been stored and has no findings.
//
// The codes are malformed-arn, long-condition-key, missing-set-operator, multivalued-variable,
// arn-pattern, irregular-network, precision, case-folding, single-character-wildcard, untyped-value,
// negated-claim, group-condition and federated-caller-key.
func ConditionFindings(text string, kind Kind) (found []Finding) {
	p, err := Parse(text, kind)
	if err != nil {
		return nil
	}
	doc, _ := parseDocument(text) // Parse has read it
	federated := slices.ContainsFunc(p.statements, func(s statement) bool { return len(s.principals.providers) > 0 })
	for i := range p.statements {
		s := &p.statements[i]
		add := func(code, detail string) {
			found = append(found, Finding{Statement: i + 1, Sid: s.sid, Code: code, Detail: detail})
		}
		if s.hasOverlongKey() {
			add("long-condition-key", "A condition key has more than 256 characters. "+failsClosed(s.deny))
		}
		if checkGroupIDs(kind)(nil, s) != nil {
			add("group-condition", misusedGroupIDs)
		}
		if slices.ContainsFunc(s.resources, pattern.hasMultivaluedVariable) {
			add("multivalued-variable", "A resource "+multivaluedVariable)
		}
		if (len(s.principals.providers) > 0 || s.deny && federated) && slices.ContainsFunc(s.conditions, testsCaller) {
			add("federated-caller-key", "The users of an identity provider now have aws:PrincipalAccount, aws:PrincipalType and aws:userid.")
		}
		for j, written := range doc.statements[i].conditions {
			c := reviewed{&s.conditions[j], written, kind, s.deny}
			if code, detail := c.finding(); code != "" {
				if !c.malformedARN && s.isLenient(c.condition, kind) {
					detail += " For kms:PutKeyPolicy it keeps its earlier meaning, so a new policy with this statement is refused."
				}
				add(code, fmt.Sprintf("%s on %.80q %s", written.operator, written.key, detail))
			}
		}
	}
	return found
}

func testsCaller(c condition) bool {
	return c.key == "aws:principalaccount" || c.key == "aws:principaltype" || c.key == "aws:userid"
}

const multivaluedVariable = "uses a multivalued key as a variable, which now never has a value."

func failsClosed(deny bool) string {
	effect := "an Allow grants nothing"
	if deny {
		effect = "a Deny applies"
	}
	return "A new policy with it is refused, and such " + effect + ", except for kms:PutKeyPolicy."
}

// reviewed is a condition with the context needed to determine how its evaluation has changed.
type reviewed struct {
	*condition
	written comparison
	kind    Kind
	deny    bool
}

// finding returns the most important change, or an empty code.
func (c reviewed) finding() (code, detail string) {
	switch {
	case c.malformedARN:
		return "malformed-arn", "has a value that is not an ARN. " + failsClosed(c.deny)
	case c.overlong, c.identityOnly && c.kind == KeyPolicy: // reported for the statement; never compared
		return "", ""
	case c.needsSet() && !c.deny:
		return "missing-set-operator", "has neither ForAllValues nor ForAnyValue, so it no longer allows a request with tags."
	case c.lacksSet && !c.deny:
		return "missing-set-operator", "has neither ForAllValues nor ForAnyValue, so it now allows only if every value matches."
	case slices.ContainsFunc(c.texts, pattern.hasMultivaluedVariable):
		return "multivalued-variable", multivaluedVariable
	case c.family == familyARN && slices.ContainsFunc(c.texts, func(p pattern) bool { return !p.parts }):
		return "arn-pattern", `has the value "*", or a variable that stands for several parts of an ARN. ` +
			"It matched nothing and now matches ARNs, but a Deny that applied still does."
	case c.others != nil && slices.ContainsFunc(c.others.networks, func(n network) bool { return n.irregular }):
		return "irregular-network", "has an IPv6 network with a dotted quad or with bits beyond its prefix. " +
			"An address in it now satisfies no Allow and every Deny."
	case c.others != nil && c.others.lostPrecision():
		return "precision", "has a value that is now compared differently: numbers exactly, " +
			"dates in whole milliseconds, and base64 as it is written."
	case c.named && hasIrregularCase(c.written.key),
		c.family == familyStringFold && slices.ContainsFunc(c.written.values, hasIrregularCase):
		return "case-folding", "has a letter with several lowercase or uppercase forms. " +
			"Another form of it now satisfies no Allow and every Deny."
	}
	return c.findingForFreeText()
}

// findingForFreeText returns the changes that matter only for unusual values, which the server
// never supplies.
func (c reviewed) findingForFreeText() (code, detail string) {
	switch {
	case !c.named && !isMultivalued(c.key) && !slices.Contains(freeTextKeys, c.key) && !c.isClaim():
		return "", ""
	case c.isTypeSensitive():
		return "untyped-value", "compares a value that can be any text. Text of the wrong type now satisfies no Allow, " +
			`a Deny treats everything except "true" as false, and addresses, numbers and dates are read as AWS reads them.`
	case slices.ContainsFunc(c.texts, c.hasWildcardForFreeText):
		return "single-character-wildcard", `has a "?", which now matches one UTF-16 code unit: ` +
			"a character such as an emoji counts as two."
	case c.isClaim() && c.negated && c.set == noSet && !c.deny && !isSingleClaim(c.key):
		return "negated-claim", "now allows only if every value of the claim differs from the listed ones."
	}
	return "", ""
}

// hasWildcardForFreeText reports whether a pattern has a "?" that may meet a character outside ASCII.
// The six random characters at the end of a secret's ARN are always ASCII.
func (c reviewed) hasWildcardForFreeText(p pattern) bool {
	text := p.text
	if c.key == "kms:encryptioncontext:secretarn" {
		text = strings.TrimSuffix(text, "-"+strings.Repeat(anyOne, 6))
	}
	return strings.Contains(text, anyOne)
}

// freeTextKeys are the keys with a fixed name whose values callers or administrators choose.
var freeTextKeys = []string{
	"aws:useragent", "aws:referer", "aws:sourceidentity", "aws:username", "aws:userid", "sts:externalid",
	"sts:rolesessionname", "sts:sourceidentity", "kms:requestalias", "kms:granteeprincipal", "kms:retiringprincipal",
}

// isClaim reports whether the key's value comes from an identity provider.
func (c reviewed) isClaim() bool {
	prefix, _, _ := strings.Cut(c.key, ":")
	if c.kind == TrustPolicy {
		return !slices.Contains([]string{"aws", "sts", "iam", "kms"}, prefix)
	}
	return prefix == "saml" || strings.Contains(prefix, ".")
}

func isSingleClaim(key string) bool {
	claim := key[strings.LastIndexByte(key, ':')+1:]
	return slices.Contains([]string{"sub", "aud", "azp", "iss", "sub_type", "namequalifier"}, claim)
}

// isTypeSensitive reports whether a text of the wrong type, or in an unusual notation, can have another result.
func (c reviewed) isTypeSensitive() bool {
	switch c.family {
	case familyNumeric, familyDate, familyIP:
		return true
	case familyBinary:
		return !c.deny
	case familyBool:
		return c.deny && c.others.has(false)
	case familyARN:
		matchesOtherText := func(p pattern) bool { return !strings.HasPrefix(p.text, "arn:") }
		return c.negated && !c.deny || slices.ContainsFunc(c.texts, matchesOtherText)
	}
	return false
}

// floatDigits is the number of significant decimal digits that a float64 always preserves.
const floatDigits = 15

// lostPrecision reports whether the legacy rules compared one of the values with another precision.
func (s *scalars) lostPrecision() bool {
	return slices.ContainsFunc(s.numbers, func(n number) bool {
		return len(n.exact.digits) > floatDigits || n.float == 0 && n.exact.sign != 0
	}) || slices.ContainsFunc(s.dates, func(d date) bool {
		return !d.time.Equal(time.UnixMilli(d.millis))
	}) || slices.ContainsFunc(s.binaries, func(b binary) bool {
		return base64.StdEncoding.EncodeToString([]byte(b.bytes)) != b.text
	})
}

// hasIrregularCase reports whether the text has a letter outside ASCII for which lowercasing and
// case folding disagree, or whose lowercase form is ASCII.
func hasIrregularCase(s string) bool {
	return strings.ContainsFunc(s, func(r rune) bool {
		if r < utf8.RuneSelf {
			return false
		}
		for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
			if unicode.ToLower(other) != unicode.ToLower(r) {
				return true
			}
		}
		return unicode.ToLower(r) < utf8.RuneSelf
	})
}
