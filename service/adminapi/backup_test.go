package adminapi_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// emptyKey is a well-formed key that no backup has sealed.
var emptyKey = base64.StdEncoding.EncodeToString((&fsm.BackupKey{Key: fsm.Key{
	Account: testkit.Account, Region: testkit.Region, ID: "1234abcd-12ab-34cd-56ef-1234567890ab", Spec: awstypes.SymmetricDefault, Usage: awstypes.EncryptDecrypt,
	Origin: awstypes.OriginExternal, Manager: awstypes.ManagerCustomer, State: awstypes.PendingImport,
}}).Encode())

// deleted creates a key in an account and destroys it. It returns the key from an earlier backup,
// in the form that RestoreKey takes, and a ciphertext.
func deleted(t *testing.T, s *testkit.Solo, owner testkit.Caller) (id, key, sealed string) {
	t.Helper()
	id = s.NewKeyOf(t, owner)
	key, sealed = destroyed(t, s, owner, id)
	return id, key, sealed
}

// destroyed is deleted for a key that is there.
func destroyed(t *testing.T, s *testkit.Solo, owner testkit.Caller, id string) (key, sealed string) {
	t.Helper()
	sealed = s.MustAs(t, owner, "Encrypt", obj{"KeyId": id, "Plaintext": "c2VjcmV0"})["CiphertextBlob"].(string)
	kept, ok := s.Machine.View().BackupKey(testkit.Region, id)
	if !ok {
		t.Fatal("the key cannot be kept")
	}
	account := kept.Key.Account
	date := s.Now().AddDate(0, 0, 7).UnixMilli()
	s.Apply(t, fsm.ScheduleKeyDeletion{Account: account, Region: testkit.Region, KeyID: id, Window: 7, DeletionDate: date})
	s.Advance(9 * 24 * 3600 * 1e9)
	s.Apply(t, fsm.DeleteKey{Account: account, Region: testkit.Region, KeyID: id, DeletionDate: date})
	if _, refusal := s.Do(t, owner, "Decrypt", obj{"CiphertextBlob": sealed}); refusal == nil {
		t.Fatal("the key was not destroyed")
	}
	return sealedKey(t, s, kept), sealed
}

// sealedKey is the request that restores a key, as kmsd restore --key sends it.
func sealedKey(t *testing.T, s *testkit.Solo, kept *fsm.BackupKey) string {
	t.Helper()
	request, err := adminapi.SealKey(s.Keyring, kept)
	if err != nil {
		t.Fatal(err)
	}
	body, err := json.Marshal(request)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func withoutOwner(request string) string { return `{"withoutOwner":true,` + request[1:] }

const unsealed = "The key is not sealed by a backup of this cluster: use kmsd restore --key of the release that the cluster runs. " +
	"If the root key was rotated since, that command also needs kmsd:GetBackup and the current recovery identity."

// An operator cannot read a tenant's ciphertexts through a key with the same id (which would share
// its material): neither with a hand-made record, nor with a sealed one.
func TestRestoreKeyMakesNoTwin(t *testing.T) {
	t.Parallel()
	s := start(t)
	id := s.MustAs(t, testkit.Other, "CreateKey", obj{"Origin": "EXTERNAL"})["KeyMetadata"].(obj)["KeyId"].(string)
	twin, _ := s.Machine.View().BackupKey(testkit.Region, id)
	genuine := sealedKey(t, s, twin)
	twin.Key.Account, twin.Key.Region = testkit.Account, "eu-west-1"
	record := base64.StdEncoding.EncodeToString(twin.Encode())
	restore := func(body string) testkit.Answer { return s.Admin(t, testkit.Root, "RestoreKey", body) }
	before := s.Machine.Digest()

	wantRefusal(t, restore(`{"key":"`+record+`"}`), "ValidationException", unsealed)
	wantRefusal(t, restore(`{"key":"`+record+`",`+genuine[strings.Index(genuine, `"seal"`):]), "ValidationException", unsealed)
	wantRefusal(t, restore(sealedKey(t, s, twin)), "AlreadyExistsException", "Another account or Region has a key with the ID "+id+".")
	twin.Key.ID, twin.Key.State = "1234abcd-12ab-34cd-56ef-1234567890ab", awstypes.Disabled
	wantRefusal(t, restore(sealedKey(t, s, twin)), "ValidationException", "The value at 'key' is not a key of a backup.")
	if s.Machine.Digest() != before {
		t.Error("a refused call changed the state")
	}
}

// rollBack restores an earlier state of the cluster.
func rollBack(t *testing.T, s *testkit.Solo, to *fsm.Snapshot) {
	t.Helper()
	parts, _ := stage(t, s, to, s.Keyring)
	wantOK(t, s.Admin(t, testkit.Root, "RestoreBackup", fmt.Sprintf(`{"restore":%q,"parts":%d,"seen":%d,"revocations":"undo"}`, testkit.OtherMemberID, parts, s.Machine.Index())))
}

// The material of a lost rotation returns to an existing key only with its owner's agreement.
func TestRestoreMaterial(t *testing.T) {
	t.Parallel()
	s := start(t)
	id := s.NewKeyOf(t, testkit.Other)
	then := s.Machine.Snapshot()
	s.MustAs(t, testkit.Other, "RotateKeyOnDemand", obj{"KeyId": id})
	blob := s.MustAs(t, testkit.Other, "Encrypt", obj{"KeyId": id, "Plaintext": "c2VjcmV0"})["CiphertextBlob"]
	kept, _ := s.Machine.View().BackupKey(testkit.Region, id)
	request := sealedKey(t, s, kept)
	rollBack(t, s, then)
	if _, refusal := s.Do(t, testkit.Other, "Decrypt", obj{"CiphertextBlob": blob}); refusal == nil {
		t.Fatal("the material was not lost")
	}

	wantRefusal(t, s.Admin(t, testkit.Root, "RestoreKey", withoutOwner(request)), "ConflictException", notAgreed+" Adding material to an existing key always requires the owner's agreement.")
	wantOK(t, s.Admin(t, testkit.Other, "AgreeToRestoreKey", `{"keyArn":"`+kept.Key.ARN()+`"}`))
	a := s.Admin(t, testkit.Root, "RestoreKey", request)
	wantSame(t, a.Body, obj{"keyArn": kept.Key.ARN(), "addedMaterials": 1.0})
	s.MustAs(t, testkit.Other, "Decrypt", obj{"CiphertextBlob": blob})
	owners := s.RecordsOf(t, a.RequestID)[1]
	wantSame(t, []any{owners["recipientAccountId"], owners["additionalEventData"]}, []any{testkit.OtherAccount, obj{"keyMaterialIds": []any{kept.Key.CurrentMaterial}}})
}

// Imported material that its owner has deleted stays deleted.
func TestRestoreKeyAddsNoImportedMaterial(t *testing.T) {
	t.Parallel()
	s := start(t)
	id := s.NewKey(t)
	s.SetOrigin(t, id, "EXTERNAL")
	kept, _ := s.Machine.View().BackupKey(testkit.Region, id)
	s.Must(t, "DeleteImportedKeyMaterial", obj{"KeyId": id})
	wantRefusal(t, s.Admin(t, testkit.Root, "RestoreKey", sealedKey(t, s, kept)), "AlreadyExistsException",
		"The key "+testkit.ARN(id)+" exists. Imported key material is not restored: its owner must import it again.")
}

// A multi-Region key can be restored too, and decrypts its old ciphertexts.
func TestRestoreMultiRegionKey(t *testing.T) {
	t.Parallel()
	s := start(t)
	id := s.MustAs(t, testkit.Root, "CreateKey", obj{"MultiRegion": true})["KeyMetadata"].(obj)["KeyId"].(string)
	key, sealed := destroyed(t, s, testkit.Root, id)
	wantOK(t, s.Admin(t, testkit.Root, "RestoreKey", key))
	s.MustAs(t, testkit.Root, "EnableKey", obj{"KeyId": id})
	s.MustAs(t, testkit.Root, "ReplicateKey", obj{"KeyId": id, "ReplicaRegion": "eu-west-1"})
	if got := s.MustAs(t, testkit.Root, "Decrypt", obj{"CiphertextBlob": sealed})["Plaintext"]; got != "c2VjcmV0" {
		t.Errorf("decrypted %v", got)
	}
}

// A key is restored as disabled, accessible only to its account, and decrypts its old ciphertexts.
func TestRestoreKey(t *testing.T) {
	t.Parallel()
	s := start(t)
	id, key, sealed := deleted(t, s, testkit.Root)
	a := s.Admin(t, testkit.Root, "RestoreKey", key)
	wantOK(t, a)
	if a.Body["keyArn"] != testkit.ARN(id) {
		t.Errorf("got %v", a.Body)
	}
	if state := s.MustAs(t, testkit.Root, "DescribeKey", obj{"KeyId": id})["KeyMetadata"].(obj)["KeyState"]; state != string(awstypes.Disabled) {
		t.Errorf("the key is %v", state)
	}
	s.MustAs(t, testkit.Root, "EnableKey", obj{"KeyId": id})
	if got := s.MustAs(t, testkit.Root, "Decrypt", obj{"CiphertextBlob": sealed})["Plaintext"]; got != "c2VjcmV0" {
		t.Errorf("decrypted %v", got)
	}
	wantRefusal(t, s.Admin(t, testkit.Root, "RestoreKey", key), "AlreadyExistsException", "The key "+testkit.ARN(id)+" exists.")
}

const notAgreed = "The key belongs to the account " + testkit.OtherAccount + ", which has not agreed: an administrator of that account must run kmsd restore-agreement."

// An account agrees to the return of one of its keys, for three days. Its record shows it.
func TestAgreement(t *testing.T) {
	t.Parallel()
	s := start(t)
	id, key, sealed := deleted(t, s, testkit.Other)
	arn := "arn:aws:kms:" + testkit.Region + ":" + testkit.OtherAccount + ":key/" + id
	restore := func() testkit.Answer { return s.Admin(t, testkit.Root, "RestoreKey", key) }
	agree := func(who testkit.Caller, arn string) testkit.Answer {
		return s.Admin(t, who, "AgreeToRestoreKey", `{"keyArn":"`+arn+`"}`)
	}

	// The operator cannot agree for the account, and the account's users need the permission.
	const foreign = "The value at 'keyArn' is not the ARN of a key of the account "
	wantRefusal(t, agree(testkit.Root, arn), "ValidationException", foreign+testkit.Account+".")
	user, _ := s.NewUser(t, testkit.OtherAccount, "user", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:*","Resource":"*"}}`)
	wantRefusal(t, agree(user, arn), "AccessDeniedException", "User: arn:aws:iam::"+testkit.OtherAccount+":user/user is not authorized to perform: kmsd:AgreeToRestoreKey"+
		" on resource: "+arn+" because no identity-based policy allows the kmsd:AgreeToRestoreKey action")
	wantOK(t, agree(testkit.Other, "arn:aws:kms:"+testkit.Region+":"+testkit.OtherAccount+":key/1234abcd-12ab-34cd-56ef-1234567890ab"))
	wantRefusal(t, restore(), "ConflictException", notAgreed)

	admin, _ := s.NewUser(t, testkit.OtherAccount, "admin", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kmsd:AgreeToRestoreKey","Resource":"`+arn+`"}}`)
	a := agree(admin, arn)
	wantOK(t, a)
	if want := s.Now().Add(72 * time.Hour).UTC().Format(time.RFC3339); a.Body["until"] != want {
		t.Errorf("agreed until %v, want %s", a.Body["until"], want)
	}
	if r := s.Record(t, a); r["recipientAccountId"] != testkit.OtherAccount || r["eventName"] != "AgreeToRestoreKey" {
		t.Errorf("recorded as %v", r)
	}
	for who, want := range map[string]bool{"user": false, "admin": true} { // as kmsd explain says
		e := s.Admin(t, testkit.Root, "Explain", `{"principal":"arn:aws:iam::`+testkit.OtherAccount+`:user/`+who+`","action":"kmsd:AgreeToRestoreKey","resource":"`+arn+`"}`)
		if e.Body["allowed"] != want {
			t.Errorf("%s: explained as %v, %v", who, e.Body, e.Refusal)
		}
	}
	s.Advance(72 * time.Hour)
	wantRefusal(t, restore(), "ConflictException", notAgreed)
	wantOK(t, agree(admin, arn))
	wantOK(t, restore())
	s.MustAs(t, testkit.Other, "EnableKey", obj{"KeyId": id})
	if got := s.MustAs(t, testkit.Other, "Decrypt", obj{"CiphertextBlob": sealed})["Plaintext"]; got != "c2VjcmV0" {
		t.Errorf("decrypted %v", got)
	}
}

// Restoring another account's key requires the owner's agreement or the operator's override, which
// appears in the owner's audit record.
func TestRestoreForeignKey(t *testing.T) {
	t.Parallel()
	s := start(t)
	id, key, _ := deleted(t, s, testkit.Other)
	wantRefusal(t, s.Admin(t, testkit.Root, "RestoreKey", key), "ConflictException",
		notAgreed)
	a := s.Admin(t, testkit.Root, "RestoreKey", withoutOwner(key))
	wantOK(t, a)
	told := false
	for _, r := range s.RecordsOf(t, a.RequestID) {
		told = told || r["recipientAccountId"] == testkit.OtherAccount
	}
	if !told {
		t.Error("the owner has no record")
	}
	s.MustAs(t, testkit.Other, "EnableKey", obj{"KeyId": id})
	if _, refusal := s.Do(t, testkit.Root, "EnableKey", obj{"KeyId": a.Body["keyArn"]}); refusal == nil {
		t.Error("the operator may use the key")
	}
}

// A request that this cluster cannot unseal, or that is not a key, changes nothing.
func TestRestoreKeyRefusals(t *testing.T) {
	t.Parallel()
	s, other := start(t), start(t)
	_, foreign, _ := deleted(t, other, testkit.Root)
	var request struct{ Key []byte }
	if err := json.Unmarshal([]byte(foreign), &request); err != nil {
		t.Fatal(err)
	}
	kept, _ := fsm.DecodeBackupKey(request.Key)
	before := s.Machine.Digest()
	for body, message := range map[string]string{
		foreign:               unsealed,
		sealedKey(t, s, kept): "This cluster cannot decrypt the key material.",
		`{"key":"AAAA"}`:      "The value at 'key' is not a key of a backup.",
	} {
		wantRefusal(t, s.Admin(t, testkit.Root, "RestoreKey", body), "ValidationException", message)
	}
	if s.Machine.Digest() != before {
		t.Error("a refused call changed the state")
	}
}

// The operator sets the backup recipients, which must be valid age recipients.
// A backup shows every record, so it is sent only once every node serves the last change.
func TestBackupPassesReadBarrier(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.NewKey(t)
	changed := s.Machine.Index()
	var awaited uint64
	s.ReadBarrier = func(index uint64) error {
		awaited = index
		return nil
	}
	wantOK(t, s.Local(t, uid, "GetBackup", ``))
	wantSame(t, awaited, changed)
}

func TestSetBackupRecipients(t *testing.T) {
	t.Parallel()
	s := start(t)
	// The public key of age's own documentation.
	const someone = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"
	const message = "The value at 'recipients' must be age public keys that can be used together to encrypt one file."
	for _, list := range []string{`"age1ql3z7"`, `"` + someone + `x"`, `"# a comment"`, `"` + someone + `","AGE-SECRET-KEY-1"`} {
		wantRefusal(t, s.Admin(t, testkit.Root, "SetBackupRecipients", `{"recipients":[`+list+`]}`), "ValidationException", message)
	}
	wantOK(t, s.Admin(t, testkit.Root, "SetBackupRecipients", `{"recipients":["`+someone+`"]}`))
	if got := s.Machine.View().Meta().BackupRecipients(); !slices.Equal(got, []string{someone}) {
		t.Errorf("backups are for %v", got)
	}
}
