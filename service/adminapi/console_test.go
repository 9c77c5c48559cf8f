package adminapi_test

import (
	"slices"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestConsoleLinkWorksOnce(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	user, _ := s.NewUser(t, testkit.OtherAccount, "no-rights")
	token := newLink(t, s, user)
	for _, other := range []string{"x", token[1:], token + "A", token + `\n`} {
		wantBadLink(t, s, other)
	}
	a := login(t, s, token)
	wantSame(t, a.Body["arn"], "arn:aws:iam::444455556666:user/no-rights")
	wantBadLink(t, s, token)
	wantBadLink(t, s, a.Body["sessionToken"].(string))
	if s.Known(t, testkit.Caller{AccessKey: a.Body["accessKeyId"].(string), Token: awstypes.SessionToken(token)}) {
		t.Error("the link's token works as a session token")
	}
}

func TestConsoleLinkLastsFiveMinutes(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	first, second := newLink(t, s, testkit.Root), newLink(t, s, testkit.Root)
	s.Advance(5*time.Minute - time.Millisecond)
	wantOK(t, login(t, s, first))
	s.Advance(time.Millisecond)
	wantBadLink(t, s, second)
}

func TestLinksAndSessionsFromTheFuture(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	before, _ := signIn(t, s, testkit.Root)
	s.Advance(48 * time.Hour)
	link := newLink(t, s, testkit.Root)
	who, _ := signIn(t, s, testkit.Root)
	s.Advance(-48 * time.Hour)
	wantBadLink(t, s, link)
	session, err := s.Service.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if secret, _, _ := session.Secret(who.AccessKey, who.Token); secret.Expires.After(s.Now()) {
		t.Errorf("the session lasts until %v", secret.Expires)
	}
	wantOK(t, s.Admin(t, testkit.Root, "RepairTime", `{}`))
	s.Advance(time.Minute)
	after, _ := signIn(t, s, testkit.Root)
	derived, _ := signIn(t, s, before)
	wantSame(t, []bool{s.Known(t, before), s.Known(t, after), s.Known(t, derived), s.Known(t, who)}, []bool{true, true, true, false})
}

func TestConsoleLinksCannotExtendASession(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	session, expires := signIn(t, s, testkit.Root)
	wantSame(t, expires, testkit.Began.Add(time.Hour))
	s.Advance(59 * time.Minute)
	_, again := signIn(t, s, session)
	wantSame(t, again, expires)
	for op, body := range map[string]string{"GetSessionToken": "", "GetFederationToken": form("Name", "guest")} {
		if a := s.Raw(t, session, "sts", op, body); a.Refusal == nil || a.Refusal.Code != awstypes.CodeAccessDenied {
			t.Errorf("%s: got %v, want a denial", op, a.Refusal)
		}
	}
	late := newLink(t, s, session)
	s.Advance(time.Minute)
	wantBadLink(t, s, late)
}

func TestConsoleSessionEndsNoLaterThanItsCreator(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	user, _ := s.NewUser(t, testkit.Account, "user")
	for seconds, want := range map[string]time.Duration{"900": 15 * time.Minute, "43200": time.Hour} {
		_, expires := signIn(t, s, temporaryFrom(t, s, user, "GetSessionToken", "DurationSeconds", seconds))
		wantSame(t, expires, testkit.Began.Add(want))
	}
}

func TestConsoleLinkIsRevokedWithItsCreator(t *testing.T) {
	t.Parallel()
	for name, revoke := range map[string]func(*testing.T, *testkit.Solo, testkit.Caller){
		"a restore": func(t *testing.T, s *testkit.Solo, _ testkit.Caller) { s.RestoreFromBackup(t) },
		"deactivation": func(t *testing.T, s *testkit.Solo, user testkit.Caller) {
			change := form("UserName", "user", "AccessKeyId", user.AccessKey, "Status", "Inactive")
			wantOK(t, s.Raw(t, testkit.Root, "iam", "UpdateAccessKey", change))
		},
	} {
		s := start(t)
		user, _ := s.NewUser(t, testkit.Account, "user")
		session, _ := signIn(t, s, user)
		unused := newLink(t, s, session)
		revoke(t, s, user)
		wantBadLink(t, s, unused)
		if s.Known(t, session) {
			t.Errorf("the session works after %s", name)
		}
	}
}

// The new leader answers a node that resends the call, because the first response was lost.
func TestConsoleLoginSurvivesALostResponse(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	token := newLink(t, s, testkit.Root)
	s.Lost = func(fsm.Command) error { return awstypes.ErrOutcomeUnknown }
	a := login(t, s, token)
	wantOK(t, a)
	wantSame(t, s.Record(t, a)["eventName"], "ConsoleLogin")
	wantBadLink(t, s, token)
}

func TestConsoleRecords(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	created := s.Admin(t, testkit.Other, "CreateConsoleLink", `{}`)
	used := login(t, s, created.Body["token"].(string))
	id, token := used.Body["accessKeyId"].(string), used.Body["sessionToken"].(string)
	called := s.Call(t, testkit.Caller{AccessKey: id, Region: testkit.Region, Token: awstypes.SessionToken(token)}, "CreateKey", `{}`)

	record := s.Record(t, created)
	wantSame(t, record["userIdentity"].(obj)["accessKeyId"], testkit.OtherKey)
	wantSame(t, record["responseElements"].(obj)["credentials"].(obj)["accessKeyId"], id)
	wantSame(t, s.Record(t, used)["responseElements"].(obj)["ConsoleLogin"], "Success")
	for _, a := range []testkit.Answer{used, called} {
		record := s.Record(t, a)
		wantSame(t, []any{record["userIdentity"].(obj)["accessKeyId"], record["recipientAccountId"], record["sessionCredentialFromConsole"]},
			[]any{id, testkit.OtherAccount, "true"})
	}
	secrets := []string{created.Body["token"].(string), token, used.Body["secretAccessKey"].(string)}
	if slices.ContainsFunc(secrets, func(secret string) bool { return s.CountInAuditLog(t, secret) > 0 }) {
		t.Error("the audit log has a secret")
	}
}

func TestConsoleLinkRefusals(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	wantRefusal(t, s.Local(t, uid, "CreateConsoleLink", ``), "MissingAuthenticationTokenException", "Missing Authentication Token")
	for body, code := range map[string]string{
		`{}`: "ValidationException", `{"token":null}`: "ValidationException", `{`: "SerializationException", `{"Token":"x"}`: "SerializationException",
	} {
		if a := s.AdminAnonymous(t, "ConsoleLogin", body); a.Refusal == nil || a.Refusal.Code != code || len(s.RecordsOf(t, a.RequestID)) != 0 {
			t.Errorf("%s: got %v, want %s and no record", body, a.Refusal, code)
		}
	}
	s.Advance(time.Second)
	for range 10 {
		newLink(t, s, testkit.Root)
	}
	wantRefusal(t, s.Admin(t, testkit.Root, "CreateConsoleLink", ``), "ThrottlingException", "Rate exceeded")
	newLink(t, s, testkit.Other)
}
