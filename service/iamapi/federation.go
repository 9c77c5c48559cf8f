package iamapi

import (
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/sts"
)

// federationOp describes GetFederationToken, with which a user delegates some of its permissions to
// a federated user who has no IAM identity.
func (a *api) federationOp() *service.Operation {
	return service.Op[wire.GetFederationTokenRequest, wire.GetFederationTokenResponse]{
		Service: "sts", Name: "GetFederationToken", Identity: "sts:GetFederationToken", Temporary: true,
		On: func(r *service.Request, in *wire.GetFederationTokenRequest) service.Resource {
			return service.Resource{ARN: awstypes.FederatedARN(r.Principal.Account, in.Name)}
		},
		Also: func(in *wire.GetFederationTokenRequest) []string {
			if len(in.Tags) == 0 {
				return nil
			}
			return []string{"sts:TagSession"}
		},
		Conditions: func(in *wire.GetFederationTokenRequest, key string) []string { return tagConditions(in.Tags, key) },
		Check:      func(in *wire.GetFederationTokenRequest) error { return checkSessionTags(in.Tags) },
		Params: func(in *wire.GetFederationTokenRequest, p *audit.Params) {
			p.String("name", in.Name)
			audit.OptInt(p, "durationSeconds", in.DurationSeconds)
			boundsParams(in.Policy, in.PolicyArns, in.Tags, p)
		},
		Read: a.getFederationToken,
	}.Operation()
}

func (a *api) getFederationToken(_ context.Context, r *service.Request, in *wire.GetFederationTokenRequest) (*wire.GetFederationTokenResponse, error) {
	p := &r.Principal
	if p.Session != nil {
		return nil, denied("Cannot call GetFederationToken with session credentials")
	}
	token := a.newToken(r, userSeconds(p, in.DurationSeconds))
	token.Type, token.Account, token.Subject, token.Name, token.By = awstypes.PrincipalFederated, p.Account, p.UniqueID, in.Name, p.AccessKeyID
	for _, t := range in.Tags {
		token.Tags = append(token.Tags, awstypes.SessionTag{Key: t.Key, Value: t.Value})
	}
	packed, err := sessionPolicies(r, in.Policy, in.PolicyArns, token)
	if err != nil {
		return nil, err
	}
	if packed == nil {
		packed = new(0)
	}
	made, err := a.credentials(token, in.MinimumSessionTokenSize)
	if err != nil {
		return nil, err
	}
	user := &wire.FederatedUser{FederatedUserId: p.Account + ":" + in.Name, Arn: awstypes.FederatedARN(p.Account, in.Name)}
	recordSession(r, token.AccessKeyID, token.Expires)
	r.Record.ResponseElements.Object("federatedUser", func(p *audit.Params) {
		p.String("federatedUserId", user.FederatedUserId)
		p.String("arn", user.Arn)
	})
	audit.OptInt(&r.Record.ResponseElements, "packedPolicySize", packed)
	return &wire.GetFederationTokenResponse{
		Credentials: made.Credentials, SessionTokenSize: &made.size, SessionTokenUtilization: &made.used, FederatedUser: user, PackedPolicySize: packed,
	}, nil
}

// decodeOp describes DecodeAuthorizationMessage, which rejects every message. The services that
// kmsd implements never put an encoded message into their errors, here or in AWS.
func decodeOp() *service.Operation {
	return service.Op[wire.DecodeAuthorizationMessageRequest, wire.DecodeAuthorizationMessageResponse]{
		Service: "sts", Name: "DecodeAuthorizationMessage", Identity: "sts:DecodeAuthorizationMessage",
		Read: func(context.Context, *service.Request, *wire.DecodeAuthorizationMessageRequest) (*wire.DecodeAuthorizationMessageResponse, error) {
			return nil, &awstypes.Error{Code: awstypes.CodeInvalidEncodedMessage, Message: "Message is not valid"}
		},
	}.Operation()
}
