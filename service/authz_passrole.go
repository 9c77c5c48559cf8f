package service

import (
	"github.com/kmsd/kmsd/fsm"
)

// AuthorizePass checks that the caller may pass a role to an AWS service, such as ec2.amazonaws.com
// (AWS IAM: "Granting a user permissions to pass a role to an AWS service"). It returns
// AccessDeniedException if not.
func (r *Request) AuthorizePass(role *fsm.Identity, service string) error {
	own := func(key string) []string {
		if key == "iam:passedtoservice" {
			return []string{service}
		}
		return nil
	}
	res := r.IdentityResource(role)
	res.region = r.Resource.region
	return r.service.authorizeOn(r, "iam:PassRole", res, own)
}

// AuthorizeAlso checks an additional action on a resource of the caller's account that the call's
// parameters refer to. It returns AccessDeniedException if the action is not allowed.
func (r *Request) AuthorizeAlso(action, arn string, tags []fsm.Tag) error {
	return r.service.authorizeOn(r, action, Resource{ARN: arn, Tags: tags, region: r.Resource.region}, noConditions)
}
