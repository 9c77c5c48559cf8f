package accesscmd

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
		if r, ok := rightsOf(text); ok {
			if _, ok := rightsOf(r.policy().String()); !ok {
				t.Errorf("the rights count as edited: %s", r.policy())
			}
		}
		if o, ok := signOnOf(text, account); ok {
			if _, ok := signOnOf(o.policy(account).String(), account); !ok {
				t.Errorf("the groups count as edited: %s", o.policy(account))
			}
		}
		if found := trustOf(text, account); found != nil && trustOf(found.policy(account).String(), account) == nil {
			t.Errorf("the trust counts as edited: %s", found.policy(account))
		}
	})
}
