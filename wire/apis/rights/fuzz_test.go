package rights

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"testing"
)

// FuzzStoredPolicies checks that a policy is still recognized after an update writes it again.
func FuzzStoredPolicies(f *testing.F) {
	const account = "111122223333"
	for _, name := range []string{"testdata/policies.json", "testdata/teams.json"} {
		var golden map[string]json.RawMessage
		text, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		if err := json.Unmarshal(text, &golden); err != nil {
			f.Fatal(err)
		}
		for _, name := range slices.Sorted(maps.Keys(golden)) {
			f.Add(string(golden[name]))
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		if r, ok := Of(text); ok {
			if _, ok := Of(r.Policy().String()); !ok {
				t.Errorf("the rights count as edited: %s", r.Policy())
			}
		}
		if o, ok := TeamTrustOf(text, account); ok {
			if _, ok := TeamTrustOf(o.Policy(account).String(), account); !ok {
				t.Errorf("the groups count as edited: %s", o.Policy(account))
			}
		}
		if found := TrustOf(text, account); found != nil && TrustOf(found.Policy(account).String(), account) == nil {
			t.Errorf("the trust counts as edited: %s", found.Policy(account))
		}
	})
}
