package testkit

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// Policies that releases up to cluster version 5 stored, and that have one finding each.
const (
	// AnyPrincipalTrust is a trust policy with the finding any-principal.
	AnyPrincipalTrust = `{"Version":"2012-10-17","Statement":{"Sid":"All","Effect":"Allow","Principal":"*","Action":"sts:AssumeRole"}}`
	// MalformedARNPolicy is an identity policy with the finding malformed-arn in its second statement.
	MalformedARNPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"kms:*","Resource":"*"},` +
		`{"Sid":"Typo","Effect":"Deny","Action":"kms:Decrypt","Resource":"*","Condition":{"ArnLike":{"aws:PrincipalArn":"role/intern"}}}]}`
	// RotationKeyPolicy is a key policy with the finding parameter-default in its second statement.
	RotationKeyPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"*"},"Action":"kms:*","Resource":"*"},` +
		`{"Effect":"Deny","Principal":"*","Action":"kms:EnableKeyRotation","Resource":"*",` +
		`"Condition":{"NumericGreaterThan":{"kms:RotationPeriodInDays":"100"}}}]}`
)

// StoreOutdated stores one affected item of each kind, and an unaffected one beside most of them. It
// applies the log commands that releases up to cluster version 5 proposed, because today's API refuses
// some of the items. It returns the findings as "account resource kind name statement code", sorted;
// the statement is -1 where there is none.
func (s *Solo) StoreOutdated(t testing.TB) []string {
	t.Helper()
	s.NewUser(t, Account, "fine", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:*","Resource":"*"}}`)
	s.NewIdentity(t, fsm.KindUser, Account, "/eng/ana", MalformedARNPolicy)
	s.NewIdentity(t, fsm.KindGroup, Account, "interns", MalformedARNPolicy)
	s.SetTrust(t, s.NewIdentity(t, fsm.KindRole, Account, "open", MalformedARNPolicy).ID, AnyPrincipalTrust)
	ci := s.NewIdentity(t, fsm.KindRole, OtherAccount, "ci")
	s.SetTrust(t, ci.ID, `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:AssumeRoleWithWebIdentity",`+
		`"Principal":{"Federated":"arn:aws:iam::`+OtherAccount+`:oidc-provider/token.actions.githubusercontent.com"}}}`)
	for _, url := range []string{"idp.example.com/a", "idp.example.com/A", "idp.example.com/b", "idp.example.org", "idp.example.org:8443", "sts"} {
		s.Apply(t, fsm.CreateOpenIDProvider{Provider: fsm.OpenIDProvider{Account: OtherAccount, URL: url}})
	}
	s.storeOutdatedVersion(t)
	key := Account + " " + s.storeOutdatedKeys(t, ci)
	const own, other = Account + " arn:aws:iam::" + Account, OtherAccount + " arn:aws:iam::" + OtherAccount
	return []string{
		own + ":group/interns inline-policy inline0 1 malformed-arn",
		own + ":policy/versions policy-version v1 1 malformed-arn",
		own + ":role/open inline-policy inline0 1 malformed-arn",
		own + ":role/open trust-policy  0 any-principal",
		own + ":user/eng/ana inline-policy inline0 1 malformed-arn",
		key + " grant " + fmt.Sprintf("%064d", 1) + " -1 grant-cross-account",
		key + " key-policy  1 parameter-default",
		Account + " arn:aws:kmsd::" + Account + ":key-store/denied key-store  -1 key-store-deny",
		other + ":oidc-provider/idp.example.com/A oidc-provider  -1 ambiguous-provider",
		other + ":oidc-provider/idp.example.com/a oidc-provider  -1 ambiguous-provider",
		other + ":oidc-provider/idp.example.org oidc-provider  -1 ambiguous-provider",
		other + ":oidc-provider/sts oidc-provider  -1 ambiguous-provider",
		other + ":role/ci trust-policy  0 shared-issuer-without-subject",
	}
}

// storeOutdatedVersion stores a managed policy whose only finding is in a version that is not the default.
func (s *Solo) storeOutdatedVersion(t testing.TB) {
	t.Helper()
	const fine = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:ListKeys","Resource":"*"}}`
	arn := s.NewManagedPolicy(t, Account, "versions", MalformedARNPolicy)
	stored, _ := s.Machine.View().ManagedPolicy(arn)
	p := *stored
	p.Versions = []fsm.PolicyVersion{p.Versions[0], {ID: "v2", Hash: sha256.Sum256([]byte(fine)), Created: p.Created}}
	p.ModIndex, p.Default, p.Made = 0, "v2", 2
	s.Apply(t, fsm.SetManagedPolicy{Policy: p, Texts: []string{fine}})
}

// storeOutdatedKeys stores keys, grants and key stores, and returns the ARN of the key with findings.
func (s *Solo) storeOutdatedKeys(t testing.TB, foreign *fsm.Identity) string {
	t.Helper()
	const region = "eu-west-1"
	key := s.NewKeyOf(t, Root.In(region))
	s.Apply(t, fsm.PutKeyPolicy{Account: Account, Region: region, KeyID: key, Policy: RotationKeyPolicy})
	for n, grantee := range []string{Account, foreign.ID} {
		s.Apply(t, fsm.CreateGrant{Grant: fsm.Grant{
			Account: Account, Region: region, KeyID: key, ID: fmt.Sprintf("%064d", n),
			Grantee: grantee, Issuer: Account, Operations: awstypes.AllGrantOperations,
		}})
	}
	denied := s.NewKey(t)
	for name, id := range map[string]string{"denied": denied, "fine": s.NewKey(t)} {
		if a := s.Admin(t, Root, "CreateKeyStore", `{"name":"`+name+`","keys":["`+ARN(id)+`"]}`); a.Refusal != nil || a.Err != nil {
			t.Fatalf("CreateKeyStore: %v, %v", a.Refusal, a.Err)
		}
	}
	s.Apply(t, fsm.PutKeyPolicy{Account: Account, Region: Region, KeyID: denied,
		Policy: `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Principal":"*","Action":"kms:Decrypt","Resource":"*"}}`})
	return awstypes.KeyARN(region, Account, key)
}
