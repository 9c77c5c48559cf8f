package model_test

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// grant models a grant (AWS KMS: "Grants in AWS KMS").
type grant struct {
	id, token         string
	key               *grantKey
	grantee, retiring string // ARNs
	operations        []string
	kind              string // "", "EncryptionContextEquals" or "EncryptionContextSubset"
	context           map[string]string
	name, issuer      string
	over              bool
}

type grantKey struct {
	id       string
	disabled bool
}

// same reports whether two grants differ only in ID and token.
func (g *grant) same(h *grant) bool {
	return g.key == h.key && g.grantee == h.grantee && g.retiring == h.retiring && slices.Equal(g.operations, h.operations) && g.kind == h.kind &&
		maps.Equal(g.context, h.context) && g.name == h.name && g.issuer == h.issuer
}

func (g *grant) permits(op string) bool { return slices.Contains(g.operations, op) }

// allowsContext reports whether a call with the context is within the grant's constraint.
func (g *grant) allowsContext(context map[string]string) bool {
	switch g.kind {
	case "EncryptionContextEquals":
		return maps.Equal(g.context, context)
	case "EncryptionContextSubset":
		return includes(context, g.context)
	}
	return true
}

func includes(all, some map[string]string) bool {
	for k, v := range some {
		if has, ok := all[k]; !ok || has != v {
			return false
		}
	}
	return true
}

// covers reports whether the grant lets its grantee create child, which must have no additional
// operations and no looser constraint.
func (g *grant) covers(child *grant) bool {
	for _, op := range append([]string{"CreateGrant"}, child.operations...) {
		if !g.permits(op) {
			return false
		}
	}
	switch g.kind {
	case "EncryptionContextEquals":
		return child.kind == g.kind && maps.Equal(child.context, g.context)
	case "EncryptionContextSubset":
		return child.kind != "" && includes(child.context, g.context)
	}
	return true
}

// mayRetire reports whether p may retire the grant.
func (g *grant) mayRetire(p *principal) bool {
	return p.root && (p.account == testkit.Account || p.account == g.issuer) || p.matchesARN(g.retiring, g.issuer) || g.permits("RetireGrant") && p.matchesARN(g.grantee, g.issuer)
}

func (g *grant) String() string {
	return fmt.Sprintf("%.6s on %.8s to %s, %s, %v %s %v %q", g.id, g.key.id, g.grantee, g.retiring, g.operations, g.kind, g.context, g.name)
}
