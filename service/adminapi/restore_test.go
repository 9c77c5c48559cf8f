package adminapi_test

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/chunkseal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const foreignBackup = "This cluster cannot decrypt the backup's secrets: restore the backup as a new cluster."

// stage brings a state back in parts, sealed by a keyring, and returns how many there are and the
// answer to the last one.
func stage(t *testing.T, s *testkit.Solo, state *fsm.Snapshot, keyring *crypto.Keyring) (parts int, a testkit.Answer) {
	t.Helper()
	for records := range state.Parts() {
		sealed, err := chunkseal.Seal(keyring, adminapi.PartPurpose, adminapi.PartID(testkit.OtherMemberID, parts), fsm.EncodeRecords(records))
		if err != nil {
			t.Fatal(err)
		}
		a = s.Admin(t, testkit.Root, "StageBackup", fmt.Sprintf(`{"restore":%q,"part":%d,"records":%q}`, testkit.OtherMemberID, parts, base64.StdEncoding.EncodeToString(sealed)))
		parts++
	}
	return parts, a
}

// Restoring a backup invalidates sessions and brings back its contents. It is rejected while there
// is key material that the caller has not seen.
func TestRestoreBackup(t *testing.T) {
	t.Parallel()
	s := start(t)
	kept := s.NewKey(t)
	sealed := s.NewBlob(t, kept)
	user, _ := s.NewUser(t, testkit.Account, "user", everything)
	s.SetTrust(t, s.NewIdentity(t, fsm.KindRole, testkit.Account, "App", everything).ID, trustsAll)
	session := assume(t, s, user, "arn:aws:iam::"+testkit.Account+":role/App")
	s.MustAs(t, session, "DescribeKey", obj{"KeyId": kept})
	then := s.Machine.Snapshot()

	seen := s.Machine.Index()
	later := s.NewKey(t)
	parts, a := stage(t, s, then, s.Keyring)
	wantOK(t, a)
	restore := func(seen uint64) testkit.Answer {
		return s.Admin(t, testkit.Root, "RestoreBackup", fmt.Sprintf(`{"restore":%q,"parts":%d,"seen":%d}`, testkit.OtherMemberID, parts, seen))
	}
	wantRefusal(t, restore(seen), "ConflictException", "Key material was made since you have seen what would be lost. Look again.")
	s.Must(t, "DescribeKey", obj{"KeyId": later})

	a = restore(s.Machine.Index())
	wantOK(t, a)
	if _, refusal := s.Do(t, testkit.Root, "DescribeKey", obj{"KeyId": later}); refusal == nil || refusal.Code != "NotFoundException" {
		t.Errorf("the key of later: %v", refusal)
	}
	s.MustAs(t, user, "Decrypt", obj{"CiphertextBlob": sealed})
	if s.Known(t, session) {
		t.Error("a session has outlived the restore")
	}
	wantSame(t, s.Record(t, a)["requestParameters"], parse(t, `{"restore":"`+testkit.OtherMemberID[:8]+`"}`))
}

// A part that another keyring sealed is rejected, and one part cannot be substituted for another.
func TestStageBackupRefusals(t *testing.T) {
	t.Parallel()
	s := start(t)
	other := crypto.NewKeyring("another cluster", crypto.NewRoot())
	term, err := other.NewTerm(1)
	if err == nil {
		err = other.Load(map[uint32][]byte{1: term})
	}
	if err != nil {
		t.Fatal(err)
	}
	_, a := stage(t, s, s.Machine.Snapshot(), other)
	wantRefusal(t, a, "ConflictException", foreignBackup)

	seal := func(part int, text string) string {
		sealed, err := chunkseal.Seal(s.Keyring, adminapi.PartPurpose, adminapi.PartID(testkit.OtherMemberID, part), []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf(`{"restore":%q,"part":0,"records":%q}`, testkit.OtherMemberID, base64.StdEncoding.EncodeToString(sealed))
	}
	wantRefusal(t, s.Admin(t, testkit.Root, "StageBackup", seal(1, "x")), "ConflictException", foreignBackup)
	for _, text := range []string{"x", "", strings.Repeat("x", 1000)} {
		wantRefusal(t, s.Admin(t, testkit.Root, "StageBackup", seal(0, text)), "ValidationException", "The value at 'records' is not a part of a backup.")
	}
}

// A busy cluster's log index outgrows 32 bits within months.
func TestRestoreBackupWithLargeIndex(t *testing.T) {
	t.Parallel()
	s := start(t)
	parts, _ := stage(t, s, s.Machine.Snapshot(), s.Keyring)
	a := s.Admin(t, testkit.Root, "RestoreBackup",
		fmt.Sprintf(`{"restore":%q,"parts":%d,"seen":5000000000,"keepNewer":true,"backupTime":1700000000000}`, testkit.OtherMemberID, parts))
	wantOK(t, a)
	wantSame(t, s.Record(t, a)["requestParameters"], obj{"restore": testkit.OtherMemberID[:8], "keepNewer": true, "backupTime": "2023-11-14T22:13:20Z"})
}

// A client of f8cddcc2 sends no choice.
func TestRestoreBackupAndRevocations(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		version          uint32
		members, refusal string
		enabled          bool
	}{
		{15, ``, fsm.ErrNoRevocationChoice.Message, false},
		{15, `,"revocations":"keep"`, fsm.ErrNotThePast.Message, false},
		{15, `,"revocations":"keep","backupIndex":2`, "", false},
		{15, `,"revocations":"undo"`, "", true},
		{14, `,"revocations":"keep","backupIndex":2`, "Revocations cannot be kept below cluster version 15. Nothing was restored.", false},
		{14, ``, "", true},
	} {
		t.Run(fmt.Sprint(c.version, c.members), func(t *testing.T) {
			s := testkit.StartInVersion(t, c.version)
			key := obj{"KeyId": s.NewKey(t)}
			parts, _ := stage(t, s, s.Machine.Snapshot(), s.Keyring)
			s.Must(t, "DisableKey", key)
			a := s.Admin(t, testkit.Root, "RestoreBackup", fmt.Sprintf(`{"restore":%q,"parts":%d,"seen":%d%s}`, testkit.OtherMemberID, parts, s.Machine.Index(), c.members))
			if c.refusal != "" {
				wantRefusal(t, a, "ConflictException", c.refusal)
			} else {
				wantOK(t, a)
			}
			if _, refusal := s.Do(t, testkit.Root, "GenerateDataKey", obj{"KeyId": key["KeyId"], "NumberOfBytes": 16}); (refusal == nil) != c.enabled {
				t.Errorf("the key answers with %v", refusal)
			}
			recorded, _ := s.Record(t, a)["requestParameters"].(obj)["revocations"].(string)
			if (recorded == "") != (c.members == "") || !strings.Contains(c.members, recorded) {
				t.Errorf("the audit record has the choice %q", recorded)
			}
		})
	}
}
