package kmsapi_test

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// awsKMS is AWS KMS with a key store that has one key.
type awsKMS struct {
	*testkit.Solo
	key string
	who testkit.Caller
}

// causeOfCall is the metadata of a request of AWS KMS, as its specification shows it.
const causeOfCall = `"requestMetadata":{"awsPrincipalArn":"arn:aws:iam::123456789012:user/Alice","kmsKeyArn":"arn:aws:kms:us-east-2:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab",` +
	`"kmsOperation":"Encrypt","kmsRequestId":"4112f4d6-db54-4af4-ae30-c55a22a8dfae","kmsViaService":"s3.us-east-2.amazonaws.com"}`

func startStore(t *testing.T, rules string) *awsKMS {
	t.Helper()
	s := testkit.Start(t)
	return openStore(t, s, s.NewKey(t), rules)
}

// openStore makes a key store with a key. The calls come from another Region than the key's.
func openStore(t *testing.T, s *testkit.Solo, key, rules string) *awsKMS {
	t.Helper()
	a := s.Admin(t, testkit.Root, "CreateKeyStore", `{"name":"archive","keys":["`+testkit.ARN(key)+`"]`+rules+`}`)
	if a.Refusal != nil || a.Err != nil {
		t.Fatal(a.Refusal, a.Err)
	}
	return &awsKMS{Solo: s, key: key, who: testkit.Caller{AccessKey: a.Body["accessKeyId"].(string), Region: "us-east-2", ExternalKey: key}}
}

// ask runs a request with the metadata and more members.
func (a *awsKMS) ask(t *testing.T, op, more string) testkit.Answer {
	t.Helper()
	out := a.Raw(t, a.who, "kms-xks-proxy", op, `{`+causeOfCall+more+`}`)
	if out.Err != nil {
		t.Fatalf("%s: %v", op, out.Err)
	}
	if out.Refusal == nil {
		if err := json.Unmarshal(out.Raw, &out.Body); err != nil {
			t.Fatal(err)
		}
	}
	return out
}

const (
	hello = `,"plaintext":"SGVsbG8gV29ybGQh","encryptionAlgorithm":"AES_GCM"`
	nile  = `,"additionalAuthenticatedData":"cHJvamVjdD1uaWxlLGRlcGFydG1lbnQ9bWFya2V0aW5n"`
)

// parts turns the answer to an Encrypt into the members of a Decrypt.
func parts(a testkit.Answer) string {
	delete(a.Body, "ciphertextDataIntegrityValue")
	text, _ := json.Marshal(a.Body)
	return "," + strings.Trim(string(text), "{}") + `,"encryptionAlgorithm":"AES_GCM"`
}

func (a *awsKMS) wantPlaintext(t *testing.T, more string) {
	t.Helper()
	if got := a.ask(t, "Decrypt", more); got.Refusal != nil || got.Body["plaintext"] != "SGVsbG8gV29ybGQh" {
		t.Errorf("got %v, %v", got.Body, got.Refusal)
	}
}

func wantCode(t *testing.T, a testkit.Answer, code string) {
	t.Helper()
	if a.Refusal == nil || a.Refusal.Code != code {
		t.Errorf("got %v, %v; want %s", a.Body, a.Refusal, code)
	}
}

// What was encrypted for AWS KMS can be decrypted after rotations, and with the same data only.
func TestExternalKey(t *testing.T) {
	t.Parallel()
	k := startStore(t, "")
	first := k.ask(t, "Encrypt", hello+nile)
	bare := k.ask(t, "Encrypt", hello)
	for range 2 {
		k.Must(t, "RotateKeyOnDemand", testkit.JSON{"KeyId": k.key})
	}
	second := k.ask(t, "Encrypt", hello+nile)
	k.wantPlaintext(t, parts(first)+nile)
	k.wantPlaintext(t, parts(second)+nile)
	k.wantPlaintext(t, parts(bare))
	k.wantPlaintext(t, parts(bare)+`,"additionalAuthenticatedData":""`)
	for _, more := range []string{parts(first), parts(bare) + nile, strings.Replace(parts(first)+nile, "ciphertextMetadata", "forgotten", 1),
		strings.Replace(parts(first)+nile, first.Body["ciphertextMetadata"].(string), second.Body["ciphertextMetadata"].(string), 1)} {
		wantCode(t, k.ask(t, "Decrypt", more), "InvalidCiphertextException")
	}
	if blob := k.NewBlob(t, k.key); blob == "" {
		t.Error("the key has no use of its own any more")
	}
}

// The value is SHA-256 over the parts in their order (appendix C), and is there only if it is
// asked for.
func TestExternalIntegrityValue(t *testing.T) {
	t.Parallel()
	k := startStore(t, "")
	a := k.ask(t, "Encrypt", hello+nile+`,"ciphertextDataIntegrityValueAlgorithm":"SHA_256"`)
	got, _ := a.Body["ciphertextDataIntegrityValue"].(string)
	var all []byte
	for _, part := range []string{"cHJvamVjdD1uaWxlLGRlcGFydG1lbnQ9bWFya2V0aW5n", a.Body["ciphertextMetadata"].(string), a.Body["initializationVector"].(string),
		a.Body["ciphertext"].(string), a.Body["authenticationTag"].(string)} {
		b, err := base64.StdEncoding.DecodeString(part)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b...)
	}
	sum := sha256.Sum256(all)
	if want := base64.StdEncoding.EncodeToString(sum[:]); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	k.wantPlaintext(t, parts(a)+nile)
	if _, there := k.ask(t, "Encrypt", hello).Body["ciphertextDataIntegrityValue"]; there {
		t.Error("there is a value that nobody asked for")
	}
}

// The specification demands 4,300 bytes of text and 8,192 of data.
func TestExternalSizes(t *testing.T) {
	t.Parallel()
	k := startStore(t, "")
	text := func(name string, n int) string {
		return `,"` + name + `":"` + base64.StdEncoding.EncodeToString(make([]byte, n)) + `"`
	}
	data := text("additionalAuthenticatedData", 8192)
	a := k.ask(t, "Encrypt", text("plaintext", 4300)+data+`,"encryptionAlgorithm":"AES_GCM"`)
	if a.Refusal != nil {
		t.Fatal(a.Refusal)
	}
	if got := k.ask(t, "Decrypt", parts(a)+data); got.Refusal != nil || len(got.Body["plaintext"].(string)) != 5736 {
		t.Errorf("got %v", got.Refusal)
	}
	wantCode(t, k.ask(t, "Encrypt", text("plaintext", 7000)+`,"encryptionAlgorithm":"AES_GCM"`), "UnsupportedOperationException")
	wantCode(t, k.ask(t, "Encrypt", hello+text("additionalAuthenticatedData", 8193)), "UnsupportedOperationException")
	wantCode(t, k.ask(t, "Encrypt", `,"encryptionAlgorithm":"AES_GCM"`), "ValidationException")
}

// The key's state is that of the key store at once.
func TestExternalKeyStates(t *testing.T) {
	t.Parallel()
	k := startStore(t, "")
	wantStatus := func(status string) {
		t.Helper()
		if diff := cmp.Diff(testkit.JSON{"keySpec": "AES_256", "keyUsage": []any{"ENCRYPT", "DECRYPT"}, "keyStatus": status}, k.ask(t, "GetKeyMetadata", "").Body); diff != "" {
			t.Errorf("-want +got:\n%s", diff)
		}
	}
	wantRefusedUse := func(want bool) {
		t.Helper()
		if got := string(k.Admin(t, testkit.Root, "GetKeyDeadlines", "{}").Raw); strings.Contains(got, "lastRefused") != want {
			t.Errorf("got the deadlines %s, want a refused use: %v", got, want)
		}
	}
	wantStatus("ENABLED")
	kept := parts(k.ask(t, "Encrypt", hello))
	k.Must(t, "DisableKey", testkit.JSON{"KeyId": k.key})
	wantStatus("DISABLED")
	wantCode(t, k.ask(t, "Encrypt", hello), "DisabledException")
	wantCode(t, k.ask(t, "Decrypt", kept), "DisabledException")
	k.Must(t, "ScheduleKeyDeletion", testkit.JSON{"KeyId": k.key, "PendingWindowInDays": 7})
	wantStatus("DISABLED")
	wantRefusedUse(false)
	wantCode(t, k.ask(t, "Decrypt", kept), "KMSInvalidStateException")
	wantRefusedUse(true)
	k.Must(t, "CancelKeyDeletion", testkit.JSON{"KeyId": k.key})
	k.Must(t, "EnableKey", testkit.JSON{"KeyId": k.key})
	k.wantPlaintext(t, kept)

	k.who.ExternalKey = k.NewKey(t) // of the same account, but not of the key store
	for _, op := range []string{"GetKeyMetadata", "Encrypt"} {
		wantCode(t, k.ask(t, op, hello), "NotFoundException")
	}
}

// The rules apply to principals that use keys. The principal that creates a key in AWS need not be
// listed.
func TestExternalRules(t *testing.T) {
	t.Parallel()
	for rules, allowed := range map[string]bool{
		`"principals":["arn:aws:iam::123456789012:user/Alice"]`:      true,
		`"principals":["x","arn:aws:iam::123456789012:*"]`:           true,
		`"principals":["arn:aws:iam::123456789012:user/Al"]`:         false,
		`"services":["s3.*"]`:                                        true,
		`"services":["ec2.*"]`:                                       false,
		`"regions":["us-east-2"]`:                                    true,
		`"regions":["us-east-1","eu-*"]`:                             false,
		`"principals":["*"],"services":["ec2.*"],"regions":["us-*"]`: false,
	} {
		k := startStore(t, ","+rules)
		if a := k.ask(t, "Encrypt", hello); allowed != (a.Refusal == nil) {
			t.Errorf("%s: got %v", rules, a.Refusal)
		} else if !allowed {
			wantCode(t, a, "AccessDeniedException")
		}
		if a := k.ask(t, "GetKeyMetadata", ""); a.Refusal != nil {
			t.Errorf("%s: got %v", rules, a.Refusal)
		}
	}
}

// A key store has a rate limit, and health checks do not count as uses of a key.
func TestExternalRate(t *testing.T) {
	t.Parallel()
	k := startStore(t, `,"rate":2`)
	for range 2 {
		k.ask(t, "GetKeyMetadata", "")
	}
	wantCode(t, k.ask(t, "Encrypt", hello), "ThrottlingException")
	if a := k.ask(t, "GetHealthStatus", ""); a.Refusal != nil {
		t.Error(a.Refusal)
	}
	k.Advance(time.Second)
	if a := k.ask(t, "Encrypt", hello); a.Refusal != nil {
		t.Error(a.Refusal)
	}
	if a := k.Admin(t, testkit.Root, "SetKeyStore", `{"name":"archive","rate":0}`); a.Refusal != nil {
		t.Fatal(a.Refusal)
	}
	for range 3 {
		k.ask(t, "GetKeyMetadata", "")
	}
	if a := k.ask(t, "Encrypt", hello); a.Refusal != nil {
		t.Error(a.Refusal)
	}
}

func TestExternalHealth(t *testing.T) {
	t.Parallel()
	k := startStore(t, "")
	want := testkit.JSON{"xksProxyFleetSize": 1.0, "xksProxyVendor": "kmsd", "xksProxyModel": "kmsd v1", "ekmVendor": "kmsd",
		"ekmFleetDetails": []any{testkit.JSON{"id": "solo", "model": "kmsd v1", "healthStatus": "ACTIVE"}}}
	if diff := cmp.Diff(want, k.ask(t, "GetHealthStatus", "").Body); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// Each call leaves a record with AWS's request id, and no text or data.
func TestExternalRecords(t *testing.T) {
	t.Parallel()
	k := startStore(t, "")
	a := k.ask(t, "Encrypt", hello+nile)
	got := k.Record(t, a)
	delete(got, "eventID")
	delete(got, "kmsd")
	material := got["additionalEventData"].(testkit.JSON)["keyMaterialId"]
	want := testkit.JSON{
		"eventVersion": "1.11", "eventTime": "2026-11-24T12:00:00Z", "eventSource": "kms.amazonaws.com", "eventName": "Encrypt", "awsRegion": "us-east-2",
		"userIdentity":    testkit.JSON{"type": "KeyStore", "principalId": "archive", "arn": "arn:aws:kmsd::111122223333:key-store/archive", "accountId": "111122223333", "accessKeyId": k.who.AccessKey},
		"sourceIPAddress": "192.0.2.7", "userAgent": "test/1", "requestID": a.RequestID, "readOnly": true, "eventType": "AwsApiCall", "managementEvent": true,
		"recipientAccountId": "111122223333", "eventCategory": "Management", "responseElements": nil,
		"requestParameters": testkit.JSON{"requestMetadata": testkit.JSON{"awsPrincipalArn": "arn:aws:iam::123456789012:user/Alice",
			"kmsKeyArn":    "arn:aws:kms:us-east-2:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab",
			"kmsOperation": "Encrypt", "kmsRequestId": "4112f4d6-db54-4af4-ae30-c55a22a8dfae", "kmsViaService": "s3.us-east-2.amazonaws.com"}},
		"additionalEventData": testkit.JSON{"keyMaterialId": material},
		"resources":           []any{testkit.JSON{"accountId": "111122223333", "type": "AWS::KMS::Key", "ARN": testkit.ARN(k.key)}},
		"tlsDetails":          testkit.JSON{"tlsVersion": "TLSv1.3", "cipherSuite": "TLS_AES_128_GCM_SHA256", "clientProvidedHostHeader": "kms.us-east-1.amazonaws.com"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	for _, secret := range []string{"SGVsbG8gV29ybGQh", "Hello World!", "cHJvamVjdD1uaWxl", "project=nile"} {
		if k.CountInAuditLog(t, secret) > 0 {
			t.Errorf("the records have %s", secret)
		}
	}
	k.Must(t, "DisableKey", testkit.JSON{"KeyId": k.key})
	if rec := k.Record(t, k.ask(t, "Encrypt", hello)); rec["errorCode"] != "DisabledException" || rec["resources"] == nil {
		t.Errorf("got %v", rec)
	}
	if used := k.Must(t, "GetKeyLastUsage", testkit.JSON{"KeyId": k.key})["KeyLastUsage"].(testkit.JSON); used["Operation"] != "Encrypt" {
		t.Errorf("got %v", used)
	}
}

// The credential of a key store is for nothing else, and no other credential for key stores.
func TestExternalCredentials(t *testing.T) {
	t.Parallel()
	k := startStore(t, "")
	for _, call := range []struct{ service, op, body string }{
		{"kms", "Encrypt", `{"KeyId":"` + testkit.ARN(k.key) + `","Plaintext":"AA=="}`}, {"kms", "ListKeys", `{}`}, {"kms", "CreateKey", `{}`},
		{"sts", "GetCallerIdentity", ``}, {"kmsd", "ListKeyStores", ``}, {"iam", "ListUsers", ``},
	} {
		wantCode(t, k.Raw(t, k.who, call.service, call.op, call.body), "UnrecognizedClientException")
	}
	root := testkit.Root
	root.ExternalKey = k.key
	for _, op := range []string{"GetHealthStatus", "GetKeyMetadata", "Encrypt"} {
		wantCode(t, k.Raw(t, root, "kms-xks-proxy", op, `{`+causeOfCall+hello+`}`), "UnrecognizedClientException")
	}
	k.Apply(t, fsm.DeleteKeyStore{Account: testkit.Account, Name: "archive"})
	session, err := k.Service.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, p, ok := session.Secret(k.who.AccessKey, ""); ok || p.Type == awstypes.PrincipalKeyStore {
		t.Errorf("the credential outlives its key store: %+v", p)
	}
}
