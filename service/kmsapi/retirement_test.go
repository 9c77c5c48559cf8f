package kmsapi_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	retireOp    = "RetireKeyMaterial"
	reinstateOp = "ReinstateKeyMaterial"
)

func changeMaterials(t *testing.T, s *testkit.Solo, who testkit.Caller, op, key string, materials ...string) testkit.Answer {
	t.Helper()
	body, _ := json.Marshal(obj{"keyId": key, "keyMaterialIds": materials})
	return s.Admin(t, who, op, string(body))
}

// rotatePast rotates a key, and returns its previous material and a ciphertext under that.
func rotatePast(t *testing.T, s *testkit.Solo, key string) (material, blob string) {
	t.Helper()
	material = metadataIn(t, s, testkit.Region, key)["CurrentKeyMaterialId"].(string)
	blob = s.NewBlob(t, key)
	s.Must(t, "RotateKeyOnDemand", obj{"KeyId": key})
	return material, blob
}

func retiredOutcome(arn, primary, material string) outcome {
	return outcome{"KMSInvalidStateException", "The key material " + material + " of " + arn + " is retired, and this ciphertext needs it. " +
		"Its administrator can undo that: kmsd key retire-material " + primary + " --material " + material + " --undo"}
}

func decryptAs(t *testing.T, s *testkit.Solo, who testkit.Caller, blob string) testkit.Answer {
	t.Helper()
	return s.Call(t, who, "Decrypt", obj{"CiphertextBlob": blob})
}

func TestRetiredMaterialRefusesCallersCiphertexts(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	arn := testkit.ARN(key)
	grantee, _ := s.NewUser(t, testkit.Account, "grantee")
	granteeARN := "arn:aws:iam::" + testkit.Account + ":user/grantee"
	s.Must(t, "CreateGrant", obj{"KeyId": key, "GranteePrincipal": granteeARN, "Operations": []string{"Decrypt"}})
	first, old := rotatePast(t, s, key)
	_, newer := rotatePast(t, s, key)
	wantOutcome(t, decryptAs(t, s, grantee, old), success)

	wantOutcome(t, changeMaterials(t, s, testkit.Root, retireOp, key, first, first), success)
	refusal := retiredOutcome(arn, arn, first)
	wantOutcome(t, decryptAs(t, s, grantee, old), refusal)
	wantOutcome(t, s.Call(t, testkit.Root, "Decrypt", obj{"CiphertextBlob": old, "DryRun": true}), refusal)
	wantOutcome(t, s.Call(t, testkit.Root, "ReEncrypt", obj{"CiphertextBlob": old, "DestinationKeyId": key}), refusal)
	refused := decryptAs(t, s, testkit.Root, old)
	wantOutcome(t, refused, refusal)
	wantJSON(t, s.Record(t, refused)["errorMessage"], `"`+refusal.message+`"`)
	stranger, _ := s.NewUser(t, testkit.Account, "stranger")
	wantCode(t, decryptAs(t, s, stranger, old), "AccessDeniedException")
	wantOutcome(t, decryptAs(t, s, grantee, newer), success)
	wantOutcome(t, decryptAs(t, s, grantee, s.NewBlob(t, key)), success)

	list := s.Must(t, "ListKeyRotations", obj{"KeyId": key, "IncludeKeyMaterial": "ALL_KEY_MATERIAL"})["Rotations"].([]any)
	for i, entry := range list {
		if date, retired := entry.(obj)["KmsdRetirementDate"]; retired != (i == 0) || (retired && date != float64(s.Now().UnixMilli())/1000) {
			t.Errorf("entry %d is %v", i, entry)
		}
	}

	wantOutcome(t, changeMaterials(t, s, testkit.Root, reinstateOp, key, first), success)
	wantOutcome(t, decryptAs(t, s, grantee, old), success)
}

func TestRetiredMaterialRefusesAWS(t *testing.T) {
	t.Parallel()
	a := startStore(t, "")
	old := parts(a.ask(t, "Encrypt", hello))
	material, _ := rotatePast(t, a.Solo, a.key)
	a.wantPlaintext(t, old)
	wantOutcome(t, changeMaterials(t, a.Solo, testkit.Root, retireOp, a.key, material), success)
	wantOutcome(t, a.ask(t, "Decrypt", old), retiredOutcome(testkit.ARN(a.key), testkit.ARN(a.key), material))
	a.wantPlaintext(t, parts(a.ask(t, "Encrypt", hello)))
}

// A parameter's ciphertext is refused once a caller has fetched it and sends it back.
func TestStoredValuesOutliveARetirement(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	call := func(service, op, body string) string {
		t.Helper()
		a := s.Raw(t, testkit.Root, service, op, body)
		wantOutcome(t, a, success)
		return string(a.Raw)
	}
	call("secretsmanager", "CreateSecret", `{"Name":"db","SecretString":"hunter2","KmsKeyId":"`+key+`"}`)
	call("ssm", "PutParameter", `{"Name":"db","Type":"SecureString","Value":"hunter2","KeyId":"`+key+`"}`)
	material, _ := rotatePast(t, s, key)
	wantOutcome(t, changeMaterials(t, s, testkit.Root, retireOp, key, material), success)
	for _, got := range []string{
		call("secretsmanager", "GetSecretValue", `{"SecretId":"db"}`),
		call("ssm", "GetParameter", `{"Name":"db","WithDecryption":true}`),
	} {
		if !strings.Contains(got, "hunter2") {
			t.Errorf("got %s", got)
		}
	}
	stored := parse(t, call("ssm", "GetParameter", `{"Name":"db"}`))["Parameter"].(obj)
	sent := obj{"CiphertextBlob": stored["Value"], "EncryptionContext": obj{"PARAMETER_ARN": stored["ARN"]}}
	wantOutcome(t, s.Call(t, testkit.Root, "Decrypt", sent), retiredOutcome(testkit.ARN(key), testkit.ARN(key), material))
}

func TestRetirementSurvivesRoutineChanges(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := newPrimary(t, s, nil)
	material, old := rotatePast(t, s, key)
	wantOutcome(t, changeMaterials(t, s, testkit.Root, retireOp, key, material), success)
	policy := `{"Statement":{"Effect":"Allow","Principal":{"AWS":"` + testkit.Account + `"},"Action":"kms:*","Resource":"*"}}`
	s.Must(t, "PutKeyPolicy", obj{"KeyId": key, "Policy": policy})
	rotatePast(t, s, key)
	s.Must(t, "DisableKey", obj{"KeyId": key})
	s.Must(t, "EnableKey", obj{"KeyId": key})
	replicate(t, s, key, inOtherRegion.Region)
	s.Must(t, "UpdatePrimaryRegion", obj{"KeyId": key, "PrimaryRegion": inOtherRegion.Region})
	primary := inRegion(testkit.ARN(key), inOtherRegion.Region)
	wantOutcome(t, decryptAs(t, s, testkit.Root, old), retiredOutcome(testkit.ARN(key), primary, material))
	wantOutcome(t, decryptAs(t, s, inOtherRegion, old), retiredOutcome(primary, primary, material))

	wantCode(t, changeMaterials(t, s, testkit.Root, reinstateOp, key, material), "UnsupportedOperationException")
	wantOutcome(t, changeMaterials(t, s, inOtherRegion, reinstateOp, key, material), success)
	wantOutcome(t, decryptAs(t, s, testkit.Root, old), success)
}

func TestRetirementSurvivesAnImport(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := newImportKey(t, s, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT")
	wantOutcome(t, importIn(t, s, testkit.Region, key, generation(1), nil), success)
	pending := importIn(t, s, testkit.Region, key, generation(2), obj{"ImportType": "NEW_KEY_MATERIAL"}).Body["KeyMaterialId"].(string)
	wantCode(t, changeMaterials(t, s, testkit.Root, retireOp, key, pending), "ConflictException")
	material, old := rotatePast(t, s, key)
	wantOutcome(t, changeMaterials(t, s, testkit.Root, retireOp, key, material), success)
	s.Must(t, "DeleteImportedKeyMaterial", obj{"KeyId": key, "KeyMaterialId": material})
	wantOutcome(t, importIn(t, s, testkit.Region, key, generation(1), nil), success)
	wantOutcome(t, decryptAs(t, s, testkit.Root, old), retiredOutcome(testkit.ARN(key), testkit.ARN(key), material))
}

func TestRetiringNeedsThePermissionOnEveryReplica(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := newPrimary(t, s, nil)
	replicate(t, s, key, inOtherRegion.Region)
	replica := inRegion(testkit.ARN(key), inOtherRegion.Region)
	material, old := rotatePast(t, s, key)
	users := 0
	userWith := func(action, rest string) testkit.Caller {
		users++
		user, _ := s.NewUser(t, testkit.Account, fmt.Sprint("user", users), `{"Statement":{"Effect":"Allow","Action":"`+action+`",`+rest+`}}`)
		return user
	}
	for _, c := range []struct{ op, action, otherAction string }{
		{retireOp, "kms:DisableKey", "kms:EnableKey"},
		{reinstateOp, "kms:EnableKey", "kms:DisableKey"},
	} {
		for _, denied := range []testkit.Caller{
			userWith(c.otherAction, `"Resource":"*"`),
			userWith(c.action, `"Resource":"`+testkit.ARN(key)+`"`),
			userWith(c.action, `"Resource":"`+replica+`"`),
			userWith(c.action, `"Resource":"*","Condition":{"StringEquals":{"aws:RequestedRegion":"`+testkit.Region+`"}}`),
			userWith(c.action, `"Resource":"*","Condition":{"StringEquals":{"kms:MultiRegionKeyType":"PRIMARY"}}`),
		} {
			wantCode(t, changeMaterials(t, s, denied, c.op, key, material), "AccessDeniedException")
		}
		if decrypts := decryptAs(t, s, inOtherRegion, old).Refusal == nil; decrypts != (c.op == retireOp) {
			t.Errorf("a denied %s had an effect", c.op)
		}
		allowed := userWith(c.action, `"Resource":["`+testkit.ARN(key)+`","`+replica+`"]`)
		done := changeMaterials(t, s, allowed, c.op, key, material)
		wantOutcome(t, done, success)
		if decrypts := decryptAs(t, s, inOtherRegion, old).Refusal == nil; decrypts != (c.op == reinstateOp) {
			t.Errorf("%s had no effect", c.op)
		}
		record := s.Record(t, done)
		wantJSON(t, record["requestParameters"], `{"keyId":"`+key+`","keyMaterialIds":["`+material+`"]}`)
		if !strings.Contains(fmt.Sprint(record["resources"]), replica) {
			t.Errorf("the record does not name the replica: %v", record)
		}
	}
}

// The replica's policy changes after the call was authorized, and before its command is applied.
func TestRetiringSeesAReplicasNewPolicy(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := newPrimary(t, s, nil)
	replicate(t, s, key, inOtherRegion.Region)
	material, old := rotatePast(t, s, key)
	s.Fault = func(fsm.Command) error {
		s.Fault = nil
		policy := `{"Statement":{"Effect":"Deny","Principal":"*","Action":"kms:DisableKey","Resource":"*"}}`
		s.Apply(t, fsm.PutKeyPolicy{Account: testkit.Account, Region: inOtherRegion.Region, KeyID: key, Policy: policy})
		return nil
	}
	wantCode(t, changeMaterials(t, s, testkit.Root, retireOp, key, material), "AccessDeniedException")
	wantOutcome(t, decryptAs(t, s, testkit.Root, old), success)
}

// A policy that lets only an idle key be disabled also governs retiring.
func TestRetiringHasTheDaysWithoutUsage(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	material, _ := rotatePast(t, s, key)
	user, _ := s.NewUser(t, testkit.Account, "janitor", `{"Statement":{"Effect":"Allow","Action":"kms:DisableKey","Resource":"*",
		"Condition":{"NumericGreaterThan":{"kms:TrailingDaysWithoutKeyUsage":"30"}}}}`)
	wantCode(t, changeMaterials(t, s, user, retireOp, key, material), "AccessDeniedException")
	s.Advance(32 * 24 * time.Hour)
	wantOutcome(t, changeMaterials(t, s, user, retireOp, key, material), success)
}

func TestRetiringRefuses(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	material, old := rotatePast(t, s, key)
	current := metadataIn(t, s, testkit.Region, key)["CurrentKeyMaterialId"].(string)
	role := s.NewServiceRole(t, "s3", `{"Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}`)
	managed := s.Must(t, "DescribeKey", obj{"KeyId": "alias/aws/s3"})["KeyMetadata"].(obj)["KeyId"].(string)
	everyone := `{"Statement":{"Effect":"Allow","Principal":"*","Action":"kms:*","Resource":"*"}}`
	s.Must(t, "PutKeyPolicy", obj{"KeyId": key, "Policy": everyone})
	for _, c := range []struct {
		who       testkit.Caller
		key       string
		materials []string
		code      string
	}{
		{testkit.Root, key, nil, "ValidationException"},
		{testkit.Root, key, []string{material[:32]}, "ValidationException"},
		{testkit.Root, key, []string{material, strings.Repeat("0", 64)}, "NotFoundException"},
		{testkit.Root, key, []string{material, current}, "ConflictException"},
		{testkit.Root, newKeyOf(t, s, "HMAC_256 GENERATE_VERIFY_MAC"), []string{material}, "UnsupportedOperationException"},
		{testkit.Root, managed, []string{material}, "AccessDeniedException"},
		{testkit.Other, testkit.ARN(key), []string{material}, "AccessDeniedException"},
		{s.Session(t, role, "kmsd:account="+testkit.Account), testkit.ARN(key), []string{material}, "AccessDeniedException"},
	} {
		wantCode(t, changeMaterials(t, s, c.who, retireOp, c.key, c.materials...), c.code)
	}
	wantOutcome(t, decryptAs(t, s, testkit.Root, old), success)

	held := testkit.StartInVersion(t, fsm.VersionRetirements-1)
	key = held.NewKey(t)
	material, old = rotatePast(t, held, key)
	wantCode(t, changeMaterials(t, held, testkit.Root, retireOp, key, material), "ServiceUnavailableException")
	wantOutcome(t, decryptAs(t, held, testkit.Root, old), success)
}

// A retry that arrives after an undo must not retire the material again.
func TestLateRetryOfARetirement(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	material, old := rotatePast(t, s, key)
	wantOutcome(t, changeMaterials(t, s, testkit.Root.As("one call"), retireOp, key, material), success)
	wantOutcome(t, changeMaterials(t, s, testkit.Root, reinstateOp, key, material), success)
	wantOutcome(t, changeMaterials(t, s, testkit.Root.As("one call"), retireOp, key, material), success)
	wantOutcome(t, decryptAs(t, s, testkit.Root, old), success)
}

// deleteAndRestore destroys a key, and restores it from an earlier state.
func deleteAndRestore(t *testing.T, s *testkit.Solo, key string, backup *fsm.View) {
	t.Helper()
	s.Must(t, "ScheduleKeyDeletion", obj{"KeyId": key, "PendingWindowInDays": 7})
	doomed, _ := s.Machine.View().Key(testkit.Region, key)
	s.Advance(9 * 24 * time.Hour)
	s.Apply(t, fsm.DeleteKey{Account: testkit.Account, Region: testkit.Region, KeyID: key, DeletionDate: doomed.DeletionDate})
	policy := `{"Statement":{"Effect":"Allow","Principal":{"AWS":"` + testkit.Account + `"},"Action":"kms:*","Resource":"*"}}`
	kept, _ := backup.BackupKey(testkit.Region, key)
	kept.Key.PolicyHash = sha256.Sum256([]byte(policy))
	s.Apply(t, fsm.RestoreKey{Kept: *kept, Policy: policy})
}

func wantUndoAdvised(t *testing.T, a testkit.Answer, material string) {
	t.Helper()
	if a.Refusal == nil || !strings.HasSuffix(a.Refusal.Message, "--material "+material+" --undo") {
		t.Errorf("got %v, %v; want a refusal because of %s", a.Body, a.Refusal, material)
	}
}

// In a backup from before the rotation, the retired material is still the current one.
func TestRestoredKeyDoesNotReturnToRetiredMaterial(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := newImportKey(t, s, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT")
	wantOutcome(t, importIn(t, s, testkit.Region, key, generation(1), nil), success)
	fresh := obj{"ImportType": "NEW_KEY_MATERIAL"}
	wantOutcome(t, importIn(t, s, testkit.Region, key, generation(2), fresh), success)
	backup := s.Machine.View()
	first, old := rotatePast(t, s, key)
	wantOutcome(t, importIn(t, s, testkit.Region, key, generation(3), fresh), success)
	second, _ := rotatePast(t, s, key)
	wantOutcome(t, changeMaterials(t, s, testkit.Root, retireOp, key, first, second), success)
	deleteAndRestore(t, s, key, backup)

	wantUndoAdvised(t, s.Call(t, testkit.Root, "EnableKey", obj{"KeyId": key}), first)
	wantUndoAdvised(t, importIn(t, s, testkit.Region, key, generation(1), nil), first)
	wantCode(t, decryptAs(t, s, testkit.Root, old), "DisabledException")
	wantOutcome(t, changeMaterials(t, s, testkit.Root, reinstateOp, key, first), success)
	s.Must(t, "EnableKey", obj{"KeyId": key})
	wantOutcome(t, decryptAs(t, s, testkit.Root, old), success)
	wantUndoAdvised(t, s.Call(t, testkit.Root, "RotateKeyOnDemand", obj{"KeyId": key}), second)
}
