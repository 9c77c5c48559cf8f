package adminapi_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// The node receives the seals as they were given. They appear in neither audit records nor
// messages, since someone may type a passphrase there.
func TestChangeSeal(t *testing.T) {
	t.Parallel()
	s := start(t)
	a := s.Local(t, uid, "ChangeSeal", `{"seals":["file:/media/a.key","passphrase:/dev/tty"]}`)
	wantOK(t, a)
	if want := []string{"ChangeSeal to [file:/media/a.key passphrase:/dev/tty]"}; !slices.Equal(s.Member.Done(), want) || a.Body["nodeId"] != testkit.MemberID {
		t.Errorf("done: %q, answered %v; want %q", s.Member.Done(), a.Body, want)
	}
	if params := s.Record(t, a)["requestParameters"]; params != nil {
		t.Errorf("recorded with %v", params)
	}
	for _, body := range []string{`{}`, `{"seals":[]}`, `{"seals":["horse","horse","horse"]}`, `{"seals":["` + strings.Repeat("horse", 1000) + `"]}`} {
		a := s.Local(t, uid, "ChangeSeal", body)
		if a.Refusal == nil || a.Refusal.Code != awstypes.CodeValidation || strings.Contains(a.Refusal.Message, "horse") {
			t.Errorf("%.40s: got %v", body, a.Refusal)
		}
	}
}

// While the root key is being replaced, another call changes nothing.
func TestRotateRootKey(t *testing.T) {
	t.Parallel()
	s := start(t)
	wantOK(t, s.Admin(t, testkit.Root, "RotateRootKey", ``))
	begun, _ := s.Machine.View().RootRotation()
	s.Advance(1e9)
	wantOK(t, s.Local(t, uid, "RotateRootKey", ``))
	if again, _ := s.Machine.View().RootRotation(); begun == nil || again != begun {
		t.Errorf("got %+v, then %+v", begun, again)
	}
}

// The new recovery identity must be one that age can use beside the other recipients.
func TestSetRecoveryRecipient(t *testing.T) {
	t.Parallel()
	s := start(t)
	wantRefusal(t, s.Admin(t, testkit.Root, "SetRecoveryRecipient", `{"recipient":"age1ql3z7"}`), "ValidationException",
		"The value at 'recipient' must be an age public key that can be used together with the other recipients to encrypt one file.")
	const someone = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p" // of age's own documentation
	wantOK(t, s.Admin(t, testkit.Root, "SetRecoveryRecipient", `{"recipient":"`+someone+`"}`))
	if got := s.Machine.View().Meta(); got.RecoveryRecipient != someone || !slices.Equal(got.BackupRecipients(), []string{someone}) {
		t.Errorf("backups are for %v", got.BackupRecipients())
	}
}
