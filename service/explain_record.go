package service

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/wire/xks"
)

// recorded is the part of an audit record from which its call is rebuilt. encoding/json matches the
// members to these fields regardless of case.
type recorded struct {
	UserIdentity                    recordedIdentity
	EventTime                       time.Time
	EventID, EventSource, EventName string
	AWSRegion, EventType            string
	SourceIPAddress, UserAgent      string
	ErrorCode, ErrorMessage         string
	RecipientAccountID              string
	RequestParameters               json.RawMessage
	AdditionalEventData             struct{ Recipient json.RawMessage }
	Resources                       []struct{ ARN string }
	TLSDetails                      struct{ TLSVersion string }
}

type recordedIdentity struct {
	Type                                   kms.PrincipalType
	PrincipalID, ARN, AccountID, InvokedBy string
	UserName, IdentityProvider             string
	SessionContext                         *struct {
		SessionIssuer       struct{ PrincipalID, ARN string }
		WebIDFederationData struct{ FederatedProvider string }
		Attributes          struct{ CreationDate time.Time }
		SourceIdentity      string
	}
}

func parseRecord(line []byte) (*recorded, error) {
	rec := new(recorded)
	return rec, json.Unmarshal(line, rec)
}

func (rec *recorded) denied() bool { return rec.ErrorCode == "AccessDenied" }

// isCall reports whether the record is of a call that was authorized, and not of something that kmsd
// did by itself.
func (rec *recorded) isCall() bool {
	return rec.EventType == "AwsApiCall" && rec.UserIdentity.InvokedBy != audit.SourceKMS
}

// operation returns the descriptor of the record's call, or nil.
func (rec *recorded) operation(s *Service) *Row {
	service, _, _ := strings.Cut(rec.EventSource, ".")
	if rec.UserIdentity.Type == kms.PrincipalKeyStore {
		service = xks.ServiceName
	}
	return s.ops[opKey{service, rec.EventName}]
}

// keys returns the ARNs of the keys that the call was decided on, in the order of its key rules.
func (rec *recorded) keys() (arns []string) {
	for _, res := range rec.Resources {
		if arn, _ := kms.ParseARN(res.ARN); arn.Service == kmsService && strings.HasPrefix(arn.Resource, "key/") {
			arns = append(arns, res.ARN)
		}
	}
	return arns
}

// via returns the built-in service that made the call with its caller's permissions, or "".
func (rec *recorded) via() string {
	if by := rec.UserIdentity.InvokedBy; by == rec.SourceIPAddress && rec.UserIdentity.Type != kms.PrincipalService {
		return strings.TrimSuffix(by, kms.ServiceSuffix)
	}
	return ""
}

// caller returns the principal as far as the record describes it. external is set for a service and
// for a caller of another account, which are stand-ins.
func (rec *recorded) caller() (p kms.Principal, external bool) {
	u := &rec.UserIdentity
	p = kms.Principal{Type: u.Type, Account: u.AccountID, UniqueID: u.PrincipalID, ARN: u.ARN}
	switch {
	case u.InvokedBy != "" && rec.via() == "":
		return serviceStandIn(strings.TrimSuffix(u.InvokedBy, kms.ServiceSuffix), rec.RecipientAccountID, rec.AWSRegion), true
	case u.Type == externalType:
		return recordedStandIn(u.AccountID, u.PrincipalID), true
	case u.Type == kms.PrincipalWebIdentity:
		return simulatedProviderUser(rec.RecipientAccountID, u.IdentityProvider), false
	}
	if c := u.SessionContext; c != nil {
		p.Session = &kms.Session{Issued: c.Attributes.CreationDate.UnixMilli(), SourceIdentity: c.SourceIdentity}
		if u.Type == kms.PrincipalAssumedRole {
			p.RoleID, p.RoleARN = c.SessionIssuer.PrincipalID, c.SessionIssuer.ARN
		} else {
			p.Session.IssuerID, p.Session.IssuerARN = c.SessionIssuer.PrincipalID, c.SessionIssuer.ARN
		}
	}
	return p, false
}

// recordedStandIn returns another account's caller, of whom a record has only the unique ID.
func recordedStandIn(account, id string) kms.Principal {
	p := kms.Principal{Type: kms.PrincipalUser, Account: account, UniqueID: id, ARN: kms.RootARN(account)}
	switch holder, name, isSession := strings.Cut(id, ":"); {
	case id == account:
		p.Type = kms.PrincipalRoot
	case holder == account:
		return simulatedFederatedUser(account, name)
	case isSession:
		p.Type, p.RoleID = kms.PrincipalAssumedRole, holder
	}
	return p
}

// shortenedValue matches what replaces a value that was too long for its record.
var shortenedValue = regexp.MustCompile(`"sha256:[0-9a-f]{64} length:[0-9]+"`)

// parameters returns the call's parameters in the operation's request type. It returns nil if the
// record does not have all of them.
func (rec *recorded) parameters(op *Row) any {
	in := op.newInput()
	if op.Store || shortenedValue.Match(rec.RequestParameters) || json.Unmarshal(rec.RequestParameters, in) != nil {
		return nil
	}
	return in
}

// scenario rebuilds the record's call for one action of its operation.
func (rec *recorded) scenario(op *Row, a action, resource string) *scenario {
	p, external := rec.caller()
	source := kms.Source{IP: rec.SourceIPAddress, UserAgent: rec.UserAgent, TLSVersion: rec.TLSDetails.TLSVersion}
	s := &scenario{
		action: a, resource: resource, now: rec.EventTime.UnixMilli(), via: rec.via(), in: rec.parameters(op),
		call: Call{Principal: p, Source: source, Region: rec.AWSRegion},
	}
	facts := &recordedFacts{rec: rec, op: op, in: s.in, external: external}
	s.context = simulatedContext{observed: true, override: facts.value}
	if p.IsVouchedFor() {
		s.context.given = map[string][]string{strings.ToLower(p.Web.URL()) + ":sub": {rec.UserIdentity.UserName}}
	}
	if external {
		s.subject = allowAllSubject()
	}
	return s
}

// recordedFacts supplies the condition keys that differ between a real call and its record.
type recordedFacts struct {
	rec      *recorded
	op       *Row
	in       any // nil if the parameters are unknown
	external bool
}

// value is a simulatedContext.override.
func (f *recordedFacts) value(c *conditions, name string) ([]string, bool) {
	keys, session := f.rec.keys(), f.rec.UserIdentity.SessionContext
	switch {
	case f.lacksOfCaller(&c.r.Principal, name), f.lacksOfSource(&c.r.Principal, name), f.lacksOfRequest(c, name):
		return iam.Unknowable, true
	case name == "aws:federatedprovider" && session != nil:
		return optionalValue(session.WebIDFederationData.FederatedProvider), true
	case name == "kms:reencryptonsamekey" && len(keys) == 2 && f.op.keys[0].blob != nil:
		return []string{boolText[keys[0] == keys[1]]}, true
	case c.key != nil || f.in == nil:
		return nil, false
	}
	if values := f.op.conditions(f.in)(name); len(values) > 0 && !slices.Contains(values, "") {
		return values, true
	}
	return iam.Unknowable, c.isParameterKey(name) // other services record only some parameters
}

var boolText = map[bool]string{true: "true", false: "false"}

// lacksOfCaller reports whether the record lacks a condition key that describes the caller. A session's
// tags and claims are only in its token.
func (f *recordedFacts) lacksOfCaller(p *kms.Principal, name string) bool {
	switch {
	case p.IsService():
		return name == "aws:sourcearn" || name == "aws:sourceaccount" || name == "kms:calleraccount" && !f.rec.denied()
	case f.external:
		isRecorded := name == "aws:userid" || name == "aws:principaltype" || name == "aws:principalarn" && p.Type == kms.PrincipalRoot
		return isPrincipalKey(name) && !isRecorded
	case p.IsVouchedFor():
		return isClaimKey(name)
	}
	return hasSessionPolicies(p) && (strings.HasPrefix(name, "aws:principaltag/") || isClaimKey(name))
}

// hasSessionPolicies reports whether the principal's kind of session can have policies and tags.
func hasSessionPolicies(p *kms.Principal) bool {
	return p.Type == kms.PrincipalAssumedRole || p.Type == kms.PrincipalFederated
}

// maxRecordedAgent is the length from which a recorded user agent may have been cut, in bytes.
const maxRecordedAgent = 1000

// lacksOfSource reports whether the record lacks a condition key that says where the call came from.
func (f *recordedFacts) lacksOfSource(p *kms.Principal, name string) bool {
	via := f.rec.via() != ""
	switch name {
	case "aws:referer":
		return !p.IsService()
	case "aws:useragent":
		return via || len(f.rec.UserAgent) >= maxRecordedAgent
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
	case name == "kms:reencryptonsamekey":
		return len(f.op.keys) == 2 && f.op.keys[0].blob != nil && len(f.rec.keys()) < 2
	case f.op.Store:
		return false
	case f.in == nil:
		return c.isParameterKey(name) || c.key != nil && c.possibleInRealCall(name) && strings.HasPrefix(name, "kms:")
	case name == "kms:bypasspolicylockoutsafetycheck": // an omitted parameter is recorded as false
		return slices.Equal(c.fromParams(name), []string{"false"})
	case name == "kms:granteeprincipal", name == "kms:retiringprincipal": // conditions would see the ARN behind a unique ID
		return slices.ContainsFunc(c.fromParams(name), iam.IsUniqueID)
	}
	return c.rule != nil && c.rule.retires != nil && strings.HasPrefix(name, "kms:encryptioncontext")
}

// deniedPattern splits the message of a denial into the action, the resource and the reason.
var deniedPattern = regexp.MustCompile(`(?s)is not authorized to perform: (\S+)(?: on resource: (.+?)| on the resource associated with this (?:ciphertext|grant token))?` +
	`(?: ((?:because|with an explicit deny) .*))?$|^Not authorized to perform (\S+)$`)

// denial returns what the record's error message names. resource is as the message shows it, and may
// be empty. action is empty if the message is not that of a decision.
func (rec *recorded) denial() (action, resource, reason string) {
	m := deniedPattern.FindStringSubmatch(rec.ErrorMessage)
	if m == nil || !rec.denied() {
		return "", "", ""
	}
	return cmp.Or(m[1], m[4]), m[2], m[3]
}

// blamesSession reports whether the reason of a denial names a session policy.
func blamesSession(reason string) bool { return strings.Contains(reason, iam.BySession.String()) }
