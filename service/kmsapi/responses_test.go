package kmsapi_test

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// A ciphertext that names a key is refused with every other one, whatever that can do.
func TestDecryptWithAnotherKey(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	blob, good := s.NewBlob(t, s.NewKey(t)), s.NewKey(t)
	for _, kind := range []string{
		"SYMMETRIC_DEFAULT ENCRYPT_DECRYPT", "HMAC_256 GENERATE_VERIFY_MAC", "ECC_NIST_P256 SIGN_VERIFY", "ML_KEM_768 ENCAPSULATE_DECAPSULATE",
		"RSA_2048 ENCRYPT_DECRYPT", "RSA_2048 SIGN_VERIFY", imported,
	} {
		key := newKeyOf(t, s, kind)
		for _, state := range []string{"", "Disabled", "PendingDeletion"} {
			if state != "" {
				s.SetState(t, key, state)
			}
			t.Run(kind+" "+state, func(t *testing.T) {
				wantOutcome(t, s.Call(t, testkit.Root, "Decrypt", obj{"KeyId": key, "CiphertextBlob": blob}), incorrectKey)
				wantOutcome(t, s.Call(t, testkit.Root, "ReEncrypt", obj{"SourceKeyId": key, "CiphertextBlob": blob, "DestinationKeyId": good}), incorrectKey)
			})
		}
	}
}

// A request without an algorithm speaks of symmetric keys. A symmetric ciphertext as long
// as an RSA key's own is refused as one that names another key, too.
func TestDecryptRSAWithoutAlgorithm(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	symmetric, key := s.NewKey(t), newKeyOf(t, s, "RSA_2048 ENCRYPT_DECRYPT")
	blob := s.Must(t, "Encrypt", obj{"KeyId": key, "Plaintext": "AA==", "EncryptionAlgorithm": "RSAES_OAEP_SHA_256"})["CiphertextBlob"]
	invalid := outcome{"InvalidCiphertextException", ""}
	wantOutcome(t, s.Call(t, testkit.Root, "Decrypt", obj{"KeyId": key, "CiphertextBlob": blob}), invalid)
	wantOutcome(t, s.Call(t, testkit.Root, "Decrypt", obj{"CiphertextBlob": blob}), invalid)
	wantOutcome(t, s.Call(t, testkit.Root, "ReEncrypt", obj{"SourceKeyId": key, "CiphertextBlob": blob, "DestinationKeyId": symmetric}), invalid)
	wantOutcome(t, s.Call(t, testkit.Root, "Decrypt", obj{"KeyId": key, "CiphertextBlob": blob, "EncryptionAlgorithm": "RSAES_OAEP_SHA_256"}), success)
	over := len(unb64(t, s.NewBlob(t, symmetric))) - len("hello")
	for n := 256 - over - 8; n <= 256-over+8; n++ {
		like := s.Must(t, "Encrypt", obj{"KeyId": symmetric, "Plaintext": bytesOf(n)})["CiphertextBlob"]
		for _, more := range []obj{nil, {"EncryptionAlgorithm": "RSAES_OAEP_SHA_256"}} {
			if a := s.Call(t, testkit.Root, "Decrypt", with(obj{"KeyId": key, "CiphertextBlob": like}, more)); a.Refusal == nil || a.Refusal.Code != "IncorrectKeyException" {
				t.Errorf("%d bytes, %v: %v", len(unb64(t, like)), more, a.Refusal)
			}
		}
	}
}

// DisableKeyRotation succeeds for keys that never rotate.
func TestDisableKeyRotationOfKeysThatNeverRotate(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	for _, kind := range []string{"HMAC_256 GENERATE_VERIFY_MAC", "RSA_2048 SIGN_VERIFY", "ECC_NIST_P256 SIGN_VERIFY", "ML_DSA_44 SIGN_VERIFY"} {
		key := newKeyOf(t, s, kind)
		before := s.Must(t, "DescribeKey", obj{"KeyId": key})
		wantOutcome(t, s.Call(t, testkit.Root, "DisableKeyRotation", obj{"KeyId": key}), success)
		if after := s.Must(t, "DescribeKey", obj{"KeyId": key}); s.Must(t, "GetKeyRotationStatus", obj{"KeyId": key})["KeyRotationEnabled"] != false ||
			after["KeyMetadata"].(obj)["Description"] != before["KeyMetadata"].(obj)["Description"] {
			t.Errorf("%s: %v became %v", kind, before, after)
		}
		wantOutcome(t, s.Call(t, testkit.Root, "EnableKeyRotation", obj{"KeyId": key}), outcome{"UnsupportedOperationException", ""})
	}
}

func TestPolicyOfRAM(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	wantOutcome(t, s.Call(t, testkit.Root, "GetKeyPolicy", obj{"KeyId": key, "PolicyName": "AWS_RAM"}), notFound("No such policy exists"))
	wantOutcome(t, s.Call(t, testkit.Root, "PutKeyPolicy", obj{"KeyId": key, "PolicyName": "AWS_RAM", "Policy": rootPolicy}), validation("The AWS_RAM policy can only be managed by the RAM service"))
	nobody := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":[]},"Action":"kms:*","Resource":"*"}]}`
	for _, op := range []string{"PutKeyPolicy", "CreateKey"} {
		body := obj{"Policy": nobody, "BypassPolicyLockoutSafetyCheck": true}
		if op == "PutKeyPolicy" {
			body["KeyId"] = key
		}
		wantOutcome(t, s.Call(t, testkit.Root, op, body), outcome{"MalformedPolicyDocumentException", "Policy contains a statement with no principal."})
	}
}

// Usage comes before state, and state before algorithm.
func TestOrderOfUsageAndState(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	sign := func(key, algorithm string) testkit.Answer {
		return s.Call(t, testkit.Root, "Sign", obj{"KeyId": key, "Message": "AA==", "SigningAlgorithm": algorithm})
	}
	other, own := s.NewKey(t), newKeyOf(t, s, "ECC_NIST_P256 SIGN_VERIFY")
	s.SetState(t, other, "Disabled")
	wantOutcome(t, sign(other, "ECDSA_SHA_256"), outcome{"InvalidKeyUsageException", testkit.ARN(other) + " key usage is ENCRYPT_DECRYPT which is not valid for Sign."})
	s.SetState(t, own, "Disabled")
	wantOutcome(t, sign(own, "ECDSA_SHA_512"), outcome{"DisabledException", testkit.ARN(own) + " is disabled."})
	waits := newKeyOf(t, s, imported)
	wantOutcome(t, s.Call(t, testkit.Root, "GetPublicKey", obj{"KeyId": waits}), outcome{"KMSInvalidStateException", testkit.ARN(waits) + " is pending import."})
}

func TestTextsOfAnswers(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	rsa, edwards, lattice := newKeyOf(t, s, "RSA_2048 ENCRYPT_DECRYPT"), newKeyOf(t, s, "ECC_NIST_EDWARDS25519 SIGN_VERIFY"), newKeyOf(t, s, "ML_DSA_44 SIGN_VERIFY")
	for _, row := range []struct {
		op   string
		body obj
		want outcome
	}{
		{"GenerateDataKey", obj{"KeyId": rsa, "KeySpec": "AES_256"}, noDataKey},
		{"GenerateDataKeyWithoutPlaintext", obj{"KeyId": rsa, "KeySpec": "AES_256"}, noDataKey},
		{"GenerateDataKeyPair", obj{"KeyId": rsa, "KeyPairSpec": "ECC_NIST_P256"}, noDataKey},
		{"GenerateRandom", obj{}, validation("NumberOfBytes is required.")},
		{"Sign", obj{"KeyId": edwards, "Message": bytesOf(64), "MessageType": "DIGEST", "SigningAlgorithm": "ED25519_SHA_512"}, validation("Message type DIGEST is incompatible with algorithm ED25519_SHA_512.")},
		{"Sign", obj{"KeyId": lattice, "Message": bytesOf(64), "MessageType": "DIGEST", "SigningAlgorithm": "ML_DSA_SHAKE_256"}, validation("Message type DIGEST is incompatible with key spec ML_DSA_44.")},
		{"GenerateMac", obj{"KeyId": rsa, "Message": "AA==", "MacAlgorithm": "X"}, constraint("Value 'X' at 'macAlgorithm' failed to satisfy constraint: Member must satisfy enum value set: [HMAC_SHA_384, HMAC_SHA_256, HMAC_SHA_224, HMAC_SHA_512]")},
		{"DeriveSharedSecret", obj{"KeyId": newKeyFor(t, s, "DeriveSharedSecret"), "PublicKey": "AA==", "KeyAgreementAlgorithm": "ECDH"}, validation("")},
	} {
		t.Run(row.op, func(t *testing.T) { wantOutcome(t, s.Call(t, testkit.Root, row.op, row.body), row.want) })
	}
	primary := newKeyOf(t, s, related)
	made := s.Must(t, "ReplicateKey", obj{"KeyId": primary, "ReplicaRegion": "eu-west-1"})
	if _, shown := made["ReplicaTags"]; shown || made["ReplicaKeyMetadata"].(obj)["CurrentKeyMaterialId"] != nil {
		t.Errorf("ReplicateKey answers %v", made)
	}
}

// The alias of an AWS managed key is listed in sort order even before the key exists.
func TestPredefinedAliases(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	for _, name := range []string{"s3", "s3-outposts", "ebs"} {
		s.NewServiceRole(t, name)
	}
	key := s.NewKey(t)
	for _, name := range []string{"alias/a", "alias/b"} {
		s.NewAlias(t, name, key)
	}
	id := s.Must(t, "DescribeKey", obj{"KeyId": "alias/aws/s3"})["KeyMetadata"].(obj)["KeyId"].(string)
	want := []obj{
		{"AliasName": "alias/a", "TargetKeyId": key}, {"AliasName": "alias/aws/ebs"}, {"AliasName": "alias/aws/s3", "TargetKeyId": id},
		{"AliasName": "alias/aws/s3-outposts"}, {"AliasName": "alias/aws/secretsmanager"}, {"AliasName": "alias/aws/ssm"},
		{"AliasName": "alias/b", "TargetKeyId": key},
	}
	for size := 1; size <= 6; size++ {
		body, got := obj{"Limit": size}, []any{}
		for {
			page := s.Must(t, "ListAliases", body)
			got = append(got, page["Aliases"].([]any)...)
			if page["Truncated"] != true {
				break
			}
			body["Marker"] = page["NextMarker"]
		}
		if len(got) != len(want) {
			t.Fatalf("pages of %d: %v", size, got)
		}
		for i, entry := range got {
			a := entry.(obj)
			if a["AliasName"] != want[i]["AliasName"] || a["TargetKeyId"] != want[i]["TargetKeyId"] || a["AliasArn"] != testkit.AliasARN(a["AliasName"].(string)) {
				t.Errorf("pages of %d: entry %d is %v", size, i, a)
			}
		}
	}
	if got := s.Must(t, "ListAliases", obj{"KeyId": key})["Aliases"].([]any); len(got) != 2 {
		t.Errorf("the key has %v", got)
	}
}

// A policy can have a condition on the constraint of the grant that a call retires.
func TestRetireGrantKnowsTheContext(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	alice, _ := s.NewUser(t, testkit.Account, "alice", `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"kms:RetireGrant","Resource":"*","Condition":{"StringEquals":{"kms:EncryptionContext:app":"x"}}}]}`)
	for value, allowed := range map[string]bool{"x": false, "y": true} {
		id := s.Must(t, "CreateGrant", obj{"KeyId": key, "GranteePrincipal": testkit.Account, "RetiringPrincipal": "arn:aws:iam::" + testkit.Account + ":user/alice",
			"Operations": []string{"Decrypt"}, "Constraints": obj{"EncryptionContextSubset": obj{"app": value}}})["GrantId"]
		if a := s.Call(t, alice, "RetireGrant", obj{"KeyId": key, "GrantId": id}); (a.Refusal == nil) != allowed {
			t.Errorf("of %s: %v", value, a.Refusal)
		}
	}
}
