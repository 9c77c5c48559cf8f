package kmsapi_test

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// Making the primary the primary changes nothing and has one record. It still needs the permission.
func TestUpdatePrimaryRegionToItsOwn(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	alone, key := newPrimary(t, s, nil), newPrimary(t, s, nil)
	replicate(t, s, key, inOtherRegion.Region)
	nobody, _ := s.NewUser(t, testkit.Account, "nobody")
	for _, key := range []string{alone, key} {
		body := obj{"KeyId": key, "PrimaryRegion": testkit.Region}
		a := s.Call(t, testkit.Root, "UpdatePrimaryRegion", body)
		wantOutcome(t, a, success)
		records := s.RecordsOf(t, a.RequestID)
		if len(records) != 1 {
			t.Fatalf("the call has %d records", len(records))
		}
		wantJSON(t, records[0]["resources"], fill(`[`+keyResource+`]`, "$ARN", testkit.ARN(key)))
		if got := metadata(t, s, key)["MultiRegionConfiguration"].(obj)["MultiRegionKeyType"]; got != "PRIMARY" {
			t.Errorf("the key's type is %v", got)
		}
		wantOutcome(t, s.Call(t, nobody, "UpdatePrimaryRegion", body), deniedUser("nobody", "kms:UpdatePrimaryRegion",
			testkit.ARN(key), "because no identity-based policy allows the kms:UpdatePrimaryRegion action"))
	}
}

// The ARN of a related key in another Region is the wrong key for a ciphertext. A caller who may not use
// the local key cannot tell that it exists.
func TestDecryptWithARNOfRelatedKey(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := newPrimary(t, s, nil)
	replicate(t, s, key, inOtherRegion.Region)
	here, there, blob := testkit.ARN(key), inRegion(testkit.ARN(key), inOtherRegion.Region), s.NewBlob(t, key)
	incorrect := outcome{"IncorrectKeyException", "The key ID in the request does not identify a CMK that can perform this operation."}
	for _, row := range []struct {
		who  testkit.Caller
		arn  string
		want outcome
	}{
		{inOtherRegion, here, incorrect},
		{testkit.Root, there, incorrect},
		{testkit.Root.In("ap-south-1"), here, notFound("Invalid arn us-east-1")},
		{testkit.Other.In(inOtherRegion.Region), here, notFound("Invalid arn us-east-1")},
	} {
		wantOutcome(t, s.Call(t, row.who, "Decrypt", obj{"CiphertextBlob": blob, "KeyId": row.arn}), row.want)
		wantOutcome(t, s.Call(t, row.who, "ReEncrypt", obj{"CiphertextBlob": blob, "SourceKeyId": row.arn, "DestinationKeyId": key}), row.want)
	}
}
