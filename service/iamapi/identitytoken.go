package iamapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam/webidentity"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	runtime "github.com/kmsd/kmsd/wire"
	wire "github.com/kmsd/kmsd/wire/sts"
)

// AWS STS: GetWebIdentityToken; AWS IAM: "Understanding token claims".
const (
	defaultTokenSeconds = 300
	maxTokenPayload     = 20000 // bytes
	// ownIdentity is the default of SubjectMode and of TokenType.
	ownIdentity = "AWSIdentity"
)

// identityTokenOp describes GetWebIdentityToken, which issues a token that proves the caller's
// identity to other services.
func (a *api) identityTokenOp() *service.Operation {
	return service.Op[wire.GetWebIdentityTokenRequest, wire.GetWebIdentityTokenResponse]{
		Service: "sts", Name: "GetWebIdentityToken", Identity: "sts:GetWebIdentityToken", Temporary: true,
		On: func(r *service.Request, _ *wire.GetWebIdentityTokenRequest) service.Resource {
			return service.Resource{ARN: "arn:" + awstypes.Partition + ":sts::" + r.Principal.Account + ":self"}
		},
		Also: func(in *wire.GetWebIdentityTokenRequest) []string {
			if len(in.Tags) == 0 {
				return nil
			}
			return []string{"sts:TagGetWebIdentityToken"}
		},
		Check: checkIdentityToken, Conditions: identityTokenConditions,
		Params: func(in *wire.GetWebIdentityTokenRequest, p *audit.Params) {
			p.Strings("audience", in.Audience)
			audit.OptInt(p, "durationSeconds", in.DurationSeconds)
			p.String("signingAlgorithm", in.SigningAlgorithm)
			boundsParams(nil, nil, in.Tags, p)
		},
		Read: a.getWebIdentityToken,
	}.Operation()
}

// checkIdentityToken validates the parameters, and rejects those that require a kind of session
// that kmsd never creates.
func checkIdentityToken(in *wire.GetWebIdentityTokenRequest) error {
	switch {
	case !slices.Contains(tokenAlgorithms, in.SigningAlgorithm):
		return invalid("SigningAlgorithm must be RS256 or ES384.")
	case in.TokenType != "" && (in.SubjectMode != "" || in.Scope != nil):
		return invalid("TokenType cannot be specified together with SubjectMode or Scope.")
	case cmp.Or(in.TokenType, ownIdentity) != ownIdentity:
		return invalid("The calling session has no workload identity.")
	case cmp.Or(in.SubjectMode, ownIdentity) != ownIdentity:
		return invalid("The calling session has no trusted identity propagation context.")
	case in.Scope != nil:
		return invalid("Scope can be specified only when SubjectMode is OriginIdentity.")
	}
	return checkSessionTags(in.Tags)
}

func identityTokenConditions(in *wire.GetWebIdentityTokenRequest, key string) []string {
	switch key {
	case "sts:identitytokenaudience":
		return in.Audience
	case "sts:durationseconds":
		return []string{strconv.Itoa(or(in.DurationSeconds, defaultTokenSeconds))}
	case "sts:signingalgorithm":
		if in.SigningAlgorithm != "" { // Explain evaluates the action without parameters
			return []string{in.SigningAlgorithm}
		}
	case "sts:subjectmode", "sts:tokentype":
		return []string{ownIdentity}
	}
	return tagConditions(in.Tags, key)
}

// tokenClaims is the payload of a token.
type tokenClaims struct {
	Issuer   string       `json:"iss"`
	Subject  string       `json:"sub"`
	Audience any          `json:"aud"` // a string if there is only one audience
	Issued   int64        `json:"iat"`
	Expires  int64        `json:"exp"`
	ID       string       `json:"jti"`
	Caller   callerClaims `json:"https://sts.amazonaws.com/"`
}

type callerClaims struct {
	Account        string            `json:"aws_account"`
	Region         string            `json:"source_region"`
	Principal      string            `json:"principal_id"`
	PrincipalTags  map[string]string `json:"principal_tags,omitempty"`
	RequestTags    map[string]string `json:"request_tags,omitempty"`
	SessionEnds    string            `json:"original_session_exp,omitempty"`
	Provider       string            `json:"federated_provider,omitempty"`
	SourceIdentity string            `json:"source_identity,omitempty"`
}

func (a *api) getWebIdentityToken(ctx context.Context, r *service.Request, in *wire.GetWebIdentityTokenRequest) (*wire.GetWebIdentityTokenResponse, error) {
	if err := r.CheckIdentityToken(); err != nil {
		return nil, err
	}
	claims := newClaims(r, in)
	if err := claims.addSession(r); err != nil { // AWS checks the duration first
		return nil, err
	}
	account := accountOf(r)
	if !account.Issuer.Enabled() {
		return nil, &awstypes.Error{Code: awstypes.CodeOutboundDisabled, Message: "OutboundWebIdentityFederation is disabled."}
	}
	claims.Issuer = account.Issuer.URL
	payload, err := json.Marshal(claims)
	if err != nil {
		return nil, err
	}
	if len(payload) > maxTokenPayload {
		return nil, &awstypes.Error{Code: awstypes.CodePayloadTooLarge, Message: "The requested token payload size exceeds the maximum allowed size."}
	}
	if err := r.UseSlowPool(ctx); err != nil {
		return nil, err
	}
	token, err := a.signToken(account, in.SigningAlgorithm, payload)
	if err != nil {
		return nil, err
	}
	r.Record.ResponseElements.String("webIdentityTokenId", claims.ID)
	r.Record.ResponseElements.Time("expiration", claims.Expires*1000)
	return &wire.GetWebIdentityTokenResponse{WebIdentityToken: new(runtime.SensitiveString(token)), Expiration: at(claims.Expires * 1000)}, nil
}

func newClaims(r *service.Request, in *wire.GetWebIdentityTokenRequest) *tokenClaims {
	p, now := &r.Principal, r.Now/1000
	c := &tokenClaims{
		Subject: p.PolicyARN(), Audience: in.Audience, ID: service.NewUUID(),
		Issued: now, Expires: now + int64(or(in.DurationSeconds, defaultTokenSeconds)),
		Caller: callerClaims{Account: p.Account, Region: r.Region, Principal: p.PolicyARN(), PrincipalTags: principalTags(r), RequestTags: map[string]string{}},
	}
	if len(in.Audience) == 1 {
		c.Audience = in.Audience[0]
	}
	for _, t := range in.Tags {
		c.Caller.RequestTags[t.Key] = t.Value
	}
	return c
}

// principalTags returns the tags of aws:PrincipalTag. Session tags override the role's tags.
func principalTags(r *service.Request) map[string]string {
	p, out := &r.Principal, map[string]string{}
	var own []fsm.Tag
	if i, ok := r.View.Identity(cmp.Or(p.RoleID, p.UniqueID)); ok {
		own = i.Tags
	}
	if p.Session != nil {
		for _, t := range p.Session.Tags {
			own = untagged(own, []string{t.Key})
			out[t.Key] = t.Value
		}
	}
	for _, t := range own {
		out[t.Key] = t.Value
	}
	return out
}

// addSession adds the claims of the caller's session, which the token must not outlast.
func (c *tokenClaims) addSession(r *service.Request) error {
	if r.Principal.Session == nil {
		return nil
	}
	session, err := r.Token()
	if err != nil {
		return err
	}
	if c.Expires*1000 > session.Expires {
		return &awstypes.Error{
			Code: awstypes.CodeDurationEscalation, Message: "The requested token duration would extend the session beyond its original expiration time.",
		}
	}
	c.Caller.SessionEnds, c.Caller.SourceIdentity = at(session.Expires).Format(time.RFC3339), session.SourceIdentity
	if session.Web != nil && !session.Web.IsSAML() {
		c.Caller.Provider = session.Web.Provider
	}
	return nil
}

// signToken signs a token with the account's key, which it unseals for this one signature.
func (a *api) signToken(account *fsm.Account, algorithm string, payload []byte) (string, error) {
	i := slices.IndexFunc(account.Issuer.Keys, func(k fsm.IssuerKey) bool { return k.Sealed != nil && k.Algorithm == algorithm })
	if i < 0 {
		return "", errors.New("kmsd: an issuer without a key for " + algorithm)
	}
	key, kind := account.Issuer.Keys[i], tokenKeys[algorithm]
	secret, err := a.keyring.Open(issuerKeyPurpose, account.ID+"/"+key.ID, key.Sealed)
	if err != nil {
		return "", err
	}
	private, err := crypto.OpenPrivateKey(kind.spec, secret, key.Public)
	if err != nil {
		return "", err
	}
	defer private.Wipe()
	return webidentity.Issue(key.ID, algorithm, payload, func(message []byte) ([]byte, error) { return private.Sign(kind.signing, awstypes.MessageRaw, message) })
}
