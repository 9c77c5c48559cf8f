package iam

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/policytext"
)

// errIAMOnlyKey has AWS's message (awsdocs/aws-kms-developer-guide#47).
var errIAMOnlyKey = &awstypes.Error{
	Code:    awstypes.CodeMalformedPolicy,
	Message: "These condition keys are not permitted in a key policy: aws:ResourceTag, kms:ResourceTag, kms:ResourceAliases",
}

// CheckKeyConditions returns the first statement of a key policy with a condition key that only IAM
// policies have, or nil. Parse must accept the text.
//
// current is the key's policy as GetKeyPolicy shows it, or "". Its statements may stay, and may lose
// principals and actions, so that they never prevent a revocation.
func CheckKeyConditions(text, current string) *Fault {
	var stored []policytext.Statement
	for i, statement := range statementValues(text) {
		key, found := statement.iamOnlyKey()
		if !found {
			continue
		}
		if stored == nil {
			stored = policytext.Statements(current)
		}
		if !slices.ContainsFunc(stored, policytext.Parse(statement.text).Within) {
			return &Fault{
				Refusal: errIAMOnlyKey, Offset: key.Offset, Element: "Statement[" + strconv.Itoa(i) + "]",
				Reason: key.Name + " never has a value in a key policy: use it in an IAM policy",
			}
		}
	}
	return nil
}

// iamOnlyKey returns the first such condition key of a statement, in a condition or in a variable.
func (v value) iamOnlyKey() (key Mention, found bool) {
	var all mentions
	all.addStatement(v)
	for _, m := range all {
		name, _, _ := strings.Cut(strings.ToLower(m.Name), "/")
		if !m.IsAction && slices.Contains([]string{"aws:resourcetag", "kms:resourcetag", "kms:resourcealiases"}, name) {
			return m, true
		}
	}
	return Mention{}, false
}

const groupIDsKey = "kmsd:principalgroupids"

const misusedGroupIDs = "kmsd:PrincipalGroupIds can be used only in an Allow statement of a key policy, with ForAnyValue:StringEquals."

// checkGroupIDs refuses every use of kmsd:PrincipalGroupIds that could fail open. Federated users lack the key.
func checkGroupIDs(kind Kind) check {
	permitted := operator{family: familyString, set: forAnyValue}
	return func(_ *clause, s *statement) error {
		misused := func(c condition) bool {
			failsClosed := kind == KeyPolicy && !s.deny && c.operator == permitted
			return c.key == groupIDsKey && !failsClosed
		}
		if slices.ContainsFunc(s.conditions, misused) || s.hasVariable(groupIDsKey) {
			return malformed(misusedGroupIDs)
		}
		return nil
	}
}

// flagKeys are the condition keys of kmsd that are either true or absent.
var flagKeys = []string{"kmsd:signedbyaccesskey", "kmsd:appshare"}

const misusedFlag = "kmsd:SignedByAccessKey and kmsd:AppShare can be used only in an Allow statement, with Bool and the value true."

// checkFlags refuses every use of flagKeys that could fail open for a caller who lacks them.
func checkFlags(_ *clause, s *statement) error {
	misused := func(c condition) bool {
		failsClosed := !s.deny && c.operator == operator{family: familyBool} && !c.others.has(false)
		return slices.Contains(flagKeys, c.key) && !failsClosed
	}
	if slices.ContainsFunc(s.conditions, misused) || slices.ContainsFunc(flagKeys, s.hasVariable) {
		return malformed(misusedFlag)
	}
	return nil
}

func (s *statement) hasVariable(key string) bool {
	inPattern := func(p pattern) bool {
		return slices.ContainsFunc(p.vars, func(v variable) bool { return v.key == key })
	}
	inCondition := func(c condition) bool { return slices.ContainsFunc(c.texts, inPattern) }
	return slices.ContainsFunc(s.conditions, inCondition) || slices.ContainsFunc(s.resources, inPattern)
}
