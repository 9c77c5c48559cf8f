package kmsapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// Conditions on a parameter that the call omits. Each row is the only conditional statement of the caller.
func TestConditionsOnOmittedParameters(t *testing.T) {
	t.Parallel()
	const (
		period, window, model = "kms:RotationPeriodInDays", "kms:ScheduleKeyDeletionPendingWindowInDays", "kms:ExpirationModel"
		expires, stays        = "KEY_MATERIAL_EXPIRES", "KEY_MATERIAL_DOES_NOT_EXPIRE"
	)
	operations := map[string]string{period: "EnableKeyRotation", window: "ScheduleKeyDeletion", model: "ImportKeyMaterial"}
	for _, row := range []struct {
		effect, operator, key, value string
		allowed                      bool
	}{
		{"Deny", "NumericGreaterThan", period, "100", false}, // 365, although the key rotates every 90 days
		{"Deny", "NumericNotEquals", period, "365", false},   // stricter than AWS
		{"Deny", "Null", period, "true", false},              // stricter than AWS
		{"Deny", "Null", period, "false", false},
		{"Allow", "NumericLessThanIfExists", period, "100", false},
		{"Allow", "Null", period, "true", false},
		{"Deny", "NumericGreaterThan", window, "10", false},
		{"Deny", "NumericLessThan", window, "30", true},
		{"Deny", "Null", window, "true", false},
		{"Allow", "NumericGreaterThanEquals", window, "30", true},
		{"Deny", "StringEquals", model, expires, false},
		{"Deny", "StringEquals", model, stays, true},
		{"Deny", "StringNotEquals", model, expires, false},
		{"Deny", "Null", model, "true", false},
		{"Deny", "Null", model, "false", true},
		{"Allow", "Null", model, "true", true}, // the example of AWS's guide
		{"Allow", "StringEquals", model, expires, false},
	} {
		t.Run(strings.Join([]string{row.effect, row.operator, row.key, row.value}, " "), func(t *testing.T) {
			t.Parallel()
			s, op := testkit.Start(t), operations[row.key]
			key := newKeyFor(t, s, op)
			body := obj{"KeyId": key}
			switch row.key {
			case period:
				s.Must(t, op, obj{"KeyId": key, "RotationPeriodInDays": 90})
			case model:
				body = with(wrapped(t, s, key, "RSAES_OAEP_SHA_256", "RSA_2048", generation(1)), obj{"ValidTo": s.Now().Add(time.Hour).Unix()})
				delete(body, "ExpirationModel")
			}
			policies := []string{strings.Replace(allowing("kms:"+op, "*", condition(row.operator, row.key, row.value)), "Allow", row.effect, 1)}
			why := "because no identity-based policy allows the kms:" + op + " action"
			if row.effect == "Deny" {
				policies, why = append(policies, allowing("kms:*", "*", "")), "with an explicit deny in an identity-based policy"
			}
			want := success
			if !row.allowed {
				want = deniedUser("alice", "kms:"+op, testkit.ARN(key), why)
			}
			who, _ := s.NewUser(t, testkit.Account, "alice", policies...)
			wantOutcome(t, s.Call(t, who, op, body), want)
		})
	}
}

// Ciphertexts of asymmetric algorithms do not name their key, so the call must.
func TestAsymmetricAlgorithmWithoutKeyID(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	for _, blob := range []string{bytesOf(256), s.NewBlob(t, key)} {
		for _, algorithm := range []string{"RSAES_OAEP_SHA_1", "RSAES_OAEP_SHA_256"} {
			wantOutcome(t, s.Call(t, testkit.Root, "Decrypt", obj{"CiphertextBlob": blob, "EncryptionAlgorithm": algorithm}),
				validation("KeyId must not be null"))
			wantOutcome(t, s.Call(t, testkit.Root, "ReEncrypt", obj{"CiphertextBlob": blob, "SourceEncryptionAlgorithm": algorithm, "DestinationKeyId": key}),
				validation("SourceKeyId must not be null"))
		}
	}
}
