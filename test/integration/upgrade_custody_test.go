//go:build upgrade

package integration_test

import (
	"strings"
	"testing"
)

// custodyAmong checks a member with api.custody: socket whose leader does not know that setting.
func custodyAmong(t *testing.T, previous string) {
	t.Parallel()
	f := startOneWith(t, previous)
	f.joinTwo()
	f.awaitVoters(3)
	old := f.leader()
	current := f.followers(old)[0]
	current.replace(binary)
	until(t, "a leader of the earlier release", func() bool {
		if old = f.leader(); old == current {
			current.replace(binary)
		}
		return old != current
	})
	root := []string{"AWS_ACCESS_KEY_ID=" + f.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + f.root.SecretAccessKey}
	overNetwork := func(m *member) result {
		return runProgram(t, binary, root, "token", "create", "--endpoint", "https://"+m.api, "--ca-bundle", f.root.APICAFile)
	}
	wantTokens := func(want int) {
		t.Helper()
		var list struct{ Tokens []struct{} }
		f.json(old.admin("token", "list", "--json"), &list)
		if len(list.Tokens) != want {
			t.Errorf("there are %d join tokens, want %d", len(list.Tokens), want)
		}
	}

	wantText(t, overNetwork(current).stderr, "only at a node's admin socket", "sudo kmsd token create")
	for _, m := range []*member{current, old} {
		unsigned := runProgram(t, binary, []string{"KMSD_CONFIG=" + m.config}, "token", "create")
		wantText(t, unsigned.stderr, "older release", "AWS_ACCESS_KEY_ID")
	}
	wantTokens(0)
	f.ok(current.admin("token", "create"))
	wantTokens(1)

	// The older members still accept the call, which is why the doctor warns.
	f.ok(overNetwork(old))
	wantTokens(2)
	until(t, "the doctor's warning", func() bool {
		return strings.Contains(current.local("doctor").stdout, "this release has no api.custody")
	})
}
