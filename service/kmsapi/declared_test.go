package kmsapi_test

import (
	"errors"
	"flag"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	wirekms "github.com/kmsd/kmsd/wire/kms"
)

// neverOccur lists the errors that the model declares and kmsd never returns, with the reasons. It
// covers the operations that are served.
var neverOccur = []struct{ code, operations, why string }{
	{"DependencyTimeoutException", "*", "the only other service is the proxy or the module of a custom key store, for which AWS has other errors"},
	{"KeyUnavailableException", "Decapsulate DeriveSharedSecret Encapsulate Encrypt GenerateDataKey GenerateDataKeyPair GenerateDataKeyPairWithoutPlaintext GenerateDataKeyWithoutPlaintext GenerateMac GetPublicKey ReEncrypt Sign Verify VerifyMac",
		"a node that serves has every key; one that cannot answers ServiceUnavailableException for all of them"},
	{"CloudHsmClusterInvalidConfigurationException", "CreateCustomKeyStore ConnectCustomKeyStore UpdateCustomKeyStore", "a hardware module has no subnets or security groups"},
	{"CloudHsmClusterNotActiveException", "ConnectCustomKeyStore UpdateCustomKeyStore", "a store keeps the module that was active when it was made; one that is away shows in ConnectionErrorCode"},
	{"IncorrectTrustAnchorException", "CreateCustomKeyStore", "a hardware module has no trust anchor"},
	{"UnsupportedOperationException", "PutKeyPolicy", "every kind of key has a policy"},
	{"InvalidAliasNameException", "CreateAlias", "AWS answers ValidationException"},
	{"LimitExceededException", "TagResource", "AWS answers TagException"},
	{"InvalidKeyUsageException", "GetPublicKey", "keys of every usage have a public key, and those that have none answer UnsupportedOperationException"},
	{"DisabledException", "GetPublicKey", "it works for disabled keys"},
	// AWS: "Key states of AWS KMS keys" has a tick in every column.
	{"KMSInvalidStateException", "DeleteAlias GetKeyPolicy GetKeyRotationStatus ListGrants ListKeyPolicies ListKeyRotations PutKeyPolicy RetireGrant RevokeGrant", "they work in every state"},
}

// neverAnswered returns the declared errors that can occur but that no call in this process got,
// and the errors in neverOccur that a call did get.
func neverAnswered() (out []string) {
	for _, operation := range ops() {
		op, _ := wirekms.Lookup(operation.Name)
		answered := testkit.Seen(op.Name)
		for _, code := range op.Errors {
			excused := slices.ContainsFunc(neverOccur, func(e struct{ code, operations, why string }) bool {
				return e.code == code && (e.operations == "*" || slices.Contains(strings.Fields(e.operations), op.Name))
			})
			switch seen := slices.Contains(answered, code); {
			case !seen && !excused:
				out = append(out, op.Name+": "+code)
			case seen && excused:
				out = append(out, op.Name+": "+code+", which cannot occur, was answered")
			}
		}
	}
	return out
}

// ranAllTests reports whether this process runs all tests of the package.
func ranAllTests() bool {
	for _, name := range []string{"test.run", "test.skip", "test.list"} {
		if flag.Lookup(name).Value.String() != "" {
			return false
		}
	}
	return sweep.RunsLong()
}

// Every error that an operation is excused from is one that it declares, once, and for a
// reason; and the operation is served.
func TestNeverOccur(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, e := range neverOccur {
		if e.why == "" {
			t.Errorf("%s: no reason", e.code)
		}
		for name := range strings.FieldsSeq(e.operations) {
			if seen[e.code+" "+name] || seen[e.code+" *"] {
				t.Errorf("%s is excused from %s twice", name, e.code)
			}
			seen[e.code+" "+name] = true
			if name == "*" {
				continue
			}
			if op, ok := wirekms.Lookup(name); !ok || !slices.Contains(op.Errors, e.code) {
				t.Errorf("%s does not declare %s", name, e.code)
			}
			if !slices.ContainsFunc(rowCases, func(c rowCase) bool { return c.name == name }) {
				t.Errorf("%s is not served", name)
			}
		}
	}
}

// internal is the answer to what is the node's own fault.
var internal = outcome{"KMSInternalException", "The request was rejected because an internal exception occurred. The request can be retried."}

// A fault in a lower layer becomes KMSInternalException, without details.
func TestFaultsOfLowerLayers(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	bodies := map[string]string{}
	for _, row := range rowCases {
		if !row.write { // TestUnknownOutcomes
			_, bodies[row.name] = exampleOf(t, s, row.name)
		}
	}
	s.ReadBarrier = func(uint64) error { return errors.New("a broken node") }
	for op, body := range bodies {
		wantOutcome(t, s.Call(t, testkit.Root, op, body), internal)
	}
}

// writeCases are a call of every operation that writes, which would succeed. $KEY is an
// enabled key, $GRANT a grant on it, $PENDING one that waits for its deletion.
var writeCases = map[string]string{
	"CancelKeyDeletion": `{"KeyId":"$PENDING"}`, "CreateAlias": `{"AliasName":"alias/new","TargetKeyId":"$KEY"}`, "CreateKey": `{}`,
	"CreateGrant": `{"KeyId":"$KEY","GranteePrincipal":"999999999999","Operations":["Decrypt"]}`, "RetireGrant": `{"KeyId":"$KEY","GrantId":"$GRANT"}`, "RevokeGrant": `{"KeyId":"$KEY","GrantId":"$GRANT"}`,
	"DeleteAlias": `{"AliasName":"alias/it"}`, "DisableKey": `{"KeyId":"$KEY"}`, "DisableKeyRotation": `{"KeyId":"$KEY"}`,
	"DeleteImportedKeyMaterial": `{"KeyId":"$KEY"}`, "ImportKeyMaterial": "by kind", "ReplicateKey": "by kind", "UpdatePrimaryRegion": "by kind",
	"EnableKey": `{"KeyId":"$KEY"}`, "EnableKeyRotation": `{"KeyId":"$KEY"}`, "PutKeyPolicy": `{"KeyId":"$KEY","Policy":"$POLICY"}`,
	"RotateKeyOnDemand": `{"KeyId":"$KEY"}`, "ScheduleKeyDeletion": `{"KeyId":"$KEY"}`, "TagResource": `{"KeyId":"$KEY","Tags":[{"TagKey":"a","TagValue":"b"}]}`,
	"UntagResource": `{"KeyId":"$KEY","TagKeys":["made"]}`, "UpdateAlias": `{"AliasName":"alias/it","TargetKeyId":"$KEY"}`,
	"UpdateKeyDescription": `{"KeyId":"$KEY","Description":"b"}`,
}

// When no proposal gets a response, the caller is told that the outcome is unknown. A lost proposal
// changes nothing, and repeating the call succeeds.
func TestUnknownOutcomes(t *testing.T) {
	t.Parallel()
	for _, row := range rowCases {
		if !row.write {
			continue
		}
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			s := testkit.Start(t)
			key, ending := s.Must(t, "CreateKey", `{"Tags":[{"TagKey":"made","TagValue":""}]}`)["KeyMetadata"].(obj)["KeyId"].(string), s.NewKey(t)
			s.NewAlias(t, "alias/it", key)
			s.Must(t, "ScheduleKeyDeletion", obj{"KeyId": ending})
			body := fill(writeCases[row.name], "$KEY", key, "$GRANT", newGrant(t, s, key, "999999999999", "Decrypt"), "$PENDING", ending, "$POLICY", strings.ReplaceAll(rootPolicy, `"`, `\"`))
			if kinds[row.name] != "" || ofStores(row.name) {
				_, body = exampleOf(t, s, row.name)
			}
			before := s.Prune(t)
			s.Fault = func(fsm.Command) error { return awstypes.ErrOutcomeUnknown }
			wantOutcome(t, s.Call(t, testkit.Root, row.name, body), outcome{"KMSInternalException", "The outcome of this request is unknown."})
			s.Fault = nil
			if s.Prune(t) != before {
				t.Error("the state changed")
			}
			wantOutcome(t, s.Call(t, testkit.Root, row.name, body), success)
		})
	}
}

// A node that cannot unseal a key's material reports that, instead of an invalid ciphertext.
func TestMaterialThatDoesNotOpen(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	blob := s.NewBlob(t, key)
	_, decapsulate := exampleOf(t, s, "Decapsulate")
	_, derive := exampleOf(t, s, "DeriveSharedSecret")
	_, sign := exampleOf(t, s, "Sign")
	_, mac := exampleOf(t, s, "GenerateMac")
	_, verifyMac := exampleOf(t, s, "VerifyMac")
	waiting := newKeyOf(t, s, imported)
	s.Service = s.NewServiceWith(func(c *service.Config) { c.Operations = ops() }) // with an unrelated keyring
	for op, body := range map[string]obj{
		"Encrypt": {"KeyId": key, "Plaintext": "AA=="}, "Decrypt": {"CiphertextBlob": blob}, "ReEncrypt": {"CiphertextBlob": blob, "DestinationKeyId": key},
		"GenerateDataKeyPair": {"KeyId": key, "KeyPairSpec": "ECC_NIST_P256"}, "GenerateDataKeyPairWithoutPlaintext": {"KeyId": key, "KeyPairSpec": "ECC_NIST_P256"},
		"GenerateDataKey": {"KeyId": key, "KeySpec": "AES_256"}, "GenerateDataKeyWithoutPlaintext": {"KeyId": key, "KeySpec": "AES_256"},
		"Decapsulate": parse(t, decapsulate), "DeriveSharedSecret": parse(t, derive),
		"GetParametersForImport": {"KeyId": waiting, "WrappingAlgorithm": "RSAES_OAEP_SHA_256", "WrappingKeySpec": "RSA_2048"}, // whose token is not sealed
		"Sign":                   parse(t, sign), "GenerateMac": parse(t, mac), "VerifyMac": parse(t, verifyMac),
	} {
		t.Run(op, func(t *testing.T) {
			wantOutcome(t, s.Call(t, testkit.Root, op, body), internal)
		})
	}
}
