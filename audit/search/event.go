package search

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"time"
)

// An Event is one parsed line of an audit log: a record in CloudTrail's format (CloudTrail record
// contents). Its text is unescaped, and points into the Event or the line that it was parsed from,
// so it is valid only until either is reused. Fields that the record lacks are nil.
type Event struct {
	// Line is the whole record as it appears in the log, without its newline.
	Line []byte
	// Seq is the number of the line in its log, which counts from 1.
	Seq uint64
	// Time is eventTime in seconds since 1970.
	Time     int64
	ID       []byte // eventID: unique to the record, and the same in each log that has it
	SharedID []byte // sharedEventID: the same in all accounts' records of the call
	Name     []byte // eventName, such as Decrypt
	Source   []byte // eventSource, such as kms.amazonaws.com
	Region   []byte
	IP       []byte // sourceIPAddress: an address, or the name of a service
	Type     []byte // AwsApiCall or AwsServiceEvent
	ReadOnly bool
	// Account is recipientAccountId, the account that the event belongs to.
	Account   []byte
	Caller    Caller
	Resources []Resource
	ErrorCode []byte // nil for success
	// Parameters and Response are requestParameters and responseElements, as raw JSON, which may be
	// null.
	Parameters []byte
	Response   []byte
	Additional []byte // additionalEventData, as raw JSON
	RequestID  []byte
	Node       []byte // kmsdNode: the name of the node that answered

	text []byte // buffer for strings that had to be unescaped
}

// A Caller is the userIdentity of an event (CloudTrail userIdentity element).
type Caller struct {
	Type        []byte // Root, IAMUser, AssumedRole, AWSAccount, AWSService…
	ID          []byte // principalId
	ARN         []byte
	Account     []byte
	AccessKeyID []byte
	UserName    []byte // only for an IAM user
	InvokedBy   []byte // the service that called
	UID         []byte // of a local operator
	RoleARN     []byte // the session's role, or the issuer of a federated user's session
	Person      Person

	hasSession bool // the record has a sessionContext
}

// A Resource is a key, an alias or a role that an event is about.
type Resource struct {
	Account []byte // the owner
	Type    []byte // such as AWS::KMS::Key
	ARN     []byte
}

// errNoEvent is returned for a line that is not a record.
var errNoEvent = errors.New("the line is not a JSON object, or is truncated")

// parseAt parses line number seq into e and returns e, or nil if the line is not a record.
func (e *Event) parseAt(line []byte, seq uint64) *Event {
	if !bytes.HasPrefix(line, []byte("{")) || e.Parse(line) != nil { // Parse takes other text for an empty event
		return nil
	}
	e.Seq = seq
	return e
}

// Parse parses a line of an audit log into e. It assumes that the line is valid JSON, and then
// reads it as encoding/json would. For any other line the result is unspecified.
func (e *Event) Parse(line []byte) error {
	*e = Event{Line: line, Resources: e.Resources[:0], text: e.text[:0]}
	s := scanner{rest: line, text: &e.text}
	s.enter('{')
	for s.member() {
		e.member(&s)
	}
	if s.failed {
		return errNoEvent
	}
	return nil
}

// Record returns the CloudTrail record in a log line, without the fields that the log and the node
// have appended. The caller owns the result.
func Record(line []byte) []byte {
	if at := bytes.LastIndex(line, []byte(`,"kmsd":{"seq":`)); at >= 0 {
		line = line[:at]
	}
	const name = `,"kmsdNode":`
	if at := bytes.LastIndex(line, []byte(name)); at >= 0 && stringSize(line[at+len(name):]) == len(line)-at-len(name) {
		line = line[:at]
	}
	return append(slices.Clone(line), '}')
}

// member reads the value of one member of the record.
func (e *Event) member(s *scanner) {
	switch string(s.name) {
	case "userIdentity":
		e.Caller = Caller{}
		e.Caller.parse(s)
	case "eventTime":
		e.Time = seconds(s.string())
	case "eventSource":
		e.Source = s.string()
	case "eventName":
		e.Name = s.string()
	case "awsRegion":
		e.Region = s.string()
	case "sourceIPAddress":
		e.IP = s.string()
	case "errorCode":
		e.ErrorCode = s.string()
	case "requestParameters":
		e.Parameters = s.value()
	case "responseElements":
		e.Response = s.value()
	case "additionalEventData":
		e.Additional = s.value()
	case "requestID":
		e.RequestID = s.string()
	case "eventID":
		e.ID = s.string()
	case "readOnly":
		e.ReadOnly = string(s.value()) == "true"
	case "resources":
		e.Resources = parseResources(s, e.Resources[:0])
	case "eventType":
		e.Type = s.string()
	case "recipientAccountId":
		e.Account = s.string()
	case "sharedEventID":
		e.SharedID = s.string()
	case "kmsdNode":
		e.Node = s.string()
	case "kmsd":
		e.Seq = parseLink(s)
	default:
		s.value()
	}
}

// ParseCaller parses the userIdentity of a record, which must be valid JSON.
func ParseCaller(identity []byte) *Caller {
	c := new(Caller)
	c.parse(&scanner{rest: identity, text: new([]byte)})
	return c
}

func (c *Caller) parse(s *scanner) {
	var provider, issuerID []byte
	s.enter('{')
	for s.member() {
		switch string(s.name) {
		case "type":
			c.Type = s.string()
		case "principalId":
			c.ID = s.string()
		case "arn":
			c.ARN = s.string()
		case "accountId":
			c.Account = s.string()
		case "accessKeyId":
			c.AccessKeyID = s.string()
		case "userName":
			c.UserName = s.string()
		case "invokedBy":
			c.InvokedBy = s.string()
		case "uid":
			c.UID = s.string()
		case "sessionContext":
			c.hasSession = true
			session := scanner{rest: s.rest, text: s.text}
			c.RoleARN = s.within("sessionIssuer", "arn")
			if string(c.Type) == "FederatedUser" {
				issuerID = session.within("sessionIssuer", "principalId")
			}
		case "identityProvider":
			provider = s.string()
		case "kmsdPerson":
			c.Person.parse(s)
		default:
			s.value()
		}
	}
	if c.Person.Account == nil {
		c.inferPerson(provider, issuerID)
	}
}

func parseResources(s *scanner, list []Resource) []Resource {
	s.enter('[')
	for s.element() {
		var r Resource
		s.enter('{')
		for s.member() {
			switch string(s.name) {
			case "accountId":
				r.Account = s.string()
			case "type":
				r.Type = s.string()
			case "ARN":
				r.ARN = s.string()
			default:
				s.value()
			}
		}
		list = append(list, r)
	}
	return list
}

// parseLink reads the number of the line from the member that package audit adds.
func parseLink(s *scanner) (seq uint64) {
	s.enter('{')
	for s.member() {
		if string(s.name) != "seq" {
			s.value()
			continue
		}
		var err error
		if seq, err = strconv.ParseUint(string(s.value()), 10, 64); err != nil {
			seq = 0 // not a valid sequence number
		}
	}
	return seq
}

// seconds parses an RFC 3339 timestamp into Unix seconds. It returns 0 for any other text.
func seconds(text []byte) int64 {
	var t time.Time
	if t.UnmarshalText(text) != nil {
		return 0
	}
	return t.Unix()
}
