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
	for _, text := range []string{word, word + "\r\n", "Here it is: `" + word + "`", word[:60] + "\n  " + word[60:], `{"invitation": "` + word + `", "a": 1}`} {
		if got, err := invitation.Parse(text); err != nil || !reflect.DeepEqual(got, &sample) {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
	for _, text := range []string{invitation.Prefix, invitation.Prefix + "e30", word[:len(word)-4], word + "\n" + word} {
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

func FuzzParse(f *testing.F) {
	f.Add(sample.Word())
	f.Fuzz(func(t *testing.T, text string) {
		got, err := invitation.Parse(text)
		if got != nil && (err != nil || got.AccessKeyID == "" || got.SecretAccessKey == "") {
			t.Errorf("got %v, %v", got, err)
		}
	})
}
