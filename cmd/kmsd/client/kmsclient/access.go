package kmsclient

import (
	"context"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// Allowed lists who is allowed an action on a resource of the caller's account.
func (c *Client) Allowed(ctx context.Context, action, resource string) ([]admin.AllowedPrincipal, error) {
	return c.AllowedWith(ctx, action, resource, nil)
}

// Via returns the condition keys of a call that a service makes to a key on behalf of its caller.
func Via(service, region string) map[string][]string {
	principal := []string{service + awstypes.ServiceSuffix}
	return map[string][]string{
		"kms:ViaService": {service + "." + region + awstypes.ServiceSuffix}, "aws:ViaAWSService": {"true"},
		"aws:CalledVia": principal, "aws:CalledViaFirst": principal, "aws:CalledViaLast": principal,
	}
}

// AllowedWith is like Allowed, for calls with given values of condition keys.
func (c *Client) AllowedWith(ctx context.Context, action, resource string, values map[string][]string) (all []admin.AllowedPrincipal, err error) {
	in := admin.ExplainAllowedRequest{Action: action, Resource: resource, Context: values}
	for {
		page, err := c.Do(ctx, admin.ExplainAccessAllowed, &in)
		if err != nil {
			return nil, err
		}
		all = append(all, page.Allowed...)
		if page.NextMarker == "" {
			return all, nil
		}
		in.Marker = &page.NextMarker
	}
}

// Shares lists the shares of a key in the client's Region.
func (c *Client) Shares(ctx context.Context, key string) (*admin.ListKeySharesResponse, error) {
	return c.Do(ctx, admin.ListKeyShares, &admin.ListKeySharesRequest{KeyID: key})
}

// ChangeShares adds or removes shares of a key in the client's Region.
func (c *Client) ChangeShares(ctx context.Context, in *admin.ChangeKeySharesRequest) error {
	_, err := c.callAdmin(ctx, admin.ChangeKeyShares, in, true)
	return err
}

// CheckShares returns the findings about a change of shares. After an error, it returns those found so far.
func (c *Client) CheckShares(ctx context.Context, change *admin.ChangeKeySharesRequest) (findings []admin.ShareFinding, err error) {
	in := admin.CheckKeySharesRequest{ChangeKeySharesRequest: *change}
	seen := map[admin.ShareFinding]bool{}
	for {
		page, err := c.Do(ctx, admin.CheckKeyShares, &in)
		if err != nil {
			return findings, err
		}
		for _, f := range page.Findings {
			if !seen[f] {
				seen[f] = true
				findings = append(findings, f)
			}
		}
		if page.NextMarker == "" {
			return findings, nil
		}
		in.Marker = &page.NextMarker
	}
}

// CheckAction returns an error if the caller is certain to be refused an action that has no resource. Unlike the
// refused call, it leaves no denial in the audit log.
func (c *Client) CheckAction(ctx context.Context, action string) error {
	in := &admin.CheckAccessRequest{Checks: []admin.AccessCheck{{Action: action}}}
	out, err := c.Do(ctx, admin.CheckAccess, in)
	if err == nil && len(out.Results) == 1 && out.Results[0].Decision == admin.DecisionDenied {
		return &Error{Cause: AccessDenied, message: "you may not call " + action}
	}
	return nil // the call itself decides
}
