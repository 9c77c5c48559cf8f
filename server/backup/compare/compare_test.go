package compare_test

import "testing"

// The verdicts are those of "Comparison" in docs/reference/backups.md.
func TestStatesAfterAFork(t *testing.T) {
	for name, tt := range map[string]scenario{
		// The source has nothing to add.
		"no writes":         {nil, nil, nil},
		"changes only here": {steps{createKey(newKey), disableKey, aliasKey, putSecret("old", "v2")}, nil, nil},
		"the same change":   {steps{disableKey}, steps{disableKey}, nil},

		// The cluster never had it.
		"a new key":             {nil, steps{createKey(newKey)}, items{"missing: key new"}},
		"a new secret":          {nil, steps{putSecret("new", "v1")}, items{"missing: secret new"}},
		"a new version":         {nil, steps{putSecret("old", "v2")}, items{"change: secret old", "missing: secret version v2"}},
		"an unrelated deletion": {steps{destroySecret}, steps{createKey(newKey)}, items{"missing: key new", "destroyed: secret old"}},

		// The cluster had it.
		"a destroyed key":    {steps{destroyKey(oldKey)}, nil, items{"destroyed: key old"}},
		"a destroyed secret": {steps{destroySecret}, nil, items{"destroyed: secret old"}},

		// It may have been destroyed on purpose.
		"a destroyed key that changed there":    {steps{destroyKey(oldKey)}, steps{describeKey}, items{"undecided: key old"}},
		"a destroyed secret that changed there": {steps{destroySecret}, steps{putSecret("old", "v2")}, items{"undecided: secret old"}},
		"a new key that is pending deletion":    {nil, steps{createKey(newKey), scheduleDeletion(newKey)}, items{"undecided: key new"}},
		"a key that was restored and destroyed": {steps{restoreKey(newKey), destroyKey(newKey)}, steps{createKey(newKey)}, items{"undecided: key new"}},
		"a new key and a rollback":              {steps{rollBack}, steps{createKey(newKey)}, items{"undecided: key new"}},
		"a destroyed secret and a rollback":     {steps{rollBack, destroySecret}, nil, items{"undecided: secret old"}},

		// Only the source has changed it.
		"a disabled key":       {nil, steps{disableKey}, items{"revocation: key old"}},
		"a scheduled deletion": {nil, steps{scheduleDeletion(oldKey)}, items{"revocation: key old"}},
		"a deleted secret":     {nil, steps{destroySecret}, items{"revocation: secret old"}},
		"a new tag":            {nil, steps{tagKey}, items{"revocation: tags old"}},
		"a new alias":          {nil, steps{aliasKey}, items{"change: alias new"}},
		"a new description":    {nil, steps{describeKey}, items{"change: key old"}},

		// Both sides may have changed it.
		"different changes":       {steps{describeKey}, steps{disableKey}, items{"undecided: key old"}},
		"a change and a deletion": {steps{putSecret("old", "v2")}, steps{destroySecret}, items{"undecided: secret old"}},
		"a rollback and a change": {steps{rollBack}, steps{disableKey}, items{"undecided: key old"}},
		"tags only here":          {steps{tagKey}, nil, items{"undecided: tags old"}},
	} {
		t.Run(name, func(t *testing.T) { tt.check(t, elect) })
	}
}

func TestStatesWhenOneDescendsFromTheOther(t *testing.T) {
	for name, tt := range map[string]scenario{
		"the same state":            {nil, nil, nil},
		"changes since a backup":    {steps{createKey(newKey), disableKey, tagKey}, nil, nil},
		"a deletion since a backup": {steps{destroySecret}, nil, items{"destroyed: secret old"}},
		"a source that is ahead":    {nil, steps{createKey(newKey), destroySecret}, items{"missing: key new", "revocation: secret old"}},
	} {
		t.Run(name, func(t *testing.T) { tt.check(t) })
	}
}

// A leader that is resumed from a memory snapshot forks without an election. By the marks alone, the
// cluster has had every write of these sources.
func TestStatesDistrustsMarksThatRecordsContradict(t *testing.T) {
	for name, tt := range map[string]scenario{
		"one record differs at one index": {steps{describeKey}, steps{disableKey}, items{"undecided: key old"}},
		"the source lacks a record":       {steps{aliasKey, destroySecret}, steps{createKey(newKey)}, items{"undecided: key new", "undecided: secret old"}},
	} {
		t.Run(name, func(t *testing.T) { tt.check(t) })
	}
}
