package iamapi

import (
	"context"
	"net/netip"
	"net/url"
	"strings"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam/webidentity"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
	wire "github.com/kmsd/kmsd/wire/iam"
)

// issuerOps returns the operations on an account's token issuer: the IAM operations, and the public
// ones for discovering its keys.
func (a *api) issuerOps() []*service.Operation {
	return []*service.Operation{
		iamOp("EnableOutboundWebIdentityFederation",
			service.Op[wire.EnableOutboundWebIdentityFederationRequest, wire.EnableOutboundWebIdentityFederationResponse]{
				Once: true, Write: a.enableIssuer,
				Repeat: func(r *service.Request, _ *fsm.IdempotencyRecord) (*wire.EnableOutboundWebIdentityFederationResponse, error) {
					return &wire.EnableOutboundWebIdentityFederationResponse{IssuerIdentifier: &accountOf(r).Issuer.URL}, nil
				},
			}),
		iamOp("DisableOutboundWebIdentityFederation", service.Op[wire.DisableOutboundWebIdentityFederationRequest, service.None]{
			Once: true, Write: disableIssuer,
		}),
		iamOp("GetOutboundWebIdentityFederationInfo",
			service.Op[wire.GetOutboundWebIdentityFederationInfoRequest, wire.GetOutboundWebIdentityFederationInfoResponse]{
				Read: getIssuerInfo,
			}),
		service.Op[admin.GetIssuerRequest, admin.GetIssuerResponse]{
			Read: getIssuer,
		}.Serve(admin.GetIssuer),
		service.Op[admin.GetIssuerRequest, admin.GetIssuerKeysResponse]{
			Read: getIssuerKeys,
		}.Serve(admin.GetIssuerKeys),
	}
}

// issuerKeyPurpose is the purpose under which the private keys of issuers are sealed, with
// <account>/<id of the key> as name.
const issuerKeyPurpose = "kmsd/issuer-key/v1"

// tokenAlgorithms lists the algorithms that tokens are signed with, and tokenKeys gives the key
// type for each.
var (
	tokenAlgorithms = []string{"RS256", "ES384"}
	tokenKeys       = map[string]struct {
		spec    awstypes.KeySpec
		signing awstypes.SigningAlgorithm
	}{"RS256": {awstypes.RSA2048, awstypes.RSASSAPKCS1SHA256}, "ES384": {awstypes.ECCNistP384, awstypes.ECDSASHA384}}
)

// issuerStateError returns an error that reports the state of the account's issuer.
func issuerStateError(code, state string, r *service.Request) error {
	return &awstypes.Error{Code: code, Message: "Outbound identity federation is " + state + " for account " + r.Principal.Account}
}

// enableIssuer generates new keys each time, so that an account can replace its keys.
func (a *api) enableIssuer(
	ctx context.Context, r *service.Request, _ *wire.EnableOutboundWebIdentityFederationRequest,
) (fsm.Args, *wire.EnableOutboundWebIdentityFederationResponse, error) {
	account := accountOf(r)
	if account.Issuer.Enabled() {
		return nil, nil, issuerStateError(awstypes.CodeFeatureEnabled, "already enabled", r)
	}
	address, err := issuerURL(&r.Source, account.ID)
	if err != nil {
		return nil, nil, err
	}
	keys, err := service.Heavy(ctx, r, func() ([]fsm.IssuerKey, error) { return a.newIssuerKeys(account.ID) })
	if err != nil {
		return nil, nil, err
	}
	r.Record.ResponseElements.String("issuerIdentifier", address)
	return fsm.SetIssuer{Account: account.ID, URL: address, Keys: keys}, &wire.EnableOutboundWebIdentityFederationResponse{IssuerIdentifier: &address}, nil
}

// maxHost is the maximum length of a host name with a port.
const maxHost = 253 + len(":65535")

// issuerURL builds the issuer's URL from the request's Host header, which the signature covers. A
// false host harms no other account, because the path and the keys are the account's own. Requests
// arrive as plain HTTP if a load balancer terminates TLS, so the scheme is http only for a loopback
// host.
func issuerURL(from *awstypes.Source, account string) (string, error) {
	host := strings.ToLower(from.Host)
	u, err := url.Parse("https://" + host)
	if err != nil || u.Host != host || u.Hostname() == "" || len(host) > maxHost {
		return "", invalid("The Host header of the request cannot be part of an issuer's URL.")
	}
	if address, _ := netip.ParseAddr(u.Hostname()); from.TLSVersion == "" && (address.IsLoopback() || u.Hostname() == "localhost") {
		u.Scheme = "http"
	}
	u.Path = admin.IssuersPath + account
	return u.String(), nil
}

func (a *api) newIssuerKeys(account string) (keys []fsm.IssuerKey, err error) {
	for _, algorithm := range tokenAlgorithms {
		secret, public, err := crypto.GenerateKey(tokenKeys[algorithm].spec)
		if err != nil {
			return nil, err
		}
		id := service.NewUUID()
		sealed, err := a.keyring.Seal(issuerKeyPurpose, account+"/"+id, secret)
		crypto.Wipe(secret)
		if err != nil {
			return nil, err
		}
		keys = append(keys, fsm.IssuerKey{ID: id, Algorithm: algorithm, Public: public, Sealed: sealed})
	}
	return keys, nil
}

func disableIssuer(_ context.Context, r *service.Request, _ *wire.DisableOutboundWebIdentityFederationRequest) (fsm.Args, *service.None, error) {
	account := accountOf(r)
	if !account.Issuer.Enabled() {
		return nil, nil, issuerStateError(awstypes.CodeFeatureDisabled, "already disabled", r)
	}
	return fsm.SetIssuer{Account: account.ID, URL: account.Issuer.URL}, nil, nil
}

func getIssuerInfo(
	_ context.Context, r *service.Request, _ *wire.GetOutboundWebIdentityFederationInfoRequest,
) (*wire.GetOutboundWebIdentityFederationInfoResponse, error) {
	issuer := accountOf(r).Issuer
	if !issuer.Enabled() {
		return nil, issuerStateError(awstypes.CodeFeatureDisabled, "disabled", r)
	}
	return &wire.GetOutboundWebIdentityFederationInfoResponse{IssuerIdentifier: &issuer.URL, JwtVendingEnabled: new(true)}, nil
}

// publicIssuer returns an account's issuer to an unauthenticated caller. An account without an
// issuer gets the same error as a nonexistent account. The issuer of a closed account has no keys:
// an empty key set makes relying parties drop their cached keys, and an error might not.
func publicIssuer(r *service.Request, id string) (*fsm.Issuer, error) {
	if r.View == nil {
		return nil, awstypes.ErrUnavailable
	}
	switch account, ok := r.View.Account(id); {
	case !ok || account.Issuer == nil:
		return nil, &awstypes.Error{Code: awstypes.CodeNotFound, Message: "There is no such issuer."}
	case account.Status != fsm.StatusActive:
		return &fsm.Issuer{URL: account.Issuer.URL}, nil
	default:
		return account.Issuer, nil
	}
}

func getIssuer(_ context.Context, r *service.Request, in *admin.GetIssuerRequest) (*admin.GetIssuerResponse, error) {
	issuer, err := publicIssuer(r, in.AccountID)
	if err != nil {
		return nil, err
	}
	return &admin.GetIssuerResponse{
		Issuer: issuer.URL, Keys: issuer.URL + admin.IssuerKeysPath, Algorithms: tokenAlgorithms,
		ResponseTypes: []string{"id_token"}, SubjectTypes: []string{"public"},
	}, nil
}

func getIssuerKeys(_ context.Context, r *service.Request, in *admin.GetIssuerRequest) (*admin.GetIssuerKeysResponse, error) {
	issuer, err := publicIssuer(r, in.AccountID)
	if err != nil {
		return nil, err
	}
	out := &admin.GetIssuerKeysResponse{Keys: []map[string]string{}}
	for _, key := range issuer.Published(r.Now) {
		shown, err := webidentity.PublicKey(key.ID, key.Algorithm, key.Public)
		if err != nil {
			return nil, err
		}
		out.Keys = append(out.Keys, shown)
	}
	return out, nil
}
