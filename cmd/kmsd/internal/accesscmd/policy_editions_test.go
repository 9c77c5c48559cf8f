package accesscmd

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// The files in testdata/editions are named KIND-EDITION.json. They never change, because clusters have stored their texts.
func TestEveryEditionIsRecognized(t *testing.T) {
	t.Parallel()
	const account = "123456789012"
	bob := &identity{session: &session{account: account}, entity: entity{Arn: "arn:aws:iam::" + account + ":user/kmsd-user/bob"}}
	for kind, oldest := range map[string]edition{
		"reader": firstEdition, "writer": secondEdition, "owner": secondEdition, "person": secondEdition, "runner": thirdEdition,
		"prefixes": thirdEdition,
	} {
		for want := oldest; want <= newestEdition; want++ {
			data, err := os.ReadFile(fmt.Sprintf("testdata/editions/%s-%d.json", kind, want))
			if err != nil {
				t.Fatal(err)
			}
			text := string(data)
			r, _ := rightsOf(text)
			editions := r.editions()
			switch kind {
			case "owner":
				editions = prefixPolicy(account, ownership.Prefix{Name: "pay/", Region: "us-east-1"})
			case "runner":
				editions = func(edition) document {
					return runPolicy(account, ownership.TeamRef{Team: "pay", RoleID: "TEAM-ROLE-ID"})
				}
			case "person":
				expires, _ := time.Parse(time.RFC3339, policyTime.FindString(text))
				editions = func(e edition) document { return bob.personPolicy(e, expires) }
			}
			if got, _ := editions.editionOf(text); got != want {
				t.Errorf("%s: got edition %d, want %d", kind, got, want)
			}
			if _, generated := editions.editionOf(strings.Replace(text, "Allow", "Deny", 1)); generated {
				t.Errorf("%s %d: an edited text counts as generated", kind, want)
			}
		}
	}
}

func TestNewestEditionIsUsedOnlyIfItFitsWhole(t *testing.T) {
	t.Parallel()
	padded := func(n int) rights {
		return rights{Keys: map[string]string{testKeys + strings.Repeat("k", n): hmacKeys}, Secrets: []string{testSecrets + "a/*"}, edition: newestEdition}
	}
	room := maxPolicy - len(padded(0).policy().String())
	for padding, want := range map[int]edition{room: newestEdition, room + 1: secondEdition} {
		s := newScriptedSession(t, nil)
		r := padded(padding)
		wantRefusal(t, padding, s.fitPolicy(&r), "")
		text := r.policy().String()
		stored, _ := rightsOf(text)
		warned := strings.Contains(s.notes.String(), "Terraform")
		if stored.edition != want || !strings.Contains(text, "BatchGetSecretValue") || warned == (want == newestEdition) {
			t.Errorf("got edition %d and the notes %q, want %d", stored.edition, &s.notes, want)
		}
	}
	longest := strings.Repeat("p", 63) + "/"
	for region, want := range map[string]edition{"ap-southeast-1": newestEdition, "eu-" + strings.Repeat("x", 27) + "-1": secondEdition} {
		editions := prefixPolicy(testAccount, ownership.Prefix{Name: longest, Region: region})
		if got := editions.newestThatFits(); got != want || !editions(got).fits() {
			t.Errorf("%s: got edition %d with %d characters, want %d", region, got, len(editions(got).String()), want)
		}
	}
}
