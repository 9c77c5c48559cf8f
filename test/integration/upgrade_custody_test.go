//go:build upgrade

package integration_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
)

// overNetwork runs this tree's command at the member's API, with the root access key.
func (m *member) overNetwork(args ...string) result {
	f := m.f
	f.t.Helper()
	root := []string{"AWS_ACCESS_KEY_ID=" + f.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + f.root.SecretAccessKey}
	return runProgram(f.t, binary, root, append(args, "--endpoint", "https://"+m.api, "--ca-bundle", f.root.APICAFile)...)
}

// wantCustodyOnNodes checks that an administrator's access key copies no key from an upgraded cluster with default settings.
func (f *deployment) wantCustodyOnNodes() {
	t := f.t
	t.Helper()
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	thief, err := age.GenerateX25519Identity()
	must(t, "making the thief's identity", thief, err)
	tokens := f.members[0].admin("token", "list").stdout
	for _, m := range f.members {
		for _, line := range []string{
			"token create", "rotate-recovery --keep-root", "backup recipients --yes --keep-root " + thief.Recipient().String(),
			"root-credential reset --yes",
		} {
			wantText(t, m.overNetwork(strings.Fields(line)...).stderr, "only at a node's admin socket")
		}
	}
	if now := f.members[0].admin("token", "list"); now.code != 0 || now.stdout != tokens {
		t.Errorf("the join tokens have changed from\n%sto %+v", tokens, now)
	}
	stolen, identity := filepath.Join(f.dir, "stolen.backup"), filepath.Join(f.dir, "thief.txt")
	must(t, "saving the thief's identity", 0, os.WriteFile(identity, []byte(thief.String()), 0o600))
	f.ok(f.members[0].overNetwork("backup", "create", "-o", stolen))
	wantText(t, runCommand(t, nil, "backup", "verify", stolen, "--recovery-identity", identity).stderr, "other recovery identities")
	f.ok(runCommand(t, nil, "backup", "verify", stolen, "--recovery-identity", f.identity()))
}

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
	wantTokens := func(want int) {
		t.Helper()
		var list struct{ Tokens []struct{} }
		f.json(old.admin("token", "list", "--json"), &list)
		if len(list.Tokens) != want {
			t.Errorf("there are %d join tokens, want %d", len(list.Tokens), want)
		}
	}

	wantText(t, current.overNetwork("token", "create").stderr, "only at a node's admin socket", "sudo kmsd token create")
	for _, m := range []*member{current, old} {
		unsigned := runProgram(t, binary, []string{"KMSD_CONFIG=" + m.config}, "token", "create")
		wantText(t, unsigned.stderr, "older release", "AWS_ACCESS_KEY_ID")
	}
	wantTokens(0)
	f.ok(current.admin("token", "create"))
	wantTokens(1)

	// The older members still accept the call, which is why the doctor warns.
	f.ok(old.overNetwork("token", "create"))
	wantTokens(2)
	until(t, "the doctor's warning", func() bool {
		return strings.Contains(current.local("doctor").stdout, "this release has no api.custody")
	})
}
