package audit

import (
	"cmp"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The event sources.
const (
	SourceKMS = "kms.amazonaws.com"
	SourceSTS = "sts.amazonaws.com"
	// SourceAdmin is kmsd's own admin API.
	SourceAdmin = "kmsd.local"
)

// The names of the events with which a node records its start and its stop.
const (
	EventStartNode = "StartNode"
	EventStopNode  = "StopNode"
)

// eventVersion is the version of CloudTrail's record format (CloudTrail record
// contents).
const eventVersion = "1.11"

// A Resource is a key, an alias, a secret or a parameter that a call used, or a role that was assumed.
// CloudTrail gives both keys and aliases the type AWS::KMS::Key.
type Resource struct {
	Account string // 12 digits: the owner
	ARN     string
}

// A Record is the CloudTrail record of one authenticated API call, or of something that the service
// did automatically. It holds only data that may be logged. It may be read concurrently, but not
// modified concurrently.
type Record struct {
	EventID   string // a fresh UUID
	RequestID string // the x-amzn-RequestId of the reply
	EventName string // the API's name of the operation
	// EventSource is the service, such as SourceKMS.
	EventSource string
	Region      string
	Time        int64 // milliseconds since 1970; recorded in whole seconds
	Principal   awstypes.Principal
	Source      awstypes.Source
	ReadOnly    bool

	// RequestParameters is null in the record when nothing was added. Like the other
	// objects it is Shortened if it exceeds 100 KB; in a refusal, if it exceeds 4 KB.
	RequestParameters Params
	// ResponseElements is null in the record when nothing was added, or on failure.
	ResponseElements Params
	// Additional is additionalEventData: absent when nothing was added. A failure keeps only
	// the amr and acr of a provider's token.
	Additional Params
	// Stale is set if the call was decided by a node that was cut off. It adds staleRead to
	// additionalEventData, also on failure.
	Stale *StaleRead

	// Resources is absent from the record when it is nil (a service without
	// resources, or a call whose key was not resolved) and [] when it is empty
	// (GenerateRandom, ListKeys).
	Resources []Resource

	// Err is the refusal, nil for success. Setting it on a record of success is all
	// it takes to make the record of a refusal.
	Err *awstypes.Error

	// RecipientAccount is the account whose trail receives the record. Empty means the caller's. It
	// is absent from the record if neither is known, as for a local operator's call to a node that
	// cannot prove that its state is fresh.
	RecipientAccount string

	// SharedEventID is a UUID that the record and its Copies have in common. It is absent if it is
	// empty, and from the record of a denied call.
	SharedEventID string
	// Copies are the records of the same call in other accounts' trails. A denied call has none,
	// except for the operator account's copy of a service's call.
	Copies []Copy
	// copied is set in the key owner's copy.
	copied bool
	// Elsewhere holds the records of what the call did in other Regions.
	Elsewhere []CrossRegionRecord
	// crossRegion is set in such a record.
	crossRegion bool
	// Subcalls are the records of the calls that the service made with the caller's permissions while
	// it served this one. They are written after it, whatever its outcome. They must have its
	// Principal and Time, an InvokedBy, and no Subcalls or Elsewhere of their own.
	Subcalls []*Record
	// InvokedBy is the event source of the service that made such a call. The record shows it instead
	// of Source.
	InvokedBy string
	// invokedBy is the service that used the caller's session, if the record shows both.
	invokedBy string

	// ServiceEvent is set if the service acted automatically (CloudTrail: AwsServiceEvent). There
	// is then no RequestID, Principal or Source, and RecipientAccount must be the account of the
	// affected resource.
	ServiceEvent bool
	// Details is serviceEventDetails: absent when nothing was added.
	Details Params
}

// Repeat marks the record as that of a retry whose work was already done under the given request
// ID. It adds repeatOf to additionalEventData.
func (r *Record) Repeat(requestID string) { r.Additional.String("repeatOf", requestID) }

// AppendJSON appends the record as one line of JSON without a newline. The fields are in the same
// order as in CloudTrail's own records.
func (r *Record) AppendJSON(dst []byte) []byte {
	r = r.operatorView()
	dst = appendMember(append(dst, '{'), "eventVersion", eventVersion)
	dst = r.appendIdentity(appendName(dst, "userIdentity"))
	dst = append(appendName(dst, "eventTime"), '"')
	dst = append(time.UnixMilli(r.Time).UTC().AppendFormat(dst, time.RFC3339), '"')
	dst = appendMember(dst, "eventSource", r.EventSource)
	dst = appendMember(dst, "eventName", r.EventName)
	dst = appendMember(dst, "awsRegion", r.Region)
	dst = r.appendSource(dst)
	dst = r.appendError(dst)
	dst = r.appendObjects(dst)
	eventType := EventOfCall
	if r.ServiceEvent && !r.crossRegion {
		eventType = EventOfService
	} else {
		dst = appendMember(dst, "requestID", r.RequestID)
	}
	dst = appendMember(dst, "eventID", r.EventID)
	dst = appendBoolMember(dst, "readOnly", r.ReadOnly)
	dst = r.appendResources(dst)
	dst = appendMember(dst, "eventType", eventType)
	dst = appendBoolMember(dst, "managementEvent", true)
	if account := r.recipient(); account != "" {
		dst = appendMember(dst, "recipientAccountId", account)
	}
	if r.SharedEventID != "" && (!r.denied() || r.visibleToOperator()) {
		dst = appendMember(dst, "sharedEventID", r.SharedEventID)
	}
	dst = appendMember(dst, "eventCategory", "Management")
	if r.ServiceEvent {
		return append(r.appendDetails(dst), '}')
	}
	dst = r.appendTLS(dst)
	if s := r.Principal.Session; s != nil && s.Console && !r.copied {
		dst = appendMember(dst, "sessionCredentialFromConsole", "true")
	}
	return append(dst, '}')
}

// The types of events (CloudTrail record contents).
const (
	EventOfCall    = "AwsApiCall"
	EventOfService = "AwsServiceEvent"
)

// internal is the caller, source address and user agent of a service event.
const internal = "AWS Internal"

// appendSource appends where the call came from.
func (r *Record) appendSource(dst []byte) []byte {
	if r.ServiceEvent {
		return appendMember(appendMember(dst, "sourceIPAddress", internal), "userAgent", internal)
	}
	if r.crossRegion {
		return appendMember(appendMember(dst, "sourceIPAddress", SourceKMS), "userAgent", SourceKMS)
	}
	if r.InvokedBy != "" {
		return appendMember(appendMember(dst, "sourceIPAddress", r.InvokedBy), "userAgent", r.InvokedBy)
	}
	if r.Principal.IsService() {
		by := r.Principal.Service.Principal()
		return appendMember(appendMember(dst, "sourceIPAddress", by), "userAgent", by)
	}
	dst = appendMember(dst, "sourceIPAddress", r.Source.IP)
	if r.Source.UserAgent == "" {
		return dst
	}
	return appendBounded(appendName(dst, "userAgent"), r.Source.UserAgent, maxText)
}

// appendIdentity appends userIdentity with the members that CloudTrail gives root
// users and users. A local operator has only a uid, as text, and a service only its name.
// KMS itself has no identity: the record names the account for which it acted.
func (r *Record) appendIdentity(dst []byte) []byte {
	if r.ServiceEvent {
		dst = appendMember(append(dst, '{'), "accountId", r.RecipientAccount)
		return append(appendMember(dst, "invokedBy", internal), '}')
	}
	if r.Principal.IsService() {
		dst = appendMember(append(dst, '{'), "type", string(r.Principal.Type))
		return append(appendMember(dst, "invokedBy", r.Principal.Service.Principal()), '}')
	}
	if r.copied {
		return r.appendOtherAccount(dst)
	}
	dst = appendMember(append(dst, '{'), "type", string(r.Principal.Type))
	if r.Principal.Type == awstypes.PrincipalLocalOperator {
		return append(appendMember(dst, "uid", r.Principal.UniqueID), '}')
	}
	dst = appendBounded(appendName(dst, "principalId"), r.Principal.UniqueID, maxText)
	if r.Principal.IsExternalIdentity() { // the provider chooses the subject
		dst = appendBounded(appendName(dst, "userName"), r.Principal.Web.Subject, maxText)
		provider := r.Principal.Web.Provider
		if r.Principal.Type == awstypes.PrincipalSAML {
			provider = r.Principal.Web.Qualifier
		}
		return append(r.appendPerson(appendMember(dst, "identityProvider", provider)), '}')
	}
	dst = appendMember(dst, "arn", r.Principal.ARN)
	dst = appendMember(dst, "accountId", r.Principal.Account)
	dst = appendMember(dst, "accessKeyId", r.Principal.AccessKeyID)
	if r.Principal.Type == awstypes.PrincipalUser {
		dst = appendMember(dst, "userName", r.Principal.Name())
	}
	if r.Principal.Session != nil {
		dst = r.appendSession(appendName(dst, "sessionContext"))
	}
	if r.crossRegion {
		dst = appendMember(dst, "invokedBy", SourceKMS)
	}
	if by := cmp.Or(r.InvokedBy, r.invokedBy); by != "" {
		dst = appendMember(dst, "invokedBy", by)
	}
	return append(r.appendPerson(dst), '}')
}

// appendSession appends sessionContext, which says who issued the session and when (AWS:
// "CloudTrail userIdentity element").
func (r *Record) appendSession(dst []byte) []byte {
	p := &r.Principal
	dst = append(dst, '{')
	switch {
	case p.RoleID != "":
		dst = r.appendIssuer(dst, "Role", p.RoleID, p.RoleARN)
		dst = appendFederation(appendName(dst, "webIdFederationData"), p)
	case p.Session.IssuerID == p.Account:
		dst = r.appendIssuer(dst, string(awstypes.PrincipalRoot), p.Account, p.Session.IssuerARN)
	case p.Session.IssuerID != "":
		dst = r.appendIssuer(dst, string(awstypes.PrincipalUser), p.Session.IssuerID, p.Session.IssuerARN)
	}
	dst = append(appendName(dst, "attributes"), '{')
	dst = appendMember(dst, "creationDate", time.UnixMilli(p.Session.Issued).UTC().Format(time.RFC3339))
	dst = append(appendMember(dst, "mfaAuthenticated", "false"), '}')
	if p.Session.SourceIdentity != "" {
		dst = appendMember(dst, "sourceIdentity", p.Session.SourceIdentity)
	}
	return append(dst, '}')
}

// appendFederation appends webIdFederationData: the OpenID Connect provider that authenticated the
// session's holder, if any, and the subject under the name of its condition key.
func appendFederation(dst []byte, p *awstypes.Principal) []byte {
	dst = append(dst, '{')
	if p.Web == nil || p.Web.IsSAML() {
		return append(dst, '}')
	}
	dst = append(appendName(appendMember(dst, "federatedProvider", p.Web.Provider), "attributes"), '{')
	if p.Person != nil {
		dst = append(appendString(dst, p.Web.URL()+":sub"), ':')
		dst = appendBounded(dst, p.Person.Subject, maxText)
	}
	return append(dst, '}', '}')
}

// appendIssuer appends sessionIssuer: the role, or the principal that issued a federated user's
// session. A root user has no name.
func (r *Record) appendIssuer(dst []byte, kind, id, arn string) []byte {
	dst = appendMember(append(appendName(dst, "sessionIssuer"), '{'), "type", kind)
	dst = appendMember(dst, "principalId", id)
	dst = appendMember(dst, "arn", arn)
	dst = appendMember(dst, "accountId", r.Principal.Account)
	if at := strings.LastIndexByte(arn, '/'); at >= 0 {
		dst = appendMember(dst, "userName", arn[at+1:])
	}
	return append(dst, '}')
}

func (r *Record) recipient() string {
	if r.RecipientAccount == "" {
		return r.Principal.Account
	}
	return r.RecipientAccount
}

// appendError appends errorCode and errorMessage.
func (r *Record) appendError(dst []byte) []byte {
	if r.Err == nil {
		return dst
	}
	dst = appendMember(dst, "errorCode", cmp.Or(recordedCodes[r.Err.Code], r.Err.Code))
	if r.Err.Message == "" {
		return dst
	}
	return appendBounded(appendName(dst, "errorMessage"), r.Err.Message, maxText)
}

func (r *Record) appendObjects(dst []byte) []byte {
	dst = appendName(dst, "requestParameters")
	if r.Err != nil {
		dst = appendObject(dst, r.RequestParameters, maxRefused)
		return r.appendAdditional(append(appendName(dst, "responseElements"), "null"...), r.additionalOfRefusal())
	}
	dst = appendObject(dst, r.RequestParameters, maxObject)
	dst = appendObject(appendName(dst, "responseElements"), r.ResponseElements, maxObject)
	return r.appendAdditional(dst, r.Additional)
}

// additionalOfRefusal returns how a provider's user signed in, which can be the reason for the refusal.
func (r *Record) additionalOfRefusal() (kept Params) {
	if r.Principal.Type != awstypes.PrincipalWebIdentity {
		return kept
	}
	var signIn struct {
		AMR []string
		ACR *string
	}
	_ = r.Additional.Unmarshal(&signIn) // on failure, the record has neither
	kept.Strings("amr", signIn.AMR)
	kept.OptString("acr", signIn.ACR)
	return kept
}

// StaleRead describes the state from which a node that was cut off has decided a call.
type StaleRead struct {
	Index uint64        // in the Raft log
	Age   time.Duration // since the node last proved it current
}

func (r *Record) appendAdditional(dst []byte, additional Params) []byte {
	if r.Stale != nil {
		var marked Params
		marked.Object("staleRead", func(p *Params) {
			p.Int("index", int64(r.Stale.Index))
			p.Int("ageSeconds", int64(r.Stale.Age.Seconds()))
		})
		marked.Include(additional)
		additional = marked
	}
	if s := r.Principal.Session; s != nil && s.Stale {
		var marked Params
		marked.Bool("staleSession", true)
		marked.Include(additional)
		additional = marked
	}
	if additional.Empty() {
		return dst
	}
	return appendObject(appendName(dst, "additionalEventData"), additional, maxObject)
}

// appendDetails appends serviceEventDetails.
func (r *Record) appendDetails(dst []byte) []byte {
	if r.Details.Empty() {
		return dst
	}
	return appendObject(appendName(dst, "serviceEventDetails"), r.Details, maxObject)
}

func appendObject(dst []byte, p Params, limit int) []byte {
	if p.Empty() {
		return append(dst, "null"...)
	}
	return append(append(dst, p.Shortened(limit).buf...), '}')
}

func (r *Record) appendResources(dst []byte) []byte {
	if r.Resources == nil {
		return dst
	}
	dst = append(appendName(dst, "resources"), '[')
	for i, res := range r.Resources {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendMember(append(dst, '{'), "accountId", res.Account)
		dst = appendMember(dst, "type", res.kind())
		dst = append(appendMember(dst, "ARN", res.ARN), '}')
	}
	return append(dst, ']')
}

// kind returns CloudTrail's name of the resource's type.
func (r *Resource) kind() string {
	service, rest, _ := strings.Cut(strings.TrimPrefix(r.ARN, "arn:"+awstypes.Partition+":"), ":")
	switch service {
	case "iam":
		return "AWS::IAM::Role"
	case "kmip":
		return "Kmsd::KMIP::Object"
	case "secretsmanager":
		return "AWS::SecretsManager::Secret"
	case "ssm":
		if _, resource, _ := strings.Cut(rest, r.Account+":"); strings.HasPrefix(resource, "servicesetting/") {
			return "AWS::SSM::ServiceSetting"
		}
		return "AWS::SSM::Parameter"
	}
	return "AWS::KMS::Key"
}

// appendTLS appends tlsDetails, which CloudTrail shows only for TLS.
func (r *Record) appendTLS(dst []byte) []byte {
	if r.Source.TLSVersion == "" || r.crossRegion || r.InvokedBy != "" || r.Principal.IsService() {
		return dst
	}
	dst = append(appendName(dst, "tlsDetails"), '{')
	dst = appendMember(dst, "tlsVersion", r.Source.TLSVersion)
	suite, group, _ := strings.Cut(r.Source.TLSCipher, " ")
	dst = appendMember(dst, "cipherSuite", suite)
	if group != "" {
		dst = appendMember(dst, "keyExchange", group)
	}
	dst = appendBounded(appendName(dst, "clientProvidedHostHeader"), r.Source.Host, maxText)
	return append(dst, '}')
}
