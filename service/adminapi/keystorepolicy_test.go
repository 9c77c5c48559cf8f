package adminapi_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const storePrefix = "arn:aws:kmsd::111122223333:key-store/"

// A storeClient calls a key store with one key, as AWS KMS does.
type storeClient struct {
	who    testkit.Caller
	bodies map[string]string // by the action that key policies see
}

var storeOperations = map[string]string{"kms:Encrypt": "Encrypt", "kms:Decrypt": "Decrypt", "kms:DescribeKey": "GetKeyMetadata"}

// newStoreClient creates a key store, and a ciphertext for it to decrypt.
func newStoreClient(t *testing.T, s *testkit.Solo, name, key string) storeClient {
	t.Helper()
	metadata := obj{"awsPrincipalArn": "arn:aws:iam::123456789012:user/Alice", "kmsOperation": "Encrypt", "kmsRequestId": "1",
		"kmsKeyArn": "arn:aws:kms:us-east-2:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab"}
	body := func(members obj) string {
		members["requestMetadata"] = metadata
		text, _ := json.Marshal(members)
		return string(text)
	}
	c := storeClient{
		who:    testkit.Caller{AccessKey: createStore(t, s, testkit.Root, name, key), Region: "us-east-2", ExternalKey: strings.TrimPrefix(key, testkit.ARN(""))},
		bodies: map[string]string{"kms:DescribeKey": body(obj{}), "kms:Encrypt": body(obj{"plaintext": "AA==", "encryptionAlgorithm": "AES_GCM"})},
	}
	sealed := obj{"encryptionAlgorithm": "AES_GCM"}
	if a := c.call(t, s, "kms:Encrypt"); a.Refusal != nil || json.Unmarshal(a.Raw, &sealed) != nil {
		t.Fatalf("Encrypt: %v %v", a.Refusal, a.Err)
	}
	c.bodies["kms:Decrypt"] = body(sealed)
	return c
}

func (c storeClient) call(t *testing.T, s *testkit.Solo, action string) testkit.Answer {
	t.Helper()
	return s.Raw(t, c.who, "kms-xks-proxy", storeOperations[action], c.bodies[action])
}

func putKeyPolicy(t *testing.T, s *testkit.Solo, key string, statements ...string) {
	t.Helper()
	s.Must(t, "PutKeyPolicy", obj{"KeyId": key, "Policy": policyTop + strings.Join(statements, ",") + `]}`, "BypassPolicyLockoutSafetyCheck": true})
}

// A Deny in the key's policy stops a key store as it stops a grantee in the key's account. The
// real call, explain, the list of who may, and the finding all agree.
func TestKeyStoreUnderKeyPolicy(t *testing.T) {
	t.Parallel()
	s := start(t)
	_, name := s.NewUser(t, testkit.Account, "ann") // the key store has the user's unique id as its name
	const ann, all = "arn:aws:iam::111122223333:user/ann", "kms:Decrypt kms:DescribeKey kms:Encrypt"
	allButAnn := `{"Effect":"Deny","NotPrincipal":{"AWS":["` + rootLets + `","` + ann + `"]},"Action":"kms:Decrypt","Resource":"*"}`
	for statement, denied := range map[string]string{
		keyStatement("Allow", ann, "kms:*", ""):          "",
		keyStatement("Deny", "*", "kms:Decrypt", ""):     "kms:Decrypt",
		keyStatement("Deny", "*", "kms:Encrypt", ""):     "kms:Encrypt",
		keyStatement("Deny", "*", "kms:*", ""):           all,
		keyStatement("Deny", rootLets, "kms:*crypt", ""): "kms:Decrypt kms:Encrypt",
		keyStatement("Deny", otherLets, "kms:*", ""):     "",
		keyStatement("Deny", ann, "kms:*", ""):           "",
		keyStatement("Deny", "*", "kms:CreateGrant", ""): "",
		allButAnn: "kms:Decrypt",
		keyStatement("Deny", "*", "kms:*", `{"StringNotEquals":{"aws:userid":"`+name+`"}}`):                            all,
		keyStatement("Deny", "*", "kms:*", `{"ArnNotLike":{"aws:PrincipalArn":"`+storePrefix+`*"}}`):                   "",
		keyStatement("Deny", "*", "kms:*", `{"ArnEquals":{"aws:PrincipalArn":"`+storePrefix+name+`"}}`):                all,
		keyStatement("Deny", "*", "kms:*", `{"StringNotEquals":{"kms:CallerAccount":"`+rootLets+`"}}`):                 "",
		keyStatement("Deny", "*", "kms:Decrypt", `{"Null":{"kms:EncryptionContext:app":"true"}}`):                      "kms:Decrypt",
		keyStatement("Deny", "*", "kms:*", `{"StringEquals":{"kms:EncryptionContext:app":"orders"}}`):                  "",
		keyStatement("Deny", "*", "kms:*crypt", `{"StringNotEquals":{"kms:EncryptionAlgorithm":"SYMMETRIC_DEFAULT"}}`): "",
	} {
		key := testkit.ARN(newKey(t, s))
		c := newStoreClient(t, s, name, key)
		putKeyPolicy(t, s, key, statement)
		for _, action := range slices.Sorted(maps.Keys(storeOperations)) {
			want := ""
			if strings.Contains(denied, action) {
				want = "AccessDeniedException User: " + storePrefix + name + " is not authorized to perform: " + action + " on resource: " + key +
					" with an explicit deny in a resource-based policy"
			}
			got := refusalText(c.call(t, s, action))
			explained := explainedText(t, s, obj{"principal": storePrefix + name, "action": action, "resource": key})
			listed := slices.Contains(allowed(t, s, action, key, nil), storePrefix+name)
			if got != want || explained != want || listed != (want == "") {
				t.Errorf("%s, %s: listed %t\ncall      %s\nexplained %s\nwant      %s", statement, action, listed, got, explained, want)
			}
		}
		view := s.Machine.View()
		store, _ := view.XKSProxyStore(testkit.Account, name)
		f, found := service.KeyStoreFinding(view, store)
		for action := range storeOperations {
			if found != (denied != "") || strings.Contains(f.Detail, action) != strings.Contains(denied, action) {
				t.Errorf("%s: the finding is %+v, %t", statement, f, found)
			}
		}
		wantOK(t, s.Admin(t, testkit.Root, "DeleteKeyStore", `{"name":"`+name+`"}`))
	}
}

// explainedText is refusalText for what Explain says of a question.
func explainedText(t *testing.T, s *testkit.Solo, question obj) string {
	t.Helper()
	body, _ := json.Marshal(question)
	a := s.Admin(t, testkit.Root, "Explain", string(body))
	switch {
	case a.Refusal != nil || a.Err != nil:
		t.Fatalf("%s: %v %v", body, a.Refusal, a.Err)
	case a.Body["allowed"] == true:
		return ""
	}
	return "AccessDeniedException " + a.Body["message"].(string)
}

// A key store is listed for its keys and actions only, with what its requests depend on.
func TestKeyStoresInExplain(t *testing.T) {
	t.Parallel()
	s := start(t)
	key, another := testkit.ARN(newKey(t, s)), testkit.ARN(newKey(t, s))
	createStore(t, s, testkit.Root, "plain", key)
	createStore(t, s, testkit.Root, "ruled", key)
	wantOK(t, s.Admin(t, testkit.Root, "SetKeyStore", `{"name":"ruled","services":["s3.*"]}`))
	wantSame(t, allowed(t, s, "kms:Decrypt", key, nil), []string{rootARN, storePrefix + "plain", storePrefix + "ruled if its rules"})
	wantSame(t, allowed(t, s, "kms:Decrypt", key, obj{"marker": "stores/plain"}), []string{storePrefix + "ruled if its rules"})
	wantSame(t, allowed(t, s, "kms:GenerateDataKey", key, nil), []string{rootARN})
	wantSame(t, allowed(t, s, "kms:Decrypt", another, nil), []string{rootARN})
	if text := explainedText(t, s, obj{"principal": storePrefix + "plain", "action": "kms:Decrypt", "resource": another}); !strings.Contains(text, "no key store allows") {
		t.Errorf("a key that the key store does not have: %q", text)
	}
	wantRefusal(t, s.Admin(t, testkit.Root, "Explain", ask(storePrefix+"none", "kms:Decrypt", key, nil)), "NotFoundException", "The principal "+storePrefix+"none does not exist.")
	wantRefusal(t, s.Admin(t, testkit.Root, "Explain", ask(storePrefix+"plain", "kms:ListKeys", "*", nil)), "ValidationException",
		"A key store has permissions only on keys: the resource must be the ARN of a key or of an alias.")

	for _, condition := range []string{`{"DateGreaterThan":{"aws:CurrentTime":"2040-01-01"}}`, `{"NotIpAddress":{"aws:SourceIp":"10.0.0.0/8"}}`} {
		putKeyPolicy(t, s, key, keyStatement("Allow", rootLets, "kms:PutKeyPolicy", ""), keyStatement("Deny", "*", "kms:Decrypt", condition))
		view := s.Machine.View()
		store, _ := view.XKSProxyStore(testkit.Account, "plain")
		if f, _ := service.KeyStoreFinding(view, store); f.Code != "key-store-deny" || !strings.Contains(f.Detail, key) {
			t.Errorf("%s: the finding is %+v", condition, f)
		}
	}
	wantSame(t, allowed(t, s, "kms:Decrypt", key, nil), []string{storePrefix + "plain if aws:sourceip", storePrefix + "ruled if aws:sourceip its rules"})
}

// A caller who gets a key store's credential, or changes the key store, must be allowed to grant it
// Encrypt and Decrypt.
func TestKeyStoreNeedsCreateGrant(t *testing.T) {
	t.Parallel()
	s := start(t)
	key, stores := testkit.ARN(newKey(t, s)), allow("kmsd:*", "*", "")
	createGrant := func(condition string) string { return allow("kms:CreateGrant", "*", condition) }
	for i, tt := range []struct {
		policies []string
		may      bool
	}{
		{nil, false},
		{[]string{allow("*", "*", ""), deny(allow("kms:*", "*", ""))}, false},
		{[]string{createGrant("")}, true},
		{[]string{createGrant(`{"ForAllValues:StringEquals":{"kms:GrantOperations":["Encrypt"]}}`)}, false},
		{[]string{createGrant(`{"ForAllValues:StringEquals":{"kms:GrantOperations":["Decrypt"]}}`)}, false},
		{[]string{createGrant(`{"ForAllValues:StringEquals":{"kms:GrantOperations":["Encrypt","Decrypt"]}}`)}, true},
		{[]string{createGrant(""), deny(createGrant(`{"ForAnyValue:StringEquals":{"kms:GrantOperations":["Decrypt"]}}`))}, false},
		{[]string{createGrant(""), deny(createGrant(`{"Bool":{"kms:GrantIsForAWSResource":"false"}}`))}, false},
		{[]string{createGrant(`{"StringEqualsIfExists":{"kms:GranteePrincipal":"` + rootARN + `"}}`)}, false},
		{[]string{createGrant(`{"StringLike":{"kms:GranteePrincipal":"` + storePrefix + `*"}}`)}, true},
	} {
		name := fmt.Sprint("n", i)
		who, _ := s.NewUser(t, testkit.Account, name, append(tt.policies, stores)...)
		createStore(t, s, testkit.Root, name, key)
		for op, body := range map[string]string{
			"CreateKeyStore": `{"name":"new-` + name + `","keys":["` + key + `"]}`, "SetKeyStore": `{"name":"` + name + `","rate":5}`, "RotateKeyStore": `{"name":"` + name + `"}`,
		} {
			text := refusalText(s.Admin(t, who, op, body))
			if tt.may && text != "" || !tt.may && !strings.Contains(text, "is not authorized to perform: kms:CreateGrant on resource: "+key) {
				t.Errorf("%s with %v: got %q", op, tt.policies, text)
			}
		}
	}
}

// A deleted key does not block a rotation, and since it can be restored it does not open one either.
func TestRotateKeyStoreWithDeletedKey(t *testing.T) {
	t.Parallel()
	s := start(t)
	createStore(t, s, testkit.Root, "archive", testkit.ARN(newKey(t, s)))
	store, _ := s.Machine.View().XKSProxyStore(testkit.Account, "archive")
	s.Apply(t, fsm.SetKeyStore{Store: fsm.XKSProxyStore{Account: store.Account, Name: store.Name, Created: store.Created, Keys: []string{noKey}}})
	who, _ := s.NewUser(t, testkit.Account, "ann", allow("kmsd:*", "*", ""))
	wantRefusal(t, s.Admin(t, who, "RotateKeyStore", `{"name":"archive"}`), "AccessDeniedException", "User: arn:aws:iam::111122223333:user/ann is not authorized to perform: "+
		"kms:CreateGrant on resource: "+noKey+" because no identity-based policy allows the kms:CreateGrant action")
	wantOK(t, s.Admin(t, testkit.Root, "RotateKeyStore", `{"name":"archive"}`))
}
