package invitation_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/invitation"
)

var sample = invitation.Invitation{
	User: "arn:aws:iam::111122223333:user/kmsd-user/bob", AccessKeyID: "AKIAEXAMPLE", SecretAccessKey: "planted-secret",
	Expires: time.Date(2027, 1, 8, 0, 0, 0, 0, time.UTC), Region: "eu-west-1", Fingerprints: []string{"00ff"},
}

func TestParse(t *testing.T) {
	t.Parallel()
	word := sample.Word()
	other := sample
	other.AccessKeyID = "AKIAOTHER"
	for _, text := range []string{word, word + "\r\n", "Here it is: `" + word + "`", word[:60] + "\n  " + word[60:], `{"invitation": "` + word + `", "a": 1}`} {
		if got, err := invitation.Parse(text); err != nil || !reflect.DeepEqual(got, &sample) {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
	for _, text := range []string{invitation.Prefix, invitation.Prefix + "e30", word[:len(word)-4], word + "\n" + other.Word(), word[:len(word)-4] + " Thanks", word[:90] + other.Word()} {
		if got, err := invitation.Parse(text); err == nil {
			t.Errorf("%q: got %v", text, got)
		}
	}
	if got, err := invitation.Parse("AKIAEXAMPLE secret"); got != nil || err != nil {
		t.Errorf("an access key: got %v, %v", got, err)
	}
	if text := fmt.Sprintf("%v %+v", sample, &sample); strings.Contains(text, sample.SecretAccessKey) {
		t.Errorf("the secret is printed: %s", text)
	}
}

func TestParseFindsTheInvitationInAMessage(t *testing.T) {
	t.Parallel()
	want := sample
	for range 3 { // each length of base64's last group
		want.User += "b"
		for _, message := range []string{
			"WORD.", "“WORD”", "_WORD_", "WORD a", "WORD ab", "WORD abc", "WORD\nThanks", "WORD\n> WORD", "See kmsd-invite-bob.txt: WORD",
			"WORD\nInvited bob. Send the invitation over a private channel.\nIt works once, with: kmsd login https://a < FILE\n",
		} {
			for _, lineBreak := range []string{"", "\r\n", "\n> > ", "=\r\n", "\u200b", "\n\u00a0"} {
				word := want.Word()
				text := strings.ReplaceAll(message, "WORD", word[:5]+lineBreak+word[5:70]+lineBreak+word[70:])
				if got, err := invitation.Parse(text); err != nil || !reflect.DeepEqual(got, &want) {
					t.Errorf("%q: got %v, %v", text, got, err)
				}
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(sample.Word())
	f.Fuzz(func(t *testing.T, text string) {
		got, err := invitation.Parse(text)
		if got != nil && (err != nil || got.AccessKeyID == "" || got.SecretAccessKey == "") {
			t.Errorf("got %v, %v", got, err)
		}
	})
}
