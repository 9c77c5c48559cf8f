package iamapi

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam/webidentity"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi/signon"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// maxIDToken is the limit of AssumeRoleWithWebIdentity.
	maxIDToken = 20_000
	// teamPrefix precedes a team's name in the name of its role.
	teamPrefix = "team-"
)

// ownTeamsOp describes ListOwnTeams, which tells the holder of an ID token which teams admit it.
func (a *api) ownTeamsOp() *service.Operation {
	return service.Op[admin.ListOwnTeamsRequest, admin.ListOwnTeamsResponse]{
		Open:     true,
		Identify: a.identifyMember, Read: a.listOwnTeams,
	}.Serve(admin.ListOwnTeams)
}

func (a *api) identifyMember(ctx context.Context, r *service.Request, in *admin.ListOwnTeamsRequest) (awstypes.Principal, any, error) {
	if len(in.Token) > maxIDToken {
		return awstypes.Principal{}, nil, invalid("The token is longer than 20,000 characters. Make the provider send fewer groups.")
	}
	account := r.View.Meta().OperatorAccount
	if in.AccountID != nil {
		account = *in.AccountID
	} else if active := signon.Active(r.View, a.signOn); active != nil {
		account = active.AccountID
	}
	return a.identifyByToken(ctx, r, account, string(in.Token))
}

func (a *api) listOwnTeams(_ context.Context, r *service.Request, _ *admin.ListOwnTeamsRequest) (*admin.ListOwnTeamsResponse, error) {
	who := r.Proof.(*webidentity.Identity)
	recordAuthentication(r, who) // a login that no team admits leaves only this record
	if err := r.CheckNotBlocked(); err != nil {
		return nil, err
	}
	teams, err := admittingTeams(r, who)
	if err != nil {
		return nil, err
	}
	r.Unadmitted = len(teams) == 0
	r.Record.Additional.Int("admittingTeams", int64(len(teams)))
	claim := signon.DefaultGroupsClaim
	if active := signon.Active(r.View, a.signOn); active != nil && active.ProviderARN() == r.Principal.Web.Provider {
		claim = active.GroupsClaim
	}
	groups, _ := who.Values(strings.ToLower(claim))
	return &admin.ListOwnTeamsResponse{
		AccountID: r.Principal.Account, Subject: who.Subject, Email: who.VerifiedEmail(), Groups: append([]string{}, groups...), Teams: teams,
	}, nil
}

// admittingTeams returns the teams whose trust policies allow the caller to exchange its token.
func admittingTeams(r *service.Request, who *webidentity.Identity) ([]admin.OwnTeam, error) {
	claims, err := who.Session()
	if err != nil {
		return nil, err
	}
	namesRoles := claims.Roles != nil
	conditions := func(key string) []string { return tokenConditions(r.Principal.Web, who, namesRoles, key) }
	teams := []admin.OwnTeam{}
	roles, _ := r.View.Identities(r.Principal.Account, fsm.KindRole, "", math.MaxInt32)
	for _, role := range roles {
		if role.Path != awstypes.TeamPath || (namesRoles && !slices.Contains(claims.Roles, role.ARN())) {
			continue
		}
		err := r.AuthorizeRole(webIdentityAction, role, conditions)
		if refusal, ok := errors.AsType[*awstypes.Error](err); ok && refusal.Code == awstypes.CodeAccessDenied {
			continue
		}
		if err != nil {
			return nil, err
		}
		teams = append(teams, admin.OwnTeam{Name: strings.TrimPrefix(role.Name, teamPrefix), RoleARN: role.ARN()})
	}
	return teams, nil
}
