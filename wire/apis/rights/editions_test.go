package rights

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/wire/apis/ownership"
)

const (
	testAccount = "111122223333"
	testKeys    = "arn:aws:kms:eu-west-1:111122223333:key/"
	testSecrets = "arn:aws:secretsmanager:eu-west-1:111122223333:secret:"
)

// The files in testdata/editions are named KIND-EDITION.json. They never change, because clusters have stored their texts.
// An edition without a file has left the text as it was, and a text counts as the newest edition that generates it.
func TestEveryEditionIsRecognized(t *testing.T) {
	t.Parallel()
	const account = "123456789012"
	for kind, texts := range map[string][]Edition{
		"reader": {1, 2, 3}, "writer": {2, 3}, "owner": {2, 3}, "person": {2, 3}, "runner": {3}, "prefixes": {3, 4}, "deleter": {4},
	} {
		for i, first := range texts {
			want := NewestEdition
			if i+1 < len(texts) {
				want = texts[i+1] - 1
			}
			data, err := os.ReadFile(fmt.Sprintf("testdata/editions/%s-%d.json", kind, first))
			if err != nil {
				t.Fatal(err)
			}
			text := string(data)
			r, _ := Of(text)
			editions := r.Editions()
			switch kind {
			case "owner":
				editions = PrefixPolicy(account, ownership.Prefix{Name: "pay/", Region: "us-east-1"})
			case "runner":
				editions = func(Edition) Document {
					return RunPolicy(account, ownership.TeamRef{Team: "pay", RoleID: "TEAM-ROLE-ID"})
				}
			case "person":
				expires, _ := time.Parse(time.RFC3339, policyTime.FindString(text))
				editions = func(e Edition) Document {
					return PersonPolicy(account, "arn:aws:iam::"+account+":user/kmsd-user/bob", e, expires)
				}
			}
			if got, _ := editions.EditionOf(text); got != want {
				t.Errorf("%s: got edition %d, want %d", kind, got, want)
			}
			if _, generated := editions.EditionOf(strings.Replace(text, "Allow", "Deny", 1)); generated {
				t.Errorf("%s %d: an edited text counts as generated", kind, want)
			}
		}
	}
}

func TestNewestEditionIsUsedOnlyIfItFitsWhole(t *testing.T) {
	t.Parallel()
	padded := func(n int) Set {
		return Set{Keys: map[string]string{testKeys + strings.Repeat("k", n): hmacKeys}, Secrets: []string{testSecrets + "a/*"}, Edition: NewestEdition}
	}
	room := MaxSize - len(padded(0).Policy().String())
	for padding, want := range map[int]Edition{room: NewestEdition, room + 1: secondEdition} {
		r := padded(padding)
		warnings, err := r.Fit()
		if err != nil {
			t.Fatal(err)
		}
		text := r.Policy().String()
		stored, _ := Of(text)
		warned := strings.Contains(fmt.Sprint(warnings), "Terraform")
		if stored.Edition != want || !strings.Contains(text, "BatchGetSecretValue") || warned == (want == NewestEdition) {
			t.Errorf("got edition %d and the warnings %q, want %d", stored.Edition, warnings, want)
		}
	}
	longest := strings.Repeat("p", 63) + "/"
	for region, want := range map[string]Edition{"ap-southeast-1": NewestEdition, "eu-" + strings.Repeat("x", 27) + "-1": secondEdition} {
		editions := PrefixPolicy(testAccount, ownership.Prefix{Name: longest, Region: region})
		if got := editions.NewestThatFits(); got != want || !editions(got).Fits() {
			t.Errorf("%s: got edition %d with %d characters, want %d", region, got, len(editions(got).String()), want)
		}
	}
}

func TestPolicyWithoutRoomForRotationSaysSo(t *testing.T) {
	t.Parallel()
	padded := func(n int) Set {
		return Set{Keys: map[string]string{testKeys + strings.Repeat("k", n): hmacKeys}, CreateKeys: []string{testKeys + "a/*"}, Edition: NewestEdition}
	}
	room := MaxSize - len(padded(0).Policy().String())
	for padding, fits := range map[int]bool{room: true, room + 1: false} {
		r := padded(padding)
		warnings, err := r.Fit()
		if err != nil {
			t.Fatal(err)
		}
		warned := len(warnings) == 1 && strings.Contains(warnings[0], "EnableKeyRotation")
		if strings.Contains(r.Policy().String(), "kms:EnableKeyRotation") != fits || warned == fits {
			t.Errorf("with %d characters of room, got the warnings %q and the policy %s", room-padding, warnings, r.Policy())
		}
	}
}
