package service

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// recordedFacts supplies the condition keys that differ between a real call and its record.
type recordedFacts struct {
	rec      *recorded
	op       *Operation
	in       any // nil if the parameters are unknown
	external bool
}

// value is a simulatedContext.override.
func (f *recordedFacts) value(c *conditions, name string) ([]string, bool) {
	if claim, ok := f.rec.sessionClaim(name); ok && !f.external {
		return []string{claim}, true
	}
	keys, session := f.rec.keys(), f.rec.UserIdentity.SessionContext
	switch {
	case f.lacksOfCaller(&c.r.Principal, name), f.lacksOfSource(&c.r.Principal, name), f.lacksOfRequest(c, name):
		return iam.Unknowable, true
	case name == "aws:federatedprovider" && session != nil:
		return optionalValue(session.WebIDFederationData.FederatedProvider), true
	case name == "kms:reencryptonsamekey" && len(keys) == 2 && f.reencrypts():
		return []string{strconv.FormatBool(keys[0] == keys[1])}, true
	case c.key != nil || f.in == nil:
		return nil, false
	}
	if values := f.op.conditions(f.in)(name); len(values) > 0 && !slices.Contains(values, "") {
		return values, true
	}
	return iam.Unknowable, c.isParameterKey(name) // other services record only some parameters
}

func (f *recordedFacts) reencrypts() bool { return len(f.op.keys) == 2 && f.op.keys[0].blob != nil }

// lacksOfCaller reports whether the record lacks a condition key that describes the caller. A session's
// tags, and its claims other than the subject, are only in its token.
func (f *recordedFacts) lacksOfCaller(p *awstypes.Principal, name string) bool {
	switch {
	case p.IsService():
		return name == "aws:sourcearn" || name == "aws:sourceaccount" || name == "kms:calleraccount" && !f.rec.denied()
	case f.external:
		isRecorded := name == "aws:userid" || name == "aws:principaltype" || name == "aws:principalarn" && p.Type == awstypes.PrincipalRoot
		return isPrincipalKey(name) && !isRecorded
	case p.IsExternalIdentity():
		return isClaimKey(name)
	}
	return hasSessionPolicies(p) && (strings.HasPrefix(name, "aws:principaltag/") || isClaimKey(name))
}

// hasSessionPolicies reports whether the principal's kind of session can have policies and tags.
func hasSessionPolicies(p *awstypes.Principal) bool {
	return p.Type == awstypes.PrincipalAssumedRole || p.Type == awstypes.PrincipalFederated
}

// maxRecordedText is the length from which a recorded user agent or subject may have been cut, in bytes.
const maxRecordedText = 1000

// lacksOfSource reports whether the record lacks a condition key that says where the call came from.
func (f *recordedFacts) lacksOfSource(p *awstypes.Principal, name string) bool {
	via := f.rec.via() != ""
	switch name {
	case "aws:referer":
		return !p.IsService()
	case "aws:useragent":
		return via || len(f.rec.UserAgent) >= maxRecordedText
	case "aws:securetransport":
		return via || p.IsService()
	case "aws:sourceip", "aws:calledvia", "aws:calledviafirst":
		return via
	}
	return false
}

// lacksOfRequest reports whether the record lacks a condition key that comes from the parameters, or
// from the state at the time of the call.
func (f *recordedFacts) lacksOfRequest(c *conditions, name string) bool {
	switch {
	case strings.HasPrefix(name, "kms:"+attestationPrefix): // only a successful call's record shows whether it had a document
		return f.op.takesRecipient && (f.rec.ErrorCode != "" || f.rec.AdditionalEventData.Recipient != nil)
	case name == "kms:trailingdayswithoutkeyusage":
		return c.rule != nil && c.rule.DaysUnused
	case name == appShareFlag:
		return c.changesKeyPolicy() && f.rec.changesShares()
	case name == "kms:reencryptonsamekey":
		return f.reencrypts() && len(f.rec.keys()) < 2
	case f.op.Store:
		return false
	case f.in == nil:
		return c.isParameterKey(name) || c.key != nil && c.possibleInRealCall(name) && strings.HasPrefix(name, "kms:")
	case name == "kms:bypasspolicylockoutsafetycheck": // an omitted parameter is recorded as false
		return slices.Equal(c.fromParams(name), []string{"false"})
	case name == "kms:granteeprincipal", name == "kms:retiringprincipal": // conditions would see the ARN behind a unique ID
		return slices.ContainsFunc(c.fromParams(name), iam.IsUniqueID)
	}
	return c.rule != nil && c.rule.retires != nil && isContextKey(name)
}

// isContextKey reports whether a condition key, in lower case, tests the encryption context.
func isContextKey(name string) bool {
	return name == "kms:encryptioncontextkeys" || strings.HasPrefix(name, "kms:encryptioncontext:")
}
