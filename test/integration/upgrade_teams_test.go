//go:build upgrade

package integration_test

import (
	"slices"
	"strings"
	"testing"
)

// selfServiceAmong checks that the nodes of a release without kmsd's flags among the condition keys give a
// member nothing more, whether they follow or lead.
func selfServiceAmong(t *testing.T, previous string) {
	t.Parallel()
	f := startHeld(t, previous)
	f.joinTwo()
	f.awaitVoters(3)
	root := []string{"AWS_ACCESS_KEY_ID=" + f.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + f.root.SecretAccessKey}
	run := func(m *member, credential []string, line string) result {
		env := slices.Concat(credential, []string{"AWS_ENDPOINT_URL=https://" + m.api, "AWS_REGION=" + f.region, "AWS_CA_BUNDLE=" + f.root.APICAFile})
		return runOnce(t, binary, env, strings.Fields(line)...)
	}
	leader := f.leader()
	follower, old := f.followers(leader)[0], f.followers(leader)[1]
	setUp := func(line string) (variables []string) {
		r := run(leader, root, line)
		f.ok(r)
		return strings.Fields(strings.NewReplacer("export ", "", "'", "").Replace(r.stdout))
	}
	setUp("team create pay --own pay/")
	setUp("key create web/sessions")
	setUp("app create job --no-rights")
	bob := setUp("user create bob --team pay")
	invitation := setUp("user create ann --team pay --invite")[0]
	accept := func(m *member) result {
		home := t.TempDir()
		env := []string{"AWS_CONFIG_FILE=" + home + "/config", "AWS_SHARED_CREDENTIALS_FILE=" + home + "/credentials"}
		return runAnswering(t, binary, env, strings.NewReader(invitation), "login", "https://"+m.api)
	}
	wantRefused := func(m *member, lines ...string) {
		t.Helper()
		for _, line := range lines {
			wantText(t, run(m, bob, line).stderr, "not authorized")
		}
	}
	withheld := []string{
		"key share pay/orders --user bob", "key share pay/orders --app job --admin", "key update pay/orders --remove-tag kmsd:prefix",
		"key create web/other", "key show web/sessions", "encrypt --key web/sessions " + leader.config,
	}

	f.ok(run(follower, bob, "key create pay/orders"))
	f.ok(run(follower, bob, "key share pay/orders --app job --only encrypt"))
	wantRefused(follower, withheld...)

	old.replace(previous)
	f.ok(run(old, bob, "key create pay/cards"))
	f.ok(run(old, bob, "encrypt --key pay/orders "+leader.config))
	wantRefused(old, withheld...)

	follower.replace(previous)
	until(t, "a leader of the earlier release", func() bool {
		leader.replace(binary)
		return f.leader() != leader
	})
	for _, m := range []*member{leader, old} {
		wantRefused(m, withheld...)
		wantRefused(m, "key share pay/cards --app job")
	}
	wantText(t, accept(old).stderr, "kmsd user rotate ann")
	if shown := run(leader, root, "key show pay/cards"); shown.stdout == "" || strings.Contains(shown.stdout, "job") {
		t.Errorf("want a key without shares, got %+v", shown)
	}
}
