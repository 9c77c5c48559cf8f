package usage_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/usage"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testusage"
	"github.com/kmsd/kmsd/wire/admin"
)

// requests returns the requests of an account with a key.
func requests(list []admin.Usage, account, keyARN string) (out admin.Requests) {
	for _, u := range list {
		if u.AccountID == account && u.KeyARN == keyARN {
			out = u.Requests
		}
	}
	return out
}

// TestClasses checks the classes against AWS KMS's price list, and that the calling account pays,
// regardless of who owns the key.
func TestClasses(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	c := testusage.Open(t, filepath.Join(t.TempDir(), "usage.db"), s.Machine.View, s.Now)
	id := s.NewKey(t)
	for range 3 {
		s.NewBlob(t, id)
	}
	s.Must(t, "PutKeyPolicy", testkit.JSON{"KeyId": id, "Policy": `{"Statement":[{"Effect":"Allow","Principal":{"AWS":["` +
		testkit.Account + `","` + testkit.OtherAccount + `"]},"Action":"kms:*","Resource":"*"}]}`})
	s.MustAs(t, testkit.Other, "GenerateDataKey", testkit.JSON{"KeyId": testkit.ARN(id), "KeySpec": "AES_256"})
	s.Must(t, "GenerateDataKeyPair", testkit.JSON{"KeyId": id, "KeyPairSpec": "ECC_NIST_P256"})
	s.Must(t, "ListKeys", testkit.JSON{})
	revoked, _ := s.NewUser(t, testkit.Account, "revoked")
	s.SetAccessKey(t, revoked.AccessKey, fsm.StatusInactive)
	s.Record(t, s.Call(t, revoked, "ListKeys", testkit.JSON{})) // it is recorded, but free
	if _, refusal := s.Do(t, testkit.Root, "GenerateDataKeyPair", testkit.JSON{"KeyId": "alias/none", "KeyPairSpec": "RSA_4096"}); refusal == nil {
		t.Fatal("a key pair without a key")
	}
	signer := s.Must(t, "CreateKey", testkit.JSON{"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"})["KeyMetadata"].(testkit.JSON)["KeyId"].(string)
	s.Must(t, "GetPublicKey", testkit.JSON{"KeyId": signer})
	s.Must(t, "DescribeKey", testkit.JSON{"KeyId": signer}) // management
	testusage.Feed(t, c, "n", s.AuditDir)
	s.SetType(t, signer, "RSA_2048", "SIGN_VERIFY")
	s.Must(t, "GetPublicKey", testkit.JSON{"KeyId": signer})
	testusage.All(t, c, s.Machine.View(), "2026-11") // saves, so that the key is looked up again
	testusage.Feed(t, c, "n", s.AuditDir)
	c.Add("m", &search.Event{Seq: 1, Time: s.Now().Unix(), ID: []byte("pair"), Source: []byte(audit.SourceKMS), Type: []byte("AwsApiCall"), ReadOnly: true,
		Name: []byte("GenerateDataKeyPairWithoutPlaintext"), Parameters: []byte(`{"keyPairSpec":"RSA_3072"}`), Account: []byte(testkit.Account),
		Caller: search.Caller{Type: []byte("Root"), Account: []byte(testkit.Account)}, Resources: []search.Resource{{ARN: []byte(testkit.ARN(id))}}})
	list, missing := testusage.All(t, c, s.Machine.View(), "2026-11")
	for _, tt := range []struct {
		account, key string
		want         admin.Requests
	}{
		{testkit.Account, testkit.ARN(id), admin.Requests{Plain: 5, DataKeyPairECC: 1, DataKeyPairRSA: 1}}, // CreateKey, three Encrypt, PutKeyPolicy
		{testkit.OtherAccount, testkit.ARN(id), admin.Requests{Plain: 1}},
		{testkit.Account, testkit.ARN(signer), admin.Requests{Plain: 2, Asymmetric: 1, RSA2048: 1}},
		{testkit.Account, "", admin.Requests{Plain: 2}},
	} {
		if got := requests(list, tt.account, tt.key); got != tt.want {
			t.Errorf("%s with %s: got %+v, want %+v", tt.account, tt.key, got, tt.want)
		}
	}
	if len(list) != 4 || missing != nil {
		t.Errorf("got %+v, missing %+v", list, missing)
	}
}

// TestKeyMonths follows keys through December and January, by the hour.
func TestKeyMonths(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	c := testusage.Open(t, filepath.Join(t.TempDir(), "usage.db"), s.Machine.View, s.Now)
	until := func(at string) {
		when, err := time.Parse(time.DateTime, at)
		if err != nil {
			t.Fatal(err)
		}
		s.Advance(when.Sub(s.Now()))
	}
	december := func(key string, want float64) { wantHours(t, c, s, "2026-12", 744, key, want) }

	until("2026-12-01 10:30:00")
	stays, ends, doubts := s.NewKey(t), s.NewKey(t), s.NewKey(t)
	until("2026-12-02 10:30:00")
	december(stays, 25) // the hours from 10:00 on the first, the present one included
	s.Must(t, "ScheduleKeyDeletion", testkit.JSON{"KeyId": ends, "PendingWindowInDays": 7})
	s.Must(t, "ScheduleKeyDeletion", testkit.JSON{"KeyId": doubts, "PendingWindowInDays": 7})
	until("2026-12-03 10:30:00")
	december(ends, 25)
	december(doubts, 25)
	s.Must(t, "CancelKeyDeletion", testkit.JSON{"KeyId": doubts})
	december(doubts, 49)
	testusage.Feed(t, c, "n", s.AuditDir)

	s.Must(t, "RotateKeyOnDemand", testkit.JSON{"KeyId": stays})
	until("2026-12-04 10:00:00")
	december(stays, 72+24) // a second key-month begins with the rotation
	k, _ := s.Machine.View().Key(testkit.Region, ends)
	s.Advance(30 * 24 * time.Hour)
	s.Apply(t, fsm.DeleteKey{Account: k.Account, Region: k.Region, KeyID: k.ID, DeletionDate: k.DeletionDate})
	december(ends, 25) // also when the state has forgotten it
	december(stays, 744-10+744-58)
	wantHours(t, c, s, "2027-01", 744, stays, 2*(2*24+10))
	wantHours(t, c, s, "2027-01", 744, ends, 0)
}

// wantHours checks for how many hours a key is charged in a month.
func wantHours(t *testing.T, c *usage.Counter, s *testkit.Solo, month string, hours float64, key string, want float64) {
	t.Helper()
	list, _ := testusage.All(t, c, s.Machine.View(), month)
	var got float64
	for _, u := range list {
		if u.KeyARN == testkit.ARN(key) {
			got = u.KeyMonths * hours
		}
	}
	if diff := got - want; diff > 1e-6 || diff < -1e-6 {
		t.Errorf("%s: got %v hours, want %v", month, got, want)
	}
}
