package secretsapi_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// kmsCalls returns the KMS records that do leaves, as "operation version".
func (k *kit) kmsCalls(do func()) (calls []string) {
	k.t.Helper()
	before := len(k.Records(k.t))
	do()
	for _, rec := range k.Records(k.t)[before:] {
		params, _ := rec["requestParameters"].(obj)
		if context, ok := params["encryptionContext"].(obj); ok && strings.Contains(context["SecretARN"].(string), rec["awsRegion"].(string)) {
			calls = append(calls, rec["eventName"].(string)+" "+context["SecretVersionId"].(string))
		}
	}
	return calls
}

func (k *kit) keysOfVersions(name string) []any {
	k.t.Helper()
	return column(k.must("ListSecretVersionIds", id(name, obj{"IncludeDeprecated": true}))["Versions"], "KmsKeyIds")
}

func TestKMSCalls(t *testing.T) {
	t.Parallel()
	k := start(t)
	const check = " RequestToValidateKeyAccess"
	first, second := obj{"KmsKeyId": k.NewKey(t)}, obj{"KmsKeyId": k.NewKey(t)}
	k.same(k.kmsCalls(func() { k.create("default") }), []string{"GenerateDataKey " + v(1)})
	k.same(k.kmsCalls(func() { k.create("s", first) }), []string{"GenerateDataKey" + check, "Decrypt" + check, "GenerateDataKey " + v(1)})
	k.same(k.kmsCalls(func() { k.put("s", 2) }), []string{"GenerateDataKey " + v(2)})
	k.same(k.kmsCalls(func() { k.put("s", 2) }), []string{"Decrypt " + v(2)})
	k.same(k.kmsCalls(func() { k.reads(root, id("s"), "value 2") }), []string{"Decrypt " + v(2)})
	k.same(k.kmsCalls(func() { k.must("UpdateSecret", id("s", second)) }),
		[]string{"GenerateDataKey" + check, "Decrypt" + check, "Decrypt " + v(2), "Encrypt " + v(2), "Decrypt " + v(1), "Encrypt " + v(1)})
	k.same(k.kmsCalls(func() { k.describe("s") }), nil)
}

func TestReadsFollowTheKey(t *testing.T) {
	t.Parallel()
	k := start(t)
	key := k.NewKey(t)
	k.create("s", obj{"KmsKeyId": k.NewAlias(t, "alias/app", key)})
	k.create("default")
	via := when("StringEquals", "kms:ViaService", "secretsmanager.us-east-1.amazonaws.com")
	reader, keyless := k.user("reader", allow("secretsmanager:*"), allow("kms:Decrypt", via)), k.user("keyless", allow("secretsmanager:*"))
	k.reads(reader, id("s"), "value 1")
	k.reads(keyless, id("default"), "value 1")
	k.want(kmsDenied, keyless, "GetSecretValue", id("s"))
	k.want(kmsDenied, reader, "PutSecretValue", version("s", 2))
	k.want(kmsDenied, keyless, "CreateSecret", obj{"Name": "new", "KmsKeyId": key})

	k.Must(t, "DisableKey", obj{"KeyId": key})
	k.want(outcome{cannotDecrypt.code, cannotDecrypt.message + testkit.ARN(key) + " is disabled."}, reader, "GetSecretValue", id("s"))
	k.want(cannotEncrypt, root, "PutSecretValue", version("s", 2))
	k.Must(t, "EnableKey", obj{"KeyId": key})
	k.reads(reader, id("s"), "value 1")

	k.Must(t, "PutKeyPolicy", obj{"KeyId": key, "Policy": policy(allow("kms:*", to(testkit.Account)), deny("kms:Decrypt", to("*")))})
	k.want(kmsDenied, reader, "GetSecretValue", id("s"))

	signing := k.Must(t, "CreateKey", obj{"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"})["KeyMetadata"].(obj)["KeyId"]
	k.want(badKey, root, "CreateSecret", obj{"Name": "new", "KmsKeyId": signing})
}

func TestChangeOfKey(t *testing.T) {
	t.Parallel()
	k := start(t)
	old, next := k.NewKey(t), k.NewKey(t)
	k.create("s", obj{"KmsKeyId": old})
	k.put("s", 2)
	k.put("s", 3)
	both, onlyOld := []string{testkit.ARN(next), testkit.ARN(old)}, []string{testkit.ARN(old)}

	limited := k.user("limited", allow("*"), deny("kms:Encrypt"))
	k.want(success, limited, "UpdateSecret", id("s", obj{"KmsKeyId": next}))
	k.same(k.keysOfVersions("s"), [][]string{onlyOld, onlyOld, onlyOld})
	k.same(k.must("UpdateSecret", id("s", obj{"KmsKeyId": next}))["VersionId"], nil)
	k.same(k.keysOfVersions("s"), [][]string{onlyOld, both, both})
	k.same(k.describe("s")["KmsKeyId"], next)

	k.Must(t, "DisableKey", obj{"KeyId": next})
	k.reads(root, id("s"), "value 3")
	k.Must(t, "DisableKey", obj{"KeyId": old})
	k.want(cannotDecrypt, root, "GetSecretValue", id("s"))
	k.Must(t, "EnableKey", obj{"KeyId": next})
	k.reads(root, id("s"), "value 3")
	k.want(cannotDecrypt, root, "GetSecretValue", id("s", obj{"VersionId": v(1)}))

	k.must("UpdateSecret", id("s", obj{"KmsKeyId": "", "SecretString": "value 4"}))
	k.same(k.describe("s")["KmsKeyId"], nil)
	k.same(k.keysOfVersions("s")[3], []string{"DefaultEncryptionKey"})
	for range fsm.MaxWrappedKeys + 1 {
		k.must("UpdateSecret", id("s", obj{"KmsKeyId": k.NewKey(t)}))
		k.reads(root, id("s"), "value 4")
	}
}

func TestValuesAreNeitherStoredNorRecorded(t *testing.T) {
	t.Parallel()
	k := start(t)
	const value = "a value that must not leak, 0123456789"
	hash := sha256.Sum256([]byte(value))
	forms := []string{value, base64.StdEncoding.EncodeToString([]byte(value)), string(hash[:])}
	k.Fault = func(c fsm.Command) error {
		for _, form := range forms {
			if bytes.Contains(c.Body, []byte(form)) {
				t.Errorf("command %d contains %q", c.Type, form)
			}
		}
		return nil
	}
	sdk, body := root.As("one invocation ID"), obj{"Name": "s", "SecretId": "s", "SecretString": value, "ClientRequestToken": v(1)}
	for _, op := range []string{"CreateSecret", "CreateSecret", "PutSecretValue", "PutSecretValue", "UpdateSecret", "UpdateSecret"} {
		k.want(success, sdk, op, body)
	}
	k.must("PutSecretValue", id("s", obj{"SecretBinary": []byte(value), "RotationToken": "rotation-token-" + v(7)}))
	k.must("GetSecretValue", id("s"))
	k.must("BatchGetSecretValue", obj{"SecretIdList": []string{"s"}})
	refused := k.want(invalid, root, "PutSecretValue", id("s", obj{"SecretString": strings.Repeat(value, 2000)}))
	password := k.must("GetRandomPassword", obj{"ExcludePunctuation": true})["RandomPassword"].(string)
	for _, text := range append(forms, password, "rotation-token") {
		if k.CountInAuditLog(t, text) != 0 || strings.Contains(refused.Refusal.Message, text) {
			t.Errorf("the audit log or an error contains %q", text)
		}
	}
}

func TestByteQuota(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.Apply(t, fsm.SetConfig{BytesPerAccount: new(uint64(100_000))})
	large := obj{"SecretString": strings.Repeat("a", 60_000)}
	k.create("s", large)
	k.want(limitExceeded, root, "PutSecretValue", id("s", large))
	k.want(limitExceeded, root, "ReplicateSecretToRegions", id("s", replicas(west)))
	k.must("DeleteSecret", id("s", obj{"ForceDeleteWithoutRecovery": true}))
	k.create("s", large)
}
