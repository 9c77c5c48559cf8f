//go:build upgrade

package integration_test

import (
	"slices"
	"strings"
	"testing"
)

// sharesAmong checks that the nodes of a release without shares give nobody more access.
func sharesAmong(t *testing.T, previous string) {
	t.Parallel()
	f := startHeld(t, previous)
	f.joinTwo()
	f.awaitVoters(3)
	root := []string{"AWS_ACCESS_KEY_ID=" + f.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + f.root.SecretAccessKey}
	run := func(m *member, credential []string, line string) result {
		env := slices.Concat(credential, []string{"AWS_ENDPOINT_URL=https://" + m.api, "AWS_REGION=" + f.region, "AWS_CA_BUNDLE=" + f.root.APICAFile})
		return runOnce(t, binary, env, strings.Fields(line)...)
	}
	current := f.leader()
	old := f.followers(current)[0]
	setUp := func(line string) (variables []string) {
		r := run(current, root, line)
		f.ok(r)
		return strings.Fields(strings.NewReplacer("export ", "", "'", "").Replace(r.stdout))
	}
	setUp("key create shop")
	setUp("team create pay --no-rights")
	setUp("team create ops --no-rights")
	callers := map[string][]string{
		"job": setUp("app create job --no-rights"), "former": setUp("app create former --no-rights"),
		"member": setUp("user create member --team pay"), "outsider": setUp("user create outsider --team ops"),
	}
	setUp("key share shop --team pay --app job --app former --only encrypt")
	setUp("key unshare shop --app former")
	wantAccess := func(m *member, allowed ...string) {
		t.Helper()
		for name, credential := range callers {
			r := run(m, credential, "encrypt --key shop "+m.config)
			if slices.Contains(allowed, name) {
				f.ok(r)
			} else {
				wantText(t, r.stderr, "not authorized")
			}
		}
	}

	old.replace(previous)
	wantAccess(current, "job", "member")
	wantAccess(old, "job")
	wantText(t, run(old, root, "key share shop --team ops").stderr, "finish the upgrade")

	for _, m := range f.members {
		if m != current && m != old {
			m.replace(previous)
		}
	}
	until(t, "a leader of the earlier release", func() bool {
		current.replace(binary)
		return f.leader() != current
	})
	wantText(t, run(current, root, "key share shop --team ops").stderr, "finish the upgrade")
	wantAccess(current, "job", "member")
	wantAccess(old, "job")
}
