package rights

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestGoldenPolicies(t *testing.T) {
	t.Parallel()
	var golden struct {
		Account             string
		Rights              Set
		Trust               Trust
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
	r.Edition = secondEdition
	slices.Reverse(r.Secrets)
	r.Paths = append(r.Paths, r.Paths...)
	if !r.Policy().Equals(string(golden.Policy)) || !golden.Trust.Policy(golden.Account).Equals(string(golden.TrustPolicy)) {
		t.Errorf("got\n%s\n%s", r.Policy(), golden.Trust.Policy(golden.Account))
	}
	// Stored policies must stay readable, or kmsd app update refuses them.
	if _, ok := Of(string(golden.Policy)); !ok || TrustOf(string(golden.TrustPolicy), golden.Account) == nil {
		t.Error("a generated policy counts as edited")
	}
	var earlier Document
	if err := json.Unmarshal(golden.Policy, &earlier); err != nil {
		t.Fatal(err)
	}
	earlier.Statement = earlier.Statement[:len(earlier.Statement)-2]
	if found, _ := Of(earlier.String()); !found.Policy().Equals(earlier.String()) {
		t.Error("a policy without batches and references does not keep its text")
	}
	const edit = `"Id": "edited", "Version"`
	if _, ok := Of(strings.Replace(string(golden.Policy), `"Version"`, edit, 1)); ok {
		t.Error("an edited policy counts as generated")
	}
}

func TestGoldenTeamPolicies(t *testing.T) {
	t.Parallel()
	var golden struct {
		Account                                                                string
		Rights                                                                 Set
		SignOn                                                                 TeamTrust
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
	team.ForPeople = true
	for want, r := range map[string]Set{
		string(golden.AppPolicy): golden.Rights, string(golden.TeamPolicy): team, string(golden.EmptyTeamPolicy): {ForPeople: true},
		string(golden.NewTeamPolicy): {Keys: team.Keys, ListsKeys: true, ForPeople: true},
	} {
		r.Edition = secondEdition
		if _, recognized := Of(want); !recognized || !r.Policy().Equals(want) {
			t.Errorf("got %s, and recognized is %t", r.Policy(), recognized)
		}
	}
	byEmail := golden.SignOn
	byEmail.Claim = "Email"
	byEmail.Groups = []string{"ada@example.com"}
	for want, o := range map[string]TeamTrust{
		string(golden.TrustPolicy): golden.SignOn, string(golden.EmailTrustPolicy): byEmail, string(golden.ClosedTrustPolicy): {},
	} {
		if _, recognized := TeamTrustOf(want, golden.Account); !recognized || !o.Policy(golden.Account).Equals(want) {
			t.Errorf("got %s, and recognized is %t", o.Policy(golden.Account), recognized)
		}
	}
}
