package search

import (
	"bytes"
	"slices"

	"github.com/kmsd/kmsd/audit"
)

// An Attribute is a property by which events can be searched.
type Attribute byte

// These are the attributes. Those that LookupEvents has behave as in CloudTrail (AWS CloudTrail:
// "Filtering CloudTrail events").
const (
	EventID Attribute = iota + 1
	EventName
	ReadOnly // "true" or "false"
	// Username is the user's name, "root", or the name of an assumed role's session or of a federated user.
	Username
	ResourceType
	// ResourceName is an ARN, or its last part: a key's id, an alias, the name of a role, a secret or a parameter.
	ResourceName
	EventSource
	AccessKeyID
	// Account is the account that the event belongs to.
	Account
	// Region is awsRegion, and also CustomRegion if AWS has no Region of that name.
	Region
	// Principal matches the caller by any name: its Username, ARN, access key or account. For a
	// session it also matches the role, and the values of User, Subject and Email.
	Principal
	// Refused is "true" for records with an error code.
	Refused

	// The next four attributes are derived. The index does not store them.

	// Outcome is the result of Event.Outcome.
	Outcome
	// Secret and Parameter are like ResourceName, for resources of one type. A secret's name may have its ARN's suffix.
	Secret
	Parameter
	// ForSecret is like Secret, and also matches the calls of KMS that have the secret in their encryption context.
	ForSecret

	// User is the name, ARN or unique ID of the IAM user who made the call or began its chain of sessions.
	User
	// Issuer, Subject and Email describe a provider's subject in the same way. See IssuerValue and EmailValue.
	Issuer
	Subject
	Email
	// NoPerson is "true" for a session whose record names no person.
	NoPerson
)

// CustomRegion is the value of Region that finds the events of all Regions that AWS does not have.
const CustomRegion = "(custom)"

// A Condition matches the events in which Attribute has one of the Values.
type Condition struct {
	Attribute Attribute
	Values    []string
}

// A ResourceRef is a resource that an event refers to, as LookupEvents lists it.
type ResourceRef struct{ Type, Name []byte }

// Username returns the name by which CloudTrail finds the caller; nil for services and for callers of other
// accounts.
func (c *Caller) Username() []byte {
	switch string(c.Type) {
	case "Root":
		return []byte("root")
	case "AssumedRole", "FederatedUser":
		return lastPart(c.ARN, '/')
	}
	return c.UserName
}

func lastPart(b []byte, separator byte) []byte { return b[bytes.LastIndexByte(b, separator)+1:] }

// shortName returns the resource part of an ARN, without the resource type unless that is part of
// the name, as for aliases.
func shortName(arn []byte) []byte {
	name := lastPart(arn, ':')
	if bytes.HasPrefix(name, []byte("alias/")) {
		return name
	}
	return lastPart(name, '/')
}

// ResourceRefs returns the resources that the event refers to, including those that IAM and STS calls
// name in their parameters and responses.
func (e *Event) ResourceRefs() (list []ResourceRef) {
	e.eachResource(func(t ResourceRef) { list = append(list, t) })
	return list
}

// eachResource yields the resources that the record lists. Records of IAM and STS calls list none,
// so for those it yields the resources that their parameters and responses name.
func (e *Event) eachResource(yield func(ResourceRef)) {
	for _, r := range e.Resources {
		yield(ResourceRef{r.Type, r.ARN})
	}
	switch string(e.Source) {
	case "iam.amazonaws.com":
		e.eachIAMResource(yield)
	case "sts.amazonaws.com":
		s := scanner{rest: e.Response, text: &e.text}
		s.enter('{')
		for s.member() {
			switch string(s.name) {
			case "credentials":
				yieldNamed(yield, "AWS::IAM::AccessKey", s.within("accessKeyId"))
			case "assumedRoleUser":
				yieldNamed(yield, "AWS::STS::AssumedRole", s.within("arn"))
			default:
				s.value()
			}
		}
	}
}

// iamResourceTypes maps IAM parameter names to resource types.
var iamResourceTypes = map[string]string{
	"userName": "AWS::IAM::User", "groupName": "AWS::IAM::Group", "roleName": "AWS::IAM::Role",
	"policyArn": "AWS::IAM::Policy", "policyName": "AWS::IAM::Policy", "accessKeyId": "AWS::IAM::AccessKey",
	"instanceProfileName": "AWS::IAM::InstanceProfile",
}

// eachIAMResource yields the unique ID and ARN of an entity that the call created, and then every
// entity that it names. A call that failed because an entity does not exist yields nothing.
func (e *Event) eachIAMResource(yield func(ResourceRef)) {
	if bytes.HasPrefix(e.ErrorCode, []byte("NoSuchEntity")) { // older records lack the suffix Exception
		return
	}
	s := scanner{rest: e.Response, text: &e.text}
	s.enter('{')
	for s.member() {
		entity := string(s.name) // user, group, role, policy or instanceProfile
		created := s.value()
		if kind := iamResourceTypes[entity+"Name"]; kind != "" {
			for _, name := range [...]string{entity + "Id", "arn"} {
				in := scanner{rest: created, text: &e.text}
				yieldNamed(yield, kind, in.within(name))
			}
		}
	}
	s = scanner{rest: e.Parameters, text: &e.text}
	s.enter('{')
	for s.member() {
		kind := iamResourceTypes[string(s.name)]
		yieldNamed(yield, kind, s.string())
	}
	s = scanner{rest: e.Response, text: &e.text}
	yieldNamed(yield, "AWS::IAM::AccessKey", s.within("accessKey", "accessKeyId"))
}

func yieldNamed(yield func(ResourceRef), kind string, name []byte) {
	if kind != "" && len(name) > 0 {
		yield(ResourceRef{[]byte(kind), name})
	}
}

var (
	textTrue   = []byte("true")
	textFalse  = []byte("false")
	textCustom = []byte(CustomRegion)
)

func boolText(b bool) []byte {
	if b {
		return textTrue
	}
	return textFalse
}

// terms yields every value by which the event can be found, possibly with duplicates.
func (e *Event) terms(yield func(Attribute, []byte)) {
	yield(EventID, e.ID)
	yield(EventName, e.Name)
	yield(ReadOnly, boolText(e.ReadOnly))
	yield(EventSource, e.Source)
	yield(Account, e.Account)
	yield(Region, e.Region)
	if !audit.IsAWSRegion(string(e.Region)) {
		yield(Region, textCustom)
	}
	yield(Refused, boolText(e.ErrorCode != nil))
	c := &e.Caller
	yield(AccessKeyID, c.AccessKeyID)
	user := c.Username()
	yield(Username, user)
	for _, name := range [...][]byte{user, c.ARN, c.AccessKeyID, c.Account, c.InvokedBy, c.UID, c.RoleARN, shortName(c.RoleARN)} {
		yield(Principal, name)
	}
	e.personTerms(func(a Attribute, value []byte) {
		yield(a, value)
		if a == User || a == Subject || a == Email {
			yield(Principal, value)
		}
	})
	yield(Principal, c.Person.Email) // as the provider spelled it
	byName := func(name []byte) { yield(ResourceName, name) }
	e.eachResource(func(t ResourceRef) {
		yield(ResourceType, t.Type)
		yield(ResourceName, t.Name)
		t.eachShortName(byName)
	})
	e.eachRequestedValue(byName)
}

// Matches reports whether the event matches all conditions, of which there can be at most 64.
func (e *Event) Matches(all []Condition) bool {
	var matched uint64 // a bit for each condition
	e.terms(func(a Attribute, value []byte) {
		if len(value) == 0 {
			return
		}
		for i := range all {
			if all[i].Attribute == a && all[i].lists(value) {
				matched |= 1 << i
			}
		}
	})
	for i := range all {
		if e.matchesDerived(&all[i]) {
			matched |= 1 << i
		}
	}
	return matched == 1<<len(all)-1
}

func (c *Condition) lists(value []byte) bool {
	return slices.Contains(c.Values, string(value))
}
