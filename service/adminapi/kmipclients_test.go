package adminapi_test

import (
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service/kmipapi/kmipcert"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const oneDay = 24 * time.Hour

// sharedKMIPAuthority saves each test the generation of an RSA key.
var sharedKMIPAuthority = sync.OnceValues(func() (*kmipcert.Authority, error) { return kmipcert.NewAuthority(time.Now()) })

func addKMIPAuthority(t *testing.T, s *testkit.Solo) {
	t.Helper()
	authority, err := sharedKMIPAuthority()
	if err != nil {
		t.Fatal(err)
	}
	sealed, err := authority.Seal(s.Keyring)
	if err != nil {
		t.Fatal(err)
	}
	s.Apply(t, fsm.SetKMIPAuthority{Authority: fsm.KMIPAuthority{Current: *sealed}})
}

// kmipAccount is an account with a key and the role "app".
type kmipAccount struct {
	*testkit.Solo
	t       *testing.T
	id, key string
	root    testkit.Caller
	role    *fsm.Identity
}

func newKMIPAccounts(t *testing.T) (own, other *kmipAccount) {
	s := testkit.Start(t)
	addKMIPAuthority(t, s)
	own = &kmipAccount{s, t, testkit.Account, testkit.ARN(s.NewKey(t)), testkit.Root, s.NewIdentity(t, fsm.KindRole, testkit.Account, "app")}
	other = &kmipAccount{s, t, testkit.OtherAccount, testkit.OtherARN(s.NewKeyOf(t, testkit.Other)), testkit.Other,
		s.NewIdentity(t, fsm.KindRole, testkit.OtherAccount, "app")}
	own.trust(kmipStatement("Allow", ""))
	other.trust(kmipStatement("Allow", ""))
	return own, other
}

// keyPair is a client's signing request and the fingerprint of its key.
type keyPair struct {
	csr         string
	fingerprint [32]byte
}

func (k keyPair) hex() string { return hex.EncodeToString(k.fingerprint[:]) }

func (a *kmipAccount) newPair(name string) keyPair {
	key := fakeissuer.NewECKey(a.t, elliptic.P256())
	csr, err := kmipcert.NewRequest(key, a.id, name)
	if err != nil {
		a.t.Fatal(err)
	}
	public, _ := x509.MarshalPKIXPublicKey(key.Public())
	return keyPair{csr, sha256.Sum256(public)}
}

// call calls the operation VERBKMIPClient.
func (a *kmipAccount) call(who testkit.Caller, verb string, body obj) testkit.Answer {
	text, _ := json.Marshal(body)
	return a.Admin(a.t, who, verb+"KMIPClient", string(text))
}

func (a *kmipAccount) creation(name string, pair keyPair, more obj) obj {
	body := obj{"name": name, "role": "app", "key": a.key, "csr": pair.csr}
	maps.Copy(body, more)
	return body
}

func (a *kmipAccount) create(name string, more obj) keyPair {
	a.t.Helper()
	pair := a.newPair(name)
	wantOK(a.t, a.call(a.root, "Create", a.creation(name, pair, more)))
	return pair
}

// accepted reports for each key pair whether it authenticates.
func (a *kmipAccount) accepted(pairs ...keyPair) (out []bool) {
	for _, pair := range pairs {
		_, _, ok := session(a.t, a.Solo).KMIPCaller(pair.fingerprint)
		out = append(out, ok)
	}
	return out
}

func certifiedKey(t *testing.T, a testkit.Answer) [32]byte {
	t.Helper()
	wantOK(t, a)
	block, _ := pem.Decode([]byte(a.Body["certificate"].(string)))
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	return sha256.Sum256(cert.RawSubjectPublicKeyInfo)
}

func TestKMIPClientIsASessionOfItsRole(t *testing.T) {
	t.Parallel()
	a, other := newKMIPAccounts(t)
	pair := a.newPair("db")
	for range 2 { // the second is the SDK's retry
		got := a.call(a.root.As("one call"), "Create", a.creation("db", pair, obj{"product": "pg_tde"}))
		wantSame(t, certifiedKey(t, got), pair.fingerprint)
		wantSame(t, a.Record(t, got)["responseElements"], any(obj{"fingerprint": pair.hex()}))
	}
	wantRefusal(t, a.call(a.root, "Create", a.creation("db", pair, nil)), "AlreadyExistsException", "The KMIP client db already exists.")
	p, _, _ := session(t, a.Solo).KMIPCaller(pair.fingerprint)
	wantSame(t, []string{p.ARN, p.RoleID}, []string{"arn:aws:sts::111122223333:assumed-role/app/db", a.role.ID})
	if _, _, ok := session(t, a.Solo).Secret(p.AccessKeyID, ""); ok {
		t.Error("the client's ID is accepted in a signature")
	}
	wantSame(t, a.Admin(t, a.root, "ListKMIPClients", "").Body, obj{"clients": []any{obj{
		"name": "db", "arn": "arn:aws:kmsd::111122223333:kmip-client/db", "region": testkit.Region, "group": "db", "key": a.key,
		"role": "arn:aws:iam::111122223333:role/app", "product": "pg_tde", "created": "2026-11-24T12:00:00.345Z",
		"certificates": []any{obj{"fingerprint": pair.hex(), "issued": "2026-11-24T12:00:00.345Z", "expires": "2028-11-23T12:00:00Z"}},
	}}})
	wantSame(t, a.Admin(t, other.root, "ListKMIPClients", "").Body, obj{"clients": []any{}})
}

func TestKMIPClientEnds(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*kmipAccount){
		"revoked": func(a *kmipAccount) { wantOK(a.t, a.call(a.root, "Revoke", obj{"name": "db"})) },
		"expired": func(a *kmipAccount) { a.Advance(730 * oneDay) },
		"closed": func(a *kmipAccount) {
			wantOK(a.t, a.Admin(a.t, testkit.Root, "CloseAccount", `{"accountId":"`+a.id+`"}`))
		},
		"role recreated": func(a *kmipAccount) {
			wantOK(a.t, a.Raw(a.t, a.root, "iam", "DeleteRole", "RoleName=app"))
			a.NewIdentity(a.t, fsm.KindRole, a.id, "app")
			wantRefusal(a.t, a.call(a.root, "Renew", obj{"name": "db"}), "ConflictException",
				"The role of the KMIP client db was deleted. Revoke the client and create it again.")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, a := newKMIPAccounts(t)
			pair := a.create("db", nil)
			wantSame(t, a.accepted(pair), []bool{true})
			end(a)
			wantSame(t, a.accepted(pair), []bool{false})
		})
	}
}

func TestKMIPRenewalCutsNobodyOff(t *testing.T) {
	t.Parallel()
	a, _ := newKMIPAccounts(t)
	first, second, third := a.create("db", obj{"days": 10}), a.newPair("db"), a.newPair("db")
	renew := func(body obj) testkit.Answer { body["name"] = "db"; return a.call(a.root, "Renew", body) }
	wantSame(t, certifiedKey(t, renew(obj{"days": 1})), first.fingerprint)
	wantSame(t, certifiedKey(t, renew(obj{"csr": second.csr})), second.fingerprint)
	a.Advance(9 * oneDay)
	wantRefusal(t, renew(obj{"csr": third.csr}), "LimitExceededException", "The KMIP client db has two key pairs. Revoke the one that it does not use first.")
	wantSame(t, a.accepted(first, second, third), []bool{true, true, false})

	a.Advance(oneDay)
	wantSame(t, a.accepted(first), []bool{false})
	wantSame(t, certifiedKey(t, renew(obj{"fingerprint": first.hex(), "days": 1})), first.fingerprint)
	wantSame(t, a.accepted(first), []bool{true})
	a.Advance(oneDay)
	wantSame(t, certifiedKey(t, renew(obj{"csr": third.csr})), third.fingerprint) // it replaces the expired one

	wantOK(t, a.call(a.root, "Revoke", obj{"name": "db", "fingerprint": second.hex()}))
	wantRefusal(t, renew(obj{"fingerprint": second.hex()}), "NotFoundException", "The KMIP client db has no key pair with the fingerprint "+second.hex()+".")
	wantRefusal(t, a.call(a.root, "Revoke", obj{"name": "db", "fingerprint": third.hex()}), "ConflictException",
		"This is the client's only key pair. Add another one first, or revoke the whole client.")
	wantSame(t, a.accepted(first, second, third), []bool{false, false, true})
}

// A certificate gives the role's permissions and the group's objects, so each needs a permission.
func TestKMIPCertificatePermissions(t *testing.T) {
	t.Parallel()
	a, _ := newKMIPAccounts(t)
	const (
		manage = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kmsd:*KMIPClient","Resource":"arn:aws:kmsd::111122223333:kmip-client/*"}}`
		pass   = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"iam:PassRole","Resource":"arn:aws:iam::111122223333:role/app",` +
			`"Condition":{"StringEquals":{"iam:PassedToService":"kmip.amazonaws.com"}}}}`
		group = "arn:aws:kmsd:" + testkit.Region + ":111122223333:kmip-group/"
		join  = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kmsd:JoinKMIPGroup","Resource":"` + group + `db"}}`
	)
	denied := func(got testkit.Answer, user, action, resource string) {
		t.Helper()
		wantRefusal(t, got, "AccessDeniedException", "User: arn:aws:iam::111122223333:user/"+user+" is not authorized to perform: "+action+
			" on resource: "+resource+" because no identity-based policy allows the "+action+" action")
	}
	noPass, _ := a.NewUser(t, a.id, "no-pass", manage, join)
	noJoin, _ := a.NewUser(t, a.id, "no-join", manage, pass)
	admin, _ := a.NewUser(t, a.id, "admin", manage, pass, join)
	for _, c := range []struct {
		verb string
		body obj
	}{{"Create", a.creation("db", a.newPair("db"), nil)}, {"Renew", obj{"name": "db", "csr": a.newPair("db").csr}}} {
		denied(a.call(noPass, c.verb, c.body), "no-pass", "iam:PassRole", a.role.ARN())
		denied(a.call(noJoin, c.verb, c.body), "no-join", "kmsd:JoinKMIPGroup", group+"db")
		wantOK(t, a.call(admin, c.verb, c.body))
	}
	pair := a.newPair("spy")
	denied(a.call(admin, "Create", a.creation("spy", pair, obj{"group": "payroll"})), "admin", "kmsd:JoinKMIPGroup", group+"payroll")
	denied(a.call(admin, "Create", a.creation("spy", pair, obj{"role": "missing"})), "admin", "iam:PassRole", "arn:aws:iam::111122223333:role/missing")
}

// Not even the operator account's root user reaches another account.
func TestKMIPClientsStayInTheirAccount(t *testing.T) {
	t.Parallel()
	a, other := newKMIPAccounts(t)
	theirs, pair := other.create("db", nil), a.newPair("db")
	create := func(pair keyPair, more obj) testkit.Answer {
		return a.call(a.root, "Create", a.creation("db", pair, more))
	}
	wantRefusal(t, create(pair, obj{"role": other.role.ARN()}), "NotFoundException", "The account 111122223333 has no role '"+other.role.ARN()+"'.")
	wantRefusal(t, create(pair, obj{"key": other.key}), "NotFoundException", "The account 111122223333 has no such key.")
	for _, verb := range []string{"Renew", "Revoke"} {
		wantRefusal(t, a.call(a.root, verb, obj{"name": "db"}), "NotFoundException", "The KMIP client db does not exist.")
	}
	wantOK(t, other.call(other.root, "Revoke", obj{"name": "db"}))
	wantRefusal(t, create(theirs, nil), "ValidationException", "The signing request must have the subject /O=111122223333/CN=db.")
	wantOK(t, create(pair, obj{"role": a.role.ARN()}))
}

func TestKMIPClientBadInput(t *testing.T) {
	t.Parallel()
	a, _ := newKMIPAccounts(t)
	a.create("replica", obj{"group": "db"})
	pair := a.newPair("db")
	signing := testkit.ARN(a.Must(t, "CreateKey", obj{"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"})["KeyMetadata"].(obj)["KeyId"].(string))
	before := a.Machine.Digest()
	for code, changes := range map[string][]obj{
		"ConflictException":             {nil}, // the group is in use, and the request does not name it
		"UnsupportedOperationException": {{"group": "db", "key": signing}},
		"ValidationException": {
			{"name": ".."}, {"name": "a/b"}, {"group": "*"}, {"days": 0}, {"days": 3651}, {"key": "alias/db"}, {"group": "db", "csr": "text"},
		},
	} {
		for _, change := range changes {
			if got := a.call(a.root, "Create", a.creation("db", pair, change)).Refusal; got == nil || got.Code != code {
				t.Errorf("%v: got %v, want %s", change, got, code)
			}
		}
	}
	wantSame(t, a.Machine.Digest(), before)
}

func TestKMIPClientPages(t *testing.T) {
	t.Parallel()
	a, _ := newKMIPAccounts(t)
	for i := range 101 {
		a.Apply(t, fsm.CreateKMIPClient{Client: fsm.KMIPClient{
			Account: a.id, Name: fmt.Sprintf("c%03d", i), Region: testkit.Region, Group: "g", Key: a.key, RoleID: a.role.ID,
			Certificates: []fsm.KMIPCertificate{{PublicKey: []byte{byte(i)}, Issued: 1, Expires: 2}},
		}})
	}
	first := a.Admin(t, a.root, "ListKMIPClients", "").Body
	second := a.Admin(t, a.root, "ListKMIPClients", `{"marker":"`+first["nextMarker"].(string)+`"}`).Body
	wantSame(t, []any{len(first["clients"].([]any)), second["clients"].([]any)[0].(obj)["name"], second["nextMarker"]}, []any{100, "c100", nil})
}
