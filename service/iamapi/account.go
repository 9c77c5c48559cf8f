package iamapi

import (
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/policytext"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/iam"
)

// accountOps are the operations on the account itself.
func accountOps() []*service.Operation {
	return []*service.Operation{
		iamOp("CreateAccountAlias", service.Op[wire.CreateAccountAliasRequest, service.None]{
			Once: true, Params: named("accountAlias", func(in *wire.CreateAccountAliasRequest) string { return in.AccountAlias }),
			Write: createAccountAlias,
		}),
		iamOp("DeleteAccountAlias", service.Op[wire.DeleteAccountAliasRequest, service.None]{
			Once: true, Params: named("accountAlias", func(in *wire.DeleteAccountAliasRequest) string { return in.AccountAlias }),
			Write: deleteAccountAlias,
		}),
		iamOp("ListAccountAliases", service.Op[wire.ListAccountAliasesRequest, wire.ListAccountAliasesResponse]{
			Params: func(in *wire.ListAccountAliasesRequest, p *audit.Params) {
				pager{marker: in.Marker, maxItems: in.MaxItems}.record(p)
			},
			Read: func(_ context.Context, r *service.Request, _ *wire.ListAccountAliasesRequest) (*wire.ListAccountAliasesResponse, error) {
				out := &wire.ListAccountAliasesResponse{IsTruncated: new(false)}
				if alias := accountOf(r).Alias; alias != "" {
					out.AccountAliases = []string{alias}
				}
				return out, nil
			},
		}),
		iamOp("UpdateAccountPasswordPolicy", service.Op[wire.UpdateAccountPasswordPolicyRequest, service.None]{
			Params: passwordPolicyParams, Write: updateAccountPasswordPolicy,
		}),
		iamOp("GetAccountPasswordPolicy", service.Op[wire.GetAccountPasswordPolicyRequest, wire.GetAccountPasswordPolicyResponse]{
			Read: getAccountPasswordPolicy,
		}),
		iamOp("DeleteAccountPasswordPolicy", service.Op[wire.DeleteAccountPasswordPolicyRequest, service.None]{
			Once: true,
			Write: func(_ context.Context, r *service.Request, _ *wire.DeleteAccountPasswordPolicyRequest) (fsm.Args, *service.None, error) {
				a := accountOf(r)
				if a.Passwords == nil {
					return nil, nil, noSuch("The account policy with name PasswordPolicy cannot be found.")
				}
				return fsm.SetAccount{ID: a.ID, Alias: a.Alias}, nil, nil
			},
		}),
		iamOp("GetAccountSummary", service.Op[wire.GetAccountSummaryRequest, wire.GetAccountSummaryResponse]{Read: getAccountSummary}),
	}
}

// accountOf is the caller's account.
func accountOf(r *service.Request) *fsm.Account {
	a, ok := r.View.Account(r.Principal.Account)
	if !ok {
		panic("kmsd: a caller of an account that does not exist")
	}
	return a
}

// createAccountAlias replaces the alias that the account has (AWS IAM: "Create an account
// alias").
func createAccountAlias(_ context.Context, r *service.Request, in *wire.CreateAccountAliasRequest) (fsm.Args, *service.None, error) {
	a := accountOf(r)
	if a.Alias == in.AccountAlias {
		return nil, nil, &awstypes.Error{Code: awstypes.CodeEntityAlreadyExists, Message: "The account alias " + in.AccountAlias + " already exists."}
	}
	return fsm.SetAccount{ID: a.ID, Alias: in.AccountAlias, Passwords: a.Passwords}, nil, nil
}

func deleteAccountAlias(_ context.Context, r *service.Request, in *wire.DeleteAccountAliasRequest) (fsm.Args, *service.None, error) {
	a := accountOf(r)
	if a.Alias != in.AccountAlias {
		return nil, nil, noSuch("The account alias " + in.AccountAlias + " cannot be found.")
	}
	return fsm.SetAccount{ID: a.ID, Passwords: a.Passwords}, nil, nil
}

func passwordPolicyParams(in *wire.UpdateAccountPasswordPolicyRequest, p *audit.Params) {
	audit.OptInt(p, "minimumPasswordLength", in.MinimumPasswordLength)
	p.OptBool("requireSymbols", in.RequireSymbols)
	p.OptBool("requireNumbers", in.RequireNumbers)
	p.OptBool("requireUppercaseCharacters", in.RequireUppercaseCharacters)
	p.OptBool("requireLowercaseCharacters", in.RequireLowercaseCharacters)
	p.OptBool("allowUsersToChangePassword", in.AllowUsersToChangePassword)
	audit.OptInt(p, "maxPasswordAge", in.MaxPasswordAge)
	audit.OptInt(p, "passwordReusePrevention", in.PasswordReusePrevention)
	p.OptBool("hardExpiry", in.HardExpiry)
}

// defaultPasswordLength is the minimum password length if the account does not set one (AWS IAM:
// UpdateAccountPasswordPolicy).
const defaultPasswordLength = 6

// updateAccountPasswordPolicy replaces the whole policy: omitted parameters get their default
// values.
func updateAccountPasswordPolicy(_ context.Context, r *service.Request, in *wire.UpdateAccountPasswordPolicyRequest) (fsm.Args, *service.None, error) {
	a := accountOf(r)
	policy := &fsm.PasswordPolicy{
		MinLength: uint32(or(in.MinimumPasswordLength, defaultPasswordLength)),
		MaxAge:    uint32(or(in.MaxPasswordAge, 0)), Reuse: uint32(or(in.PasswordReusePrevention, 0)),
		Symbols: or(in.RequireSymbols, false), Numbers: or(in.RequireNumbers, false), Uppercase: or(in.RequireUppercaseCharacters, false),
		Lowercase: or(in.RequireLowercaseCharacters, false), UsersChange: or(in.AllowUsersToChangePassword, false), HardExpiry: in.HardExpiry,
	}
	return fsm.SetAccount{ID: a.ID, Alias: a.Alias, Passwords: policy}, nil, nil
}

// or returns a parameter's value, or the given default if it is absent.
func or[T any](value *T, absent T) T {
	if value == nil {
		return absent
	}
	return *value
}

func getAccountPasswordPolicy(_ context.Context, r *service.Request, _ *wire.GetAccountPasswordPolicyRequest) (*wire.GetAccountPasswordPolicyResponse, error) {
	p := accountOf(r).Passwords
	if p == nil {
		return nil, noSuch("The Password Policy with domain name " + r.Principal.Account + " cannot be found.")
	}
	shown := &wire.PasswordPolicy{
		MinimumPasswordLength: new(int(p.MinLength)), RequireSymbols: &p.Symbols, RequireNumbers: &p.Numbers, RequireUppercaseCharacters: &p.Uppercase,
		RequireLowercaseCharacters: &p.Lowercase, AllowUsersToChangePassword: &p.UsersChange, ExpirePasswords: new(p.MaxAge > 0), HardExpiry: p.HardExpiry,
	}
	if p.MaxAge > 0 {
		shown.MaxPasswordAge = new(int(p.MaxAge))
	}
	if p.Reuse > 0 {
		shown.PasswordReusePrevention = new(int(p.Reuse))
	}
	return &wire.GetAccountPasswordPolicyResponse{PasswordPolicy: shown}, nil
}

// countBatchSize is how many records GetAccountSummary reads at a time.
const countBatchSize = 1000

// getAccountSummary counts the account's resources, and returns the quotas that are
// enforced.
func getAccountSummary(_ context.Context, r *service.Request, _ *wire.GetAccountSummaryRequest) (*wire.GetAccountSummaryResponse, error) {
	account := r.Principal.Account
	versions := 0
	policies := tally(ownPolicies(r), policyKey, func(p *fsm.ManagedPolicy) { versions += len(p.Versions) })
	return &wire.GetAccountSummaryResponse{SummaryMap: map[string]int{
		"Users": tally(all(r, fsm.KindUser), nameKey, nil), "Groups": tally(all(r, fsm.KindGroup), nameKey, nil),
		"Roles":    tally(all(r, fsm.KindRole), nameKey, nil),
		"Policies": policies, "PolicyVersionsInUse": versions, "InstanceProfiles": tally(allProfiles(r), profileKey, nil),
		"Providers":              len(r.View.OpenIDProviders(account)) + len(r.View.SAMLProviders(account)),
		"AccessKeysPerUserQuota": 2, "GroupsPerUserQuota": 10, "VersionsPerPolicyQuota": 5,
		"AttachedPoliciesPerUserQuota": 10, "AttachedPoliciesPerGroupQuota": 10, "AttachedPoliciesPerRoleQuota": 10,
		"AssumeRolePolicySizeQuota": policytext.MaxTrustSize, "PolicySizeQuota": maxManagedPolicy,
		"UserPolicySizeQuota": inlineSizes[fsm.KindUser], "GroupPolicySizeQuota": inlineSizes[fsm.KindGroup], "RolePolicySizeQuota": inlineSizes[fsm.KindRole],
		"AccountMFAEnabled": 0, "MFADevices": 0, "MFADevicesInUse": 0, "ServerCertificates": 0,
		"AccountPasswordPresent": 0, "AccountSigningCertificatesPresent": 0,
		"AccountAccessKeysPresent": min(1, len(r.View.AccessKeys(account, awstypes.PrincipalRoot, account))),
	}}, nil
}

// tally counts the elements of a source. If each is not nil, it is called for every element.
func tally[E any](next source[E], cursor func(E) string, each func(E)) (n int) {
	for after, more := "", true; more; {
		var found []E
		found, more = next(after, countBatchSize)
		for _, e := range found {
			after = cursor(e)
			if each != nil {
				each(e)
			}
		}
		n += len(found)
	}
	return n
}
