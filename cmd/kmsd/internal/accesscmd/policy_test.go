package accesscmd

import (
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// The file has inputs and outputs, so that other generators of these policies can be tested against it.
func TestGoldenPolicies(t *testing.T) {
	t.Parallel()
	var golden struct {
		Account             string
		Rights              rights
		Trust               trust
		Policy, TrustPolicy json.RawMessage
	}
	text, err := os.ReadFile("testdata/policies.json")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, &golden); err != nil {
		t.Fatal(err)
	}
	r := golden.Rights
	r.edition = secondEdition
	slices.Reverse(r.Secrets)
	r.Paths = append(r.Paths, r.Paths...)
	if !r.policy().equals(string(golden.Policy)) || !golden.Trust.policy(golden.Account).equals(string(golden.TrustPolicy)) {
		t.Errorf("got\n%s\n%s", r.policy(), golden.Trust.policy(golden.Account))
	}
	// Stored policies must stay readable, or kmsd app update refuses them.
	if _, ok := rightsOf(string(golden.Policy)); !ok || trustOf(string(golden.TrustPolicy), golden.Account) == nil {
		t.Error("a generated policy counts as edited")
	}
	var earlier document
	if err := json.Unmarshal(golden.Policy, &earlier); err != nil {
		t.Fatal(err)
	}
	earlier.Statement = earlier.Statement[:len(earlier.Statement)-2]
	if found, _ := rightsOf(earlier.String()); !found.policy().equals(earlier.String()) {
		t.Error("a policy without batches and references does not keep its text")
	}
	const edit = `"Id": "edited", "Version"`
	if _, ok := rightsOf(strings.Replace(string(golden.Policy), `"Version"`, edit, 1)); ok {
		t.Error("an edited policy counts as generated")
	}
}

func TestGoldenTeamPolicies(t *testing.T) {
	t.Parallel()
	var golden struct {
		Account                                                                string
		Rights                                                                 rights
		SignOn                                                                 signOn
		AppPolicy, TeamPolicy, EmptyTeamPolicy, TrustPolicy, ClosedTrustPolicy json.RawMessage
		EmailTrustPolicy, NewTeamPolicy                                        json.RawMessage
	}
	text, err := os.ReadFile("testdata/teams.json")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, &golden); err != nil {
		t.Fatal(err)
	}
	team := golden.Rights
	team.forPeople = true
	for want, r := range map[string]rights{
		string(golden.AppPolicy): golden.Rights, string(golden.TeamPolicy): team, string(golden.EmptyTeamPolicy): {forPeople: true},
		string(golden.NewTeamPolicy): {Keys: team.Keys, ListsKeys: true, forPeople: true},
	} {
		r.edition = secondEdition
		if _, recognized := rightsOf(want); !recognized || !r.policy().equals(want) {
			t.Errorf("got %s, and recognized is %t", r.policy(), recognized)
		}
	}
	byEmail := golden.SignOn
	byEmail.Claim = "Email"
	byEmail.Groups = []string{"ada@example.com"}
	for want, o := range map[string]signOn{
		string(golden.TrustPolicy): golden.SignOn, string(golden.EmailTrustPolicy): byEmail, string(golden.ClosedTrustPolicy): {},
	} {
		if _, recognized := signOnOf(want, golden.Account); !recognized || !o.policy(golden.Account).equals(want) {
			t.Errorf("got %s, and recognized is %t", o.policy(golden.Account), recognized)
		}
	}
}

func TestExportsSurviveTheShell(t *testing.T) {
	t.Parallel()
	for _, value := range []string{"", "a+b/c", "it's", "$(echo x) `echo y` $HOME", "a\nb", "~", `a\ "b";*`} {
		out, err := exec.Command("sh", "-c", exports(map[string]string{"V": value})+`printf %s "$V"`).Output()
		if err != nil || string(out) != value {
			t.Errorf("%q became %q, %v", value, out, err)
		}
	}
}
