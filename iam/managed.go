package iam

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis"
)

// AWSManagedPrefix starts the ARNs of the policies that AWS manages.
const AWSManagedPrefix = "arn:" + awstypes.Partition + ":iam::aws:policy/"

// A ManagedPolicy is an AWS managed policy that kmsd also provides. Its ID and creation time are
// AWS's, and its text is limited to the actions that kmsd knows.
type ManagedPolicy struct {
	ID, Name, Description, Text string
	// Path is the policy's IAM path, which is "/" for most.
	Path    string
	Created int64 // milliseconds since 1970
	*Policy
}

// ARN is the policy's ARN.
func (p *ManagedPolicy) ARN() string { return AWSManagedPrefix + p.Path[1:] + p.Name }

// launched returns a time on the day that AWS created its first managed policies: 2015-02-06, at
// the given minute and second after 18:00 (AWS: "AWS managed policy reference").
func launched(minute, second int) int64 {
	return time.Date(2015, time.February, 6, 18, minute, second, 0, time.UTC).UnixMilli()
}

// awsManaged are in the order of their names (AWS: "AWS managed policies").
var awsManaged = sync.OnceValue(func() []*ManagedPolicy {
	list := append(generalPolicies(), consolePolicies()...)
	for _, s := range apis.Served.Services() {
		for _, p := range s.ManagedPolicies {
			list = append(list, &ManagedPolicy{ID: p.ID, Name: p.Name, Description: p.Description, Text: p.Text, Created: p.Created.UnixMilli()})
		}
	}
	slices.SortFunc(list, func(a, b *ManagedPolicy) int { return cmp.Compare(a.Name, b.Name) })
	for _, p := range list {
		p.Path = cmp.Or(p.Path, "/")
		compiled, err := Parse(p.Text, IdentityPolicy)
		if err != nil {
			panic("kmsd: the policy " + p.Name + ": " + err.Error())
		}
		p.Policy = compiled
	}
	return list
})

// generalPolicies returns the policies that span all services, not yet compiled.
func generalPolicies() []*ManagedPolicy {
	readOnly := apis.Served.Qualified(func(s *apis.Service) []string { return s.ReadOnlyAccess })
	audit := apis.Served.Qualified(func(s *apis.Service) []string { return s.SecurityAudit })
	viewOnly := apis.Served.Qualified(func(s *apis.Service) []string { return s.ViewOnlyAccess })
	slices.Sort(audit)
	slices.Sort(viewOnly)
	return []*ManagedPolicy{
		{ID: "ANPAIWMBCKSKIEE64ZLYK", Created: launched(39, 46), Name: "AdministratorAccess",
			Description: "Provides full access to AWS services and resources.", Text: `{
  "Version": "2012-10-17",
  "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]
}`},
		{ID: "ANPAILL3HVNFSB6DCOWYQ", Created: launched(39, 48), Name: "ReadOnlyAccess",
			Description: "Provides read-only access to AWS services and resources.", Text: `{
  "Version": "2012-10-17",
  "Statement": [{
    "Effect": "Allow",
    "Action": ` + jsonList(readOnly) + `,
    "Resource": "*"
  }]
}`},
		{ID: "ANPAIX2T3QCXHR2OGGCTO", Created: launched(41, 1), Name: "SecurityAudit",
			Description: "The security audit template grants access to read security configuration metadata. It is useful for software that audits the configuration of an AWS account.", Text: `{
  "Version": "2012-10-17",
  "Statement": [{
    "Sid": "BaseSecurityAuditStatement",
    "Effect": "Allow",
    "Action": ` + jsonList(audit) + `,
    "Resource": "*"
  }]
}`},
		{ID: "ANPAID22R6XPJATWOFDK6", Created: time.Date(2016, time.November, 10, 17, 20, 15, 0, time.UTC).UnixMilli(), Path: "/job-function/",
			Name: "ViewOnlyAccess", Description: "This policy grants permissions to view resources and basic metadata across all AWS services.", Text: `{
  "Version": "2012-10-17",
  "Statement": [{
    "Effect": "Allow",
    "Action": ` + jsonList(viewOnly) + `,
    "Resource": "*"
  }]
}`},
	}
}

// jsonList formats actions as a JSON array. They contain nothing that needs escaping.
func jsonList(actions []string) string { return `["` + strings.Join(actions, `", "`) + `"]` }

// AWSManagedPolicies returns the policies that AWS manages, in the order of their
// names.
func AWSManagedPolicies() []*ManagedPolicy { return awsManaged() }

// AWSManaged returns the AWS managed policy with the given ARN.
func AWSManaged(arn string) (*ManagedPolicy, bool) {
	if !strings.HasPrefix(arn, AWSManagedPrefix) {
		return nil, false
	}
	for _, p := range awsManaged() {
		if p.ARN() == arn {
			return p, true
		}
	}
	return nil, false
}
