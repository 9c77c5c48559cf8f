package adminapi

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	runtime "github.com/kmsd/kmsd/wire"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// network reads a network in CIDR notation (RFC 4632, RFC 4291 §2.3) and returns its
// canonical form: the bits after the prefix are zero. IPv4 inside IPv6 is refused, since
// the addresses of nodes are compared as IPv4.
func network(text string) (string, bool) {
	p, err := netip.ParsePrefix(text)
	if err != nil || p.Addr().Is4In6() {
		return "", false
	}
	return p.Masked().String(), true
}

func checkNetworks(in *wire.CreateJoinTokenRequest) error {
	for _, text := range in.CIDRs {
		if _, ok := network(text); !ok {
			return invalid("The value " + text + " at 'cidrs' is not a network in CIDR notation.")
		}
	}
	return nil
}

// createJoinToken creates a token. Only the response contains its text; the command contains a
// public key.
func (a *api) createJoinToken(_ context.Context, r *service.Request, in *wire.CreateJoinTokenRequest) (fsm.Args, *wire.CreateJoinTokenResponse, error) {
	uses, ttl := value(in.Uses, wire.DefaultTokenUses), value(in.TTLSeconds, wire.DefaultTokenTTL)
	spec := TokenSpec{Created: r.Now, Expires: r.Now + int64(ttl)*1000, Uses: uint32(uses), CreatedBy: r.Principal.ARN}
	if r.Principal.Type == awstypes.PrincipalLocalOperator {
		spec.CreatedBy = "uid " + r.Principal.UniqueID + " at an admin socket"
	}
	for _, text := range in.CIDRs {
		n, _ := network(text) // validated by checkNetworks
		spec.CIDRs = append(spec.CIDRs, n)
	}
	token, err := a.node.NewToken(r.View, spec)
	if err != nil {
		return nil, nil, err
	}
	r.Record.ResponseElements.String("tokenId", token.ID)
	r.Record.ResponseElements.Time("expires", spec.Expires)
	return token.Create, &wire.CreateJoinTokenResponse{
		TokenID: token.ID, Token: runtime.SensitiveString(token.Text), Expires: time.UnixMilli(spec.Expires).UTC(), Uses: uses,
	}, nil
}

func value(given *int, otherwise int) int {
	if given == nil {
		return otherwise
	}
	return *given
}

// repeatJoinToken handles a forwarded call that is retried because the first response was lost
// between nodes. The token's text was lost with it.
func repeatJoinToken(_ *service.Request, once *fsm.IdempotencyRecord) (*wire.CreateJoinTokenResponse, error) {
	return nil, &awstypes.Error{Code: awstypes.CodeInternal,
		Message: "The join token " + cmp.Or(createdID(once), "of this request") +
			" was created, but the response that contained it was lost. Create another one."}
}

// createdID returns the ID that an earlier command created.
func createdID(once *fsm.IdempotencyRecord) string {
	if len(once.IDs) == 0 {
		return ""
	}
	return once.IDs[0]
}

// tokenOps are the operations on join tokens that show no secret.
func tokenOps() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.ListJoinTokensRequest, wire.ListJoinTokensResponse]{
			Operator: "kmsd:ListJoinTokens",
			Params:   func(in *wire.ListJoinTokensRequest, p *audit.Params) { p.OptString("marker", in.Marker) },
			Read:     listJoinTokens,
		}.Serve(wire.ListJoinTokens),
		service.Op[wire.RevokeJoinTokenRequest, wire.RevokeJoinTokenResponse]{
			Operator: "kmsd:RevokeJoinToken",
			Params:   func(in *wire.RevokeJoinTokenRequest, p *audit.Params) { p.String("tokenId", in.TokenID) },
			Write:    revokeJoinToken,
			Repeat:   emptyResponse[wire.RevokeJoinTokenResponse],
		}.Serve(wire.RevokeJoinToken),
	}
}

// listJoinTokens omits tokens that are expired or used up.
func listJoinTokens(_ context.Context, r *service.Request, in *wire.ListJoinTokensRequest) (*wire.ListJoinTokensResponse, error) {
	out := new(wire.ListJoinTokensResponse)
	for _, t := range r.View.JoinTokens() {
		if t.Uses > 0 && t.Expires > r.Now {
			out.Tokens = append(out.Tokens, wire.JoinToken{
				TokenID: t.ID, CreatedBy: t.CreatedBy, Expires: time.UnixMilli(t.Expires).UTC(), Uses: int(t.Uses), CIDRs: t.CIDRs,
			})
		}
	}
	out.Tokens, out.NextMarker = pageAfter(out.Tokens, in.Marker, func(t *wire.JoinToken) string {
		return fmt.Sprintf("%016x-%s", t.Expires.UnixMilli(), t.TokenID)
	})
	return out, nil
}

// revokeJoinToken deletes a token, even if it is expired or used up.
func revokeJoinToken(_ context.Context, r *service.Request, in *wire.RevokeJoinTokenRequest) (fsm.Args, *wire.RevokeJoinTokenResponse, error) {
	if _, ok := r.View.JoinToken(in.TokenID); !ok {
		return nil, nil, &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The join token " + in.TokenID + " does not exist."}
	}
	return fsm.TokenDelete{ID: in.TokenID}, &wire.RevokeJoinTokenResponse{}, nil
}
