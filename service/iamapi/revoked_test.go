package iamapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestCallsWithARevokedSessionAreRecordedAtALimitedRate(t *testing.T) {
	t.Parallel()
	for name, revoke := range map[string]func(*testing.T, *testkit.Solo){
		"block":        func(t *testing.T, s *testkit.Solo) { mustAdmin(t, s, testkit.Root, "BlockSubject", adaBody) },
		"all sessions": func(t *testing.T, s *testkit.Solo) { s.Apply(t, fsm.RevokeSessions{Offset: 7}) },
		"deleted role": func(t *testing.T, s *testkit.Solo) {
			role, _ := s.Machine.View().IdentityNamed(testkit.Account, fsm.KindRole, "App")
			s.Change(t, role.ID, func(i *fsm.Identity) { i.Inline = nil })
			if refusal := s.Raw(t, testkit.Root, "iam", "DeleteRole", "RoleName=App").Refusal; refusal != nil {
				t.Fatal(refusal)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := withPeople(t)
			sessions := []testkit.Caller{f.signIn(t, adaClaims), f.signIn(t, adaClaims)}
			revoke(t, f.Solo)
			attempt := func(times int) {
				for i := range times {
					a := f.Raw(t, sessions[i%2], "secretsmanager", "CreateSecret", `{"Name":"wanted","SecretString":"swordfish"}`)
					if a.Refusal == nil || a.Refusal.Code != awstypes.CodeUnrecognizedClient {
						t.Fatalf("got %+v", a)
					}
				}
			}
			attempt(30)
			f.Advance(10 * time.Second)
			attempt(5)
			records := wantSearch(t, f.Solo, testkit.Root, `"subject":"ada","refused":true,"secret":"wanted"`, strings.Repeat(" CreateSecret", 21)[1:])
			if _, created := f.Machine.View().Secret(testkit.Account, testkit.Region, "wanted"); created || strings.Contains(records, "swordfish") {
				t.Errorf("created is %t, and the records are %s", created, records)
			}
		})
	}
}

// Whoever has stolen an earlier term of the keyring could make up such a token.
func TestRevokedTokensOfAnEarlierTermAreNotRecorded(t *testing.T) {
	t.Parallel()
	f := withPeople(t)
	ada := f.signIn(t, adaClaims)
	f.Apply(t, fsm.RevokeSessions{Offset: 7})
	if err := f.Keyring.Load(f.Keyring.Rewrap(f.Keyring.Root())); err != nil {
		t.Fatal(err)
	}
	session, err := f.Service.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_, _, active := session.Secret(ada.AccessKey, ada.Token)
	if _, _, verifiable := session.Ended(); active || verifiable {
		t.Errorf("active is %t, and verifiable is %t", active, verifiable)
	}
}

func TestSessionOfADeletedAccessKeyKeepsItsCaller(t *testing.T) {
	t.Parallel()
	s := withPeople(t).Solo
	bob, _ := s.NewUser(t, testkit.Account, "bob")
	session := mustSTS(t, s, bob, "GetSessionToken")
	must(t, s, testkit.Root, "DeleteAccessKey", "UserName", "bob", "AccessKeyId", bob.AccessKey)
	if a := s.Raw(t, session, "kms", "ListKeys", "{}"); a.Refusal == nil || a.Refusal.Code != awstypes.CodeUnrecognizedClient {
		t.Fatalf("got %+v", a)
	}
	if records := wantSearch(t, s, testkit.Root, `"user":"bob","refused":true`, "ListKeys"); !strings.Contains(records, ":user/bob") {
		t.Errorf("the record names no caller: %s", records)
	}
}
