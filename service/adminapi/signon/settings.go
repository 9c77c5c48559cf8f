package signon

import (
	"context"
	"slices"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam/webidentity"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// checksPerSecond limits CheckSignOn on each node, because every call contacts the provider.
const checksPerSecond = 10

func (a *api) settingsOps() []*service.Operation {
	return []*service.Operation{
		service.Op[admin.GetSignOnRequest, admin.GetSignOnResponse]{
			Read: a.getSignOn,
		}.Serve(admin.GetSignOn),
		service.Op[admin.CheckSignOnRequest, admin.CheckSignOnResponse]{
			Operator: "kmsd:CheckSignOn", Since: fsm.VersionPeople, Rate: checksPerSecond,
			Params: func(in *admin.CheckSignOnRequest, p *audit.Params) { p.String("issuer", in.Issuer) },
			Read:   a.checkSignOn,
		}.Serve(admin.CheckSignOn),
		service.Op[admin.SetSignOnRequest, admin.ChangeSignOnResponse]{
			Operator: "kmsd:SetSignOn", Since: fsm.VersionPeople,
			Check: Check,
			Params: func(in *admin.SetSignOnRequest, p *audit.Params) {
				p.String("issuer", in.Issuer)
				p.String("clientId", in.ClientID)
				p.String("cliClientId", in.CLIClientID)
				p.String("groupsClaim", in.GroupsClaim)
				p.Strings("scopes", in.Scopes)
				p.Strings("origins", in.Origins)
			},
			Write: setSignOn, Repeat: emptyResponse[admin.ChangeSignOnResponse],
		}.Serve(admin.SetSignOn),
		service.Op[admin.DeleteSignOnRequest, admin.ChangeSignOnResponse]{
			Operator: "kmsd:DeleteSignOn", Since: fsm.VersionPeople,
			Write: func(context.Context, *service.Request, *admin.DeleteSignOnRequest) (fsm.Args, *admin.ChangeSignOnResponse, error) {
				return fsm.SetSignOn{}, &admin.ChangeSignOnResponse{}, nil
			},
		}.Serve(admin.DeleteSignOn),
	}
}

func emptyResponse[Out any](*service.Request, *fsm.IdempotencyRecord) (*Out, error) {
	return new(Out), nil
}

func (a *api) getSignOn(_ context.Context, r *service.Request, _ *admin.GetSignOnRequest) (*admin.GetSignOnResponse, error) {
	if r.View == nil {
		return nil, awstypes.ErrUnavailable
	}
	return &admin.GetSignOnResponse{Active: Active(r.View, a.fixed), Stored: storedIn(r.View), FromSettings: a.fixed != nil}, nil
}

// providerOf returns the IAM provider that the caller's account has for an issuer.
func providerOf(r *service.Request, issuer string) (*fsm.OpenIDProvider, bool) {
	settings := admin.SignOn{Issuer: issuer}
	return r.View.OpenIDProvider(r.Principal.Account, settings.ProviderName())
}

func setSignOn(_ context.Context, r *service.Request, in *admin.SetSignOnRequest) (fsm.Args, *admin.ChangeSignOnResponse, error) {
	provider, ok := providerOf(r, in.Issuer)
	if !ok || !slices.Contains(provider.ClientIDs, in.ClientID) || !slices.Contains(provider.ClientIDs, in.CLIClientID) {
		return nil, nil, &awstypes.Error{
			Code: awstypes.CodeConflict, Message: "The account has no OpenID Connect provider with this issuer and these clients. kmsd sso setup creates it.",
		}
	}
	return fsm.SetSignOn{Settings: &fsm.SignOn{
		Account: r.Principal.Account, Issuer: in.Issuer, Client: in.ClientID, CLIClient: in.CLIClientID,
		GroupsClaim: in.GroupsClaim, Scopes: in.Scopes, Origins: in.Origins,
	}}, &admin.ChangeSignOnResponse{}, nil
}

func (a *api) checkSignOn(ctx context.Context, r *service.Request, in *admin.CheckSignOnRequest) (*admin.CheckSignOnResponse, error) {
	if _, ok := Origin(in.Issuer); !ok {
		return nil, errIssuer
	}
	var thumbprints []string
	if provider, ok := providerOf(r, in.Issuer); ok {
		thumbprints = provider.Thumbprints
	}
	var found webidentity.Report
	err := r.WithoutSlot(ctx, func(ctx context.Context) (err error) {
		found, err = a.tokens.Probe(ctx, in.Issuer, thumbprints, in.CA)
		return err
	})
	return &admin.CheckSignOnResponse{
		AccountID: r.Principal.Account, Problem: found.Problem, Thumbprints: found.Thumbprints, PinnedUntil: found.PinnedUntil,
		TokenEndpoint: found.TokenEndpoint, Scopes: found.Scopes, SubjectTypes: found.SubjectTypes,
	}, err
}
