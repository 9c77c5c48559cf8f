package adminapi_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// The formats that AWS KMS accepts (XksProxyAuthenticationCredentialType, CreateCustomKeyStore).
var (
	accessKeyIDs = regexp.MustCompile(`^[A-Z2-7]{20,30}$`)
	secrets      = regexp.MustCompile(`^[a-zA-Z0-9/+=]{43,64}$`)
	uriPaths     = regexp.MustCompile(`^(/[a-zA-Z0-9/_-]+/kms/xks/v\d{1,2})$`)
)

// createStore makes a key store of one key with the longest name, and returns the credential's id.
func createStore(t *testing.T, s *testkit.Solo, who testkit.Caller, name, key string) string {
	t.Helper()
	a := s.Admin(t, who, "CreateKeyStore", `{"name":"`+name+`","keys":["`+key+`"]}`)
	wantOK(t, a)
	id, secret, path := a.Body["accessKeyId"].(string), a.Body["secretAccessKey"].(string), a.Body["uriPathPrefix"].(string)+"/kms/xks/v1"
	if !accessKeyIDs.MatchString(id) || !secrets.MatchString(secret) || !uriPaths.MatchString(path) || len(path) > 128 {
		t.Errorf("AWS KMS does not take %s, %s, %s", id, secret, path)
	}
	found, principal, ok := session(t, s).Secret(id, "")
	if !ok || principal.Type != awstypes.PrincipalKeyStore || principal.UniqueID != name {
		t.Fatalf("the credential is that of %+v, %t", principal, ok)
	}
	if opened, err := found.Open(); err != nil || string(opened) != secret {
		t.Errorf("the state has another secret: %v", err)
	}
	if n := s.CountInAuditLog(t, secret); n != 0 {
		t.Error("the records have the secret")
	}
	return id
}

func TestKeyStoreLifecycle(t *testing.T) {
	t.Parallel()
	s := start(t)
	key, name := testkit.ARN(s.NewKey(t)), strings.Repeat("a", 64)
	id := createStore(t, s, testkit.Root, name, key)
	wantRefusal(t, s.Admin(t, testkit.Root, "CreateKeyStore", `{"name":"`+name+`","keys":["`+key+`"]}`), "AlreadyExistsException", "The key store "+name+" already exists.")

	wantOK(t, s.Admin(t, testkit.Root, "SetKeyStore", `{"name":"`+name+`","principals":["arn:aws:iam::111122223333:*"],"services":["s3.*"],"regions":["eu-west-1","us-*"],"rate":1800}`))
	wantOK(t, s.Admin(t, testkit.Root, "SetKeyStore", `{"name":"`+name+`","services":[]}`))
	one := obj{"accessKeyId": id, "created": "2026-11-24T12:00:00.345Z"}
	store := obj{"name": name, "uriPathPrefix": "/111122223333/" + name, "created": "2026-11-24T12:00:00.345Z", "keys": []any{key},
		"principals": []any{"arn:aws:iam::111122223333:*"}, "regions": []any{"eu-west-1", "us-*"}, "rate": 1800.0, "credentials": []any{any(one)}}
	wantSame(t, any(s.Admin(t, testkit.Root, "ListKeyStores", ``).Body), any(obj{"keyStores": []any{any(store)}}))
	wantSame(t, any(s.Admin(t, testkit.Other, "ListKeyStores", ``).Body), any(obj{"keyStores": []any{}}))

	finish := `{"name":"` + name + `","finish":true}`
	wantRefusal(t, s.Admin(t, testkit.Root, "RotateKeyStore", finish), "ConflictException", "The key store "+name+" has no second credential.")
	s.Advance(1e9)
	a := s.Admin(t, testkit.Root, "RotateKeyStore", `{"name":"`+name+`"}`)
	wantOK(t, a)
	second := a.Body["accessKeyId"].(string)
	wantRefusal(t, s.Admin(t, testkit.Root, "RotateKeyStore", finish), "ConflictException",
		"AWS KMS has not used the new credential "+second+" yet, so it would be locked out. Configure that credential in AWS KMS first. Its first use can take two minutes to register.")
	s.Raw(t, testkit.Caller{AccessKey: second, Region: "eu-west-1"}, "kms-xks-proxy", "GetHealthStatus", `{"requestMetadata":{"kmsOperation":"KmsHealthCheck","kmsRequestId":"1"}}`)
	wantRefusal(t, s.Admin(t, testkit.Root, "RotateKeyStore", `{"name":"`+name+`","cancel":true}`), "ConflictException",
		"The new credential "+second+" has been used, so AWS KMS could be locked out. Finish this rotation, and then start another.")
	a = s.Admin(t, testkit.Root, "RotateKeyStore", finish)
	wantSame(t, any(a.Body), any(obj{"uriPathPrefix": "/111122223333/" + name, "accessKeyId": second}))
	if _, _, ok := session(t, s).Secret(id, ""); ok {
		t.Error("the old credential is still valid")
	}

	wantOK(t, s.Admin(t, testkit.Root, "DeleteKeyStore", `{"name":"`+name+`"}`))
	if _, _, ok := session(t, s).Secret(second, ""); ok {
		t.Error("the credential outlives the key store")
	}
}

// A key store accepts only keys that AWS KMS can use, and only from its own account.
func TestCancelKeyStoreRotation(t *testing.T) {
	t.Parallel()
	s := start(t)
	first := createStore(t, s, testkit.Root, "archive", testkit.ARN(s.NewKey(t)))
	const cancel = `{"name":"archive","cancel":true}`
	wantRefusal(t, s.Admin(t, testkit.Root, "RotateKeyStore", cancel), "ConflictException", "The key store archive has no second credential.")
	s.Advance(1e9)
	second := s.Admin(t, testkit.Root, "RotateKeyStore", `{"name":"archive"}`).Body["accessKeyId"].(string)
	wantRefusal(t, s.Admin(t, testkit.Root, "RotateKeyStore", `{"name":"archive","cancel":true,"finish":true}`),
		"ValidationException", "'finish' and 'cancel' cannot be used together.")
	wantRefusal(t, s.Admin(t, testkit.Other, "RotateKeyStore", cancel), "NotFoundException", "The key store archive does not exist.")

	wantOK(t, s.Admin(t, testkit.Root, "RotateKeyStore", cancel))
	for id, want := range map[string]bool{first: true, second: false} {
		if _, _, isValid := session(t, s).Secret(id, ""); isValid != want {
			t.Errorf("%s is valid: %v, want %v", id, isValid, want)
		}
	}
}

func TestKeyStoreKeys(t *testing.T) {
	t.Parallel()
	s := start(t)
	theirs := testkit.OtherARN(s.NewKeyOf(t, testkit.Other))
	signing := testkit.ARN(s.Must(t, "CreateKey", obj{"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"})["KeyMetadata"].(obj)["KeyId"].(string))
	for key, want := range map[string][2]string{
		theirs:  {"NotFoundException", "The account 111122223333 has no key '" + theirs + "'."},
		signing: {"UnsupportedOperationException", signing + " is not a symmetric encryption key. AWS KMS supports only those in an external key store."},
	} {
		wantRefusal(t, s.Admin(t, testkit.Root, "CreateKeyStore", `{"name":"a","keys":["`+key+`"]}`), want[0], want[1])
	}
	key := testkit.ARN(s.NewKey(t))
	for _, body := range []string{`{"name":"a"}`, `{"name":"a","keys":[]}`, `{"name":"a/b","keys":["` + key + `"]}`, `{"name":"a","keys":["` + key + `","` + key + `"]}`,
		`{"name":"a","keys":["` + key + `"],"regions":["Mars"]}`, `{"name":"a","keys":["` + key + `"],"rate":-1}`, `{"name":"a","keys":["` + key + `"],"services":[""]}`} {
		if a := s.Admin(t, testkit.Root, "CreateKeyStore", body); a.Refusal == nil || a.Refusal.Code != "ValidationException" {
			t.Errorf("%s: got %v", body, a.Refusal)
		}
	}
	createStore(t, s, testkit.Other, "of-another-account", theirs)
}

// A caller who exposes a key to AWS must be allowed to share that key, and operators cannot do it
// for other accounts.
func TestKeyStorePermissions(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := testkit.ARN(s.NewKey(t))
	body := `{"name":"archive","keys":["` + key + `"]}`
	store, _ := s.NewUser(t, testkit.Account, "store", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kmsd:*KeyStore*","Resource":"arn:aws:kmsd::111122223333:key-store/*"}}`)
	wantRefusal(t, s.Admin(t, store, "CreateKeyStore", body), "AccessDeniedException", "User: arn:aws:iam::111122223333:user/store is not authorized to perform: kms:CreateGrant on resource: "+key+
		" because no identity-based policy allows the kms:CreateGrant action")
	sharer, _ := s.NewUser(t, testkit.Account, "sharer", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:*","Resource":"*"}}`)
	wantRefusal(t, s.Admin(t, sharer, "CreateKeyStore", body), "AccessDeniedException", "User: arn:aws:iam::111122223333:user/sharer is not authorized to perform: kmsd:CreateKeyStore on resource: "+
		"arn:aws:kmsd::111122223333:key-store/archive because no identity-based policy allows the kmsd:CreateKeyStore action")
	both, _ := s.NewUser(t, testkit.Account, "both", everything)
	createStore(t, s, both, "archive", key)
	wantRefusal(t, s.Admin(t, store, "SetKeyStore", `{"name":"archive","rate":0}`), "AccessDeniedException", "User: arn:aws:iam::111122223333:user/store is not authorized to perform: kms:CreateGrant on resource: "+key+
		" because no identity-based policy allows the kms:CreateGrant action")
	wantOK(t, s.Admin(t, store, "DeleteKeyStore", `{"name":"archive"}`))
}

// The answer to a write that was lost between nodes has the same credential.
func TestLostKeyStore(t *testing.T) {
	t.Parallel()
	s := start(t)
	key, lost := testkit.ARN(s.NewKey(t)), false
	s.Lost = func(fsm.Command) error {
		if lost {
			return nil
		}
		lost = true
		return awstypes.ErrOutcomeUnknown
	}
	createStore(t, s, testkit.Root, "archive", key)
	if got := s.Machine.View().AccessKeys(testkit.Account, awstypes.PrincipalKeyStore, "archive"); len(got) != 1 {
		t.Errorf("there are %d credentials", len(got))
	}
}

func TestKeyStoreRulesCountBytes(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	for _, op := range []string{"CreateKeyStore", "SetKeyStore"} {
		for _, member := range []string{"principals", "services", "regions"} {
			a := s.Admin(t, testkit.Root, op, `{"name":"a","keys":["`+noKey+`"],"`+member+`":["`+strings.Repeat("é", 128)+`*"]}`)
			wantRefusal(t, a, "ValidationException", "Each value at 'principals', 'services' and 'regions' can have at most 256 bytes.")
		}
	}
}
