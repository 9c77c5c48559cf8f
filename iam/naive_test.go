package iam_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf16"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The naive evaluator is an independent implementation of the policy language (AWS: "IAM JSON
// policy reference", "Policy evaluation logic"). It is slow, uses maps, regular expressions and big
// numbers, and shares no code with the evaluator under test.

type naivePolicy struct {
	version    string
	statements []map[string]any
}

func naiveParse(text string) naivePolicy {
	var doc map[string]any
	dec := json.NewDecoder(strings.NewReader(text))
	dec.UseNumber()
	if err := dec.Decode(&doc); err != nil {
		panic(err)
	}
	p := naivePolicy{version: "2008-10-17"}
	if v, ok := doc["Version"].(string); ok {
		p.version = v
	}
	switch s := doc["Statement"].(type) {
	case map[string]any:
		p.statements = []map[string]any{s}
	case []any:
		for _, v := range s {
			p.statements = append(p.statements, v.(map[string]any))
		}
	}
	return p
}

func listOf(v any) (out []string) {
	switch v := v.(type) {
	case nil:
	case []any:
		for _, e := range v {
			out = append(out, listOf(e)...)
		}
	case string:
		out = append(out, v)
	default:
		out = append(out, fmt.Sprint(v))
	}
	return out
}

type naiveCall struct {
	who      *awstypes.Principal
	action   string
	resource string
	ctx      fixed
	inKey    bool // evaluating a key policy
	// unclear is set when a variable stands for a tag or pair that was sent in several
	// spellings.
	unclear *bool
	// legacy selects the rules of naive_legacy_test.go.
	legacy bool
}

// spelled reports whether callers choose the case-insensitive end of a condition key's name.
var spelled = regexp.MustCompile(`^(aws:(request|resource|principal)tag/|iam:resourcetag/|kms:encryptioncontext:)`)

// multivalued matches the keys of the random policies that hold sets.
var multivalued = regexp.MustCompile(`(?i)^(aws:TagKeys|kms:EncryptionContextKeys|kms:ResourceAliases)$`)

func (c naiveCall) key(name string) ([]string, bool) {
	name = strings.ToLower(name)
	if c.inKey && (name == "kms:resourcealiases" || strings.HasPrefix(name, "aws:resourcetag/")) {
		return nil, false
	}
	v := c.ctx[name]
	return v, len(v) > 0
}

var naiveVariable = regexp.MustCompile(`\$\{([^}]*)\}`)

// naiveSpecial takes out the variables that stand for one character.
func naiveSpecial(v string) string {
	if len(v) == len("${*}") {
		return ""
	}
	return v
}

// expression converts a text to a regular expression. missing is true if a variable has no value.
func (c naiveCall) expression(version, text string, wild, within bool) (expr string, missing bool) {
	quote := func(s string) string {
		if !wild {
			return regexp.QuoteMeta(s)
		}
		var b strings.Builder
		for _, r := range s {
			switch {
			case r == '*' && within:
				b.WriteString(`[^:]*`)
			case r == '*':
				b.WriteString(`[\s\S]*`)
			case r == '?' && within:
				b.WriteString(`[^:]`)
			case r == '?':
				b.WriteString(`[\s\S]`)
			default:
				b.WriteString(regexp.QuoteMeta(string(r)))
			}
		}
		return b.String()
	}
	if version != "2012-10-17" {
		return quote(text), false
	}
	at := 0
	for _, m := range naiveVariable.FindAllStringSubmatchIndex(text, -1) {
		expr += quote(text[at:m[0]])
		inner := text[m[2]:m[3]]
		at = m[1]
		if inner == "*" || inner == "?" || inner == "$" {
			expr += regexp.QuoteMeta(inner)
			continue
		}
		name, fallback, has := strings.Cut(inner, ",")
		switch v, _ := c.key(strings.TrimSpace(name)); {
		case !c.legacy && len([]rune(name)) > 256:
			missing, *c.unclear = true, true
		case len(v) > 1 && spelled.MatchString(strings.ToLower(strings.TrimSpace(name))):
			missing, *c.unclear = true, true
		case len(v) == 1 && (c.legacy || !multivalued.MatchString(name)):
			expr += regexp.QuoteMeta(v[0])
		case has:
			expr += regexp.QuoteMeta(strings.Trim(strings.TrimSpace(fallback), "'"))
		default:
			missing = true
		}
	}
	return expr + quote(text[at:]), missing
}

// expressions are those compiled so far, by their texts.
var expressions sync.Map

func matchesAll(expr, s string) bool {
	re, ok := expressions.Load(expr)
	if !ok {
		re, _ = expressions.LoadOrStore(expr, regexp.MustCompile(`\A(?:`+expr+`)\z`))
	}
	return re.(*regexp.Regexp).MatchString(s)
}

// like is matchesAll for patterns with wildcards, in which ? stands for one UTF-16 code unit.
func (c naiveCall) like(expr, s string) bool {
	units := func(s string) string {
		var out []rune
		for _, unit := range utf16.Encode([]rune(s)) {
			if r := rune(unit); utf16.IsSurrogate(r) {
				out = append(out, 0xF0000+r) // private use
			} else {
				out = append(out, r)
			}
		}
		return string(out)
	}
	if c.legacy {
		return matchesAll(expr, s)
	}
	return matchesAll(units(expr), units(s))
}

// arn matches part by part.
func (c naiveCall) arn(version, pattern, s string) bool {
	parts, values := partsIn(version, pattern), strings.SplitN(s, ":", 6)
	if len(parts) != 6 || len(values) != 6 {
		return false
	}
	match := true
	for i := range parts {
		expr, missing := c.expression(version, parts[i], true, i < 5)
		match = match && !missing && c.like(expr, values[i])
	}
	return match
}

// partsIn splits a pattern as a version of the language does: the older one has no variables.
func partsIn(version, pattern string) []string {
	if version != "2012-10-17" {
		return strings.SplitN(pattern, ":", 6)
	}
	return naiveParts(pattern)
}

// naiveParts splits a pattern at its colons, but for those inside variables.
func naiveParts(pattern string) []string {
	hidden := naiveVariable.ReplaceAllStringFunc(pattern, func(v string) string { return strings.ReplaceAll(v, ":", "\x00") })
	parts := strings.SplitN(hidden, ":", 6)
	for i := range parts {
		parts[i] = strings.ReplaceAll(parts[i], "\x00", ":")
	}
	return parts
}

func (c naiveCall) resourceMatches(version, pattern string) bool {
	parts := naiveParts(pattern)
	before := strings.Join(parts[:min(len(parts), 5)], ":")
	if version == "2012-10-17" && strings.Contains(naiveVariable.ReplaceAllStringFunc(before, naiveSpecial), "${") {
		return false
	}
	if len(parts) == 6 {
		return c.arn(version, pattern, c.resource)
	}
	if !c.inKey && strings.HasPrefix(pattern, "arn:") && c.arn(version, pattern+strings.Repeat(":*", 6-len(parts)), c.resource) {
		return true
	}
	expr, missing := c.expression(version, pattern, true, false)
	return !missing && c.like(expr, c.resource)
}

func (c naiveCall) applies(version string, s map[string]any) bool {
	action := func(a string) bool {
		expr, _ := c.expression("2008-10-17", strings.ToLower(a), true, false)
		return matchesAll(expr, strings.ToLower(c.action))
	}
	if a, ok := s["Action"]; ok {
		if !slices.ContainsFunc(listOf(a), action) {
			return false
		}
	} else if a, ok := s["NotAction"]; !ok || slices.ContainsFunc(listOf(a), action) {
		return false
	}
	deny := s["Effect"] == "Deny"
	// The legacy rules count for kms:PutKeyPolicy, and a Deny holds under either set of rules.
	current := c
	both := c.action == "kms:PutKeyPolicy" && (c.who == nil || c.who.Type != awstypes.PrincipalRoot)
	c.legacy = c.legacy || c.action == "kms:PutKeyPolicy"
	old := c
	old.legacy = true
	if !c.covers(version, s, deny) && !(deny && old.covers(version, s, deny)) {
		return false
	}
	conditions, _ := s["Condition"].(map[string]any)
	for operator, keys := range conditions {
		for key, values := range keys.(map[string]any) {
			n := naiveCondition{version: version, key: key, want: listOf(values), deny: deny}
			n.read(operator)
			holds := !c.legacy && c.holds(n) || (c.legacy || deny) && old.held(n)
			if both && holds != deny && current.holds(n) == deny && storable(version, s["Effect"], operator, key, values) {
				holds = deny
			}
			if !holds {
				return false
			}
		}
	}
	return true
}

// covers evaluates Resource and NotResource. An unclear result fails closed: an Allow does not
// apply, and a Deny does.
func (c naiveCall) covers(version string, s map[string]any, deny bool) bool {
	c.unclear = new(bool)
	r, positive := s["Resource"]
	if !positive {
		r = s["NotResource"]
	}
	listed := slices.ContainsFunc(listOf(r), func(r string) bool { return c.resourceMatches(version, r) })
	if !listed && *c.unclear {
		return deny
	}
	return r != nil && listed == positive
}
