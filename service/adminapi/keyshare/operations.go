// Package keyshare implements the admin API's operations that share a key. A share is a statement of the key
// policy that only this package composes. See DESIGN.md.
//
// Trust: a caller who may change shares could store the same policy with PutKeyPolicy, unless kmsd:AppShare limits
// it to applications. The check tells such a caller what the account's principals may do with the key. Of other
// accounts, only their existence is disclosed.
package keyshare

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	getKeyPolicy = "kms:GetKeyPolicy"
	putKeyPolicy = "kms:PutKeyPolicy"
	policyName   = "default"
)

// Operations returns the descriptors of the operations.
func Operations() []*service.Operation {
	return []*service.Operation{
		service.Op[admin.ListKeySharesRequest, admin.ListKeySharesResponse]{
			Quota: "GetKeyPolicy",
			Keys: onPolicy(service.KeyTraits{Action: getKeyPolicy}, func(in *admin.ListKeySharesRequest) *admin.ChangeKeySharesRequest {
				return &admin.ChangeKeySharesRequest{KeyID: in.KeyID}
			}),
			Params: func(in *admin.ListKeySharesRequest, p *audit.Params) { p.String("keyId", in.KeyID) },
			Read:   listShares,
		}.Serve(admin.ListKeyShares),
		service.Op[admin.ChangeKeySharesRequest, admin.ChangeKeySharesResponse]{
			Quota: "PutKeyPolicy", AuditedAs: "PutKeyPolicy",
			Keys: onPolicy(service.KeyTraits{Action: putKeyPolicy}, func(in *admin.ChangeKeySharesRequest) *admin.ChangeKeySharesRequest { return in }),
			Params: func(in *admin.ChangeKeySharesRequest, p *audit.Params) {
				changeParams(in, p)
				p.String("policyName", policyName)
				p.Bool("bypassPolicyLockoutSafetyCheck", false)
			},
			Write: changeShares,
			Repeat: func(*service.Request, *fsm.IdempotencyRecord) (*admin.ChangeKeySharesResponse, error) {
				return new(admin.ChangeKeySharesResponse), nil
			},
		}.Serve(admin.ChangeKeyShares),
		service.Op[admin.CheckKeySharesRequest, admin.CheckKeySharesResponse]{
			Quota: "GetKeyPolicy",
			Keys: onPolicy(service.KeyTraits{Action: putKeyPolicy, OrExplain: true}, func(in *admin.CheckKeySharesRequest) *admin.ChangeKeySharesRequest {
				return &in.ChangeKeySharesRequest
			}),
			Params: func(in *admin.CheckKeySharesRequest, p *audit.Params) { changeParams(&in.ChangeKeySharesRequest, p) },
			Read:   checkShares,
		}.Serve(admin.CheckKeyShares),
	}
}

// onPolicy returns the key rule of KMS's operations on a key policy.
func onPolicy[In any](traits service.KeyTraits, change func(*In) *admin.ChangeKeySharesRequest) []service.KeyRule[In] {
	traits.States = service.AnyState
	conditions := func(in *In, key string) []string {
		switch {
		case key == "kms:policyname":
			return []string{policyName}
		case key == "kmsd:appshare" && isAppShare(change(in)):
			return []string{"true"}
		}
		return nil
	}
	id := func(in *In) string { return change(in).KeyID }
	return []service.KeyRule[In]{{KeyTraits: traits, ID: id, Conditions: conditions}}
}

// isAppShare reports whether a change gives nobody the key's administration, and names only applications. An ARN
// does not count, because it can be a person's.
func isAppShare(in *admin.ChangeKeySharesRequest) bool {
	mayBeOther := func(who admin.ShareHolder) bool {
		return who.Kind != admin.HolderApp || strings.Contains(who.Name, ":")
	}
	isAdmin := in.Level != nil && *in.Level == admin.LevelAdmin
	return !isAdmin && len(in.Who) > 0 && !slices.ContainsFunc(in.Who, mayBeOther)
}

func changeParams(in *admin.ChangeKeySharesRequest, p *audit.Params) {
	p.String("keyId", in.KeyID)
	p.Object("share", func(p *audit.Params) {
		p.Objects("who", len(in.Who), func(i int, p *audit.Params) {
			p.String("kind", in.Who[i].Kind)
			p.String("name", in.Who[i].Name)
		})
		p.OptString("level", in.Level)
		p.OptBool("remove", in.Remove)
	})
}

// openPolicy returns the policy of the call's key.
func openPolicy(r *service.Request) (*policy, error) {
	if r.Principal.Service != nil { // in KMS, the session does not have its role's permissions
		return nil, &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "Services cannot read or change shares."}
	}
	return readPolicy(r.View, r.Keys[0].Key), nil
}

func listShares(_ context.Context, r *service.Request, _ *admin.ListKeySharesRequest) (*admin.ListKeySharesResponse, error) {
	p, err := openPolicy(r)
	if err != nil {
		return nil, err
	}
	out := &admin.ListKeySharesResponse{Shares: []admin.KeyShare{}, Levels: levelsOf(p.key)}
	for _, s := range p.statements {
		if s.edited {
			out.Edited = append(out.Edited, s.Sid)
			continue
		}
		for _, id := range s.holders {
			if h, ok := p.holderOf(id); ok {
				out.Shares = append(out.Shares, admin.KeyShare{ShareHolder: h.ShareHolder, Level: s.level, GroupID: h.group, RunBy: h.runBy})
			}
		}
	}
	slices.SortFunc(out.Shares, func(a, b admin.KeyShare) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Level, b.Level))
	})
	out.Shares = slices.Compact(out.Shares) // a team is in two statements
	return out, nil
}

func invalid(format string, args ...any) error {
	return &awstypes.Error{Code: awstypes.CodeValidation, Message: fmt.Sprintf(format, args...)}
}
