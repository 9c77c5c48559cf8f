package commandtest

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// TestExplainDocument runs the commands in docs/use/access-denied.md on a terminal, and checks that they print what the page shows.
func TestExplainDocument(t *testing.T) {
	withCarol(t, func(t *testing.T, n *testNode, _ string, actual *strings.Replacer) {
		for _, e := range examples(t, manual.Read(t, manual.Explain)) {
			n.onScreen(e[0]+" --data "+n.data, "^"+regexp.QuoteMeta(actual.Replace(e[1]))+"$")
		}
	})
}

// The patterns match the whole output, so they also show that it is short and has no other caveat.
func TestExplainOnATerminal(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("web/db", s.key)
		s.putParameter("/web/host", s.key)
		s.all(0, "app create web --secret web/db --read-parameters /web/host", "app create job --no-rights", "team create ops --key shop")
		const (
			readsSecret = `^Allowed: app web may call GetSecretValue on web/db.\n  secret +allowed by policy kmsd-app-web, statement Secrets\n` +
				`  key +shop: allowed by policy kmsd-app-web, statement \w+\n`
			nearestAndRepair = `  nearest .*\n\nTo allow it, .*\n  kmsd .*\n    That lets app job .*\n(    --only .*\n)?$`
		)
		s.onScreen("explain web GetSecretValue web/db", readsSecret+"$")
		s.onScreen("explain web GetParameter /web/host", `^Allowed: app web may call GetParameter on /web/host.\n  parameter .*\n  key .*\n$`)
		s.onScreen("explain job GetSecretValue web/db", `^Denied: app job may not call GetSecretValue on web/db.\n  secret .*\n`+nearestAndRepair)
		s.onScreen("explain job GetParameter /web/host", `^Denied: .*\n  parameter +no identity-based policy allows it\n`+nearestAndRepair)
		s.onScreen("explain job Decrypt shop", `^Denied: app job may not call Decrypt on shop.\n  key .*\n`+nearestAndRepair)
		s.onScreen("explain web Decrypt shop", `^Denied: .*\n  key .*\n  nearest .*for calls through a service\n(  assumed +no value for kms:enc[^\n]*\n(   .*\n)?)?\nTo allow`)
		s.onScreen("explain team-ops Decrypt shop", `^Allowed: role team-ops may call Decrypt on shop.\n  key .* of team ops, .*\n  left out +session .*\n$`)
		s.onScreen("explain web GetSecretValue web/db --verbose", `(?s)^Decision +allowed.*"Sid": "Secrets".*POLICIES.*also needs its key`)

		s.kmsd(0, "key disable shop --yes")
		s.onScreen("explain web GetSecretValue web/db", readsSecret+`  warning +the call fails while the key's state is Disabled\n$`)
		s.line(0, "", "explain --who GetSecretValue web/db", "every such call fails while the key's state is Disabled")
		s.kmsd(0, "key enable shop")
		s.denyDecrypt("*")
		s.onScreen("explain web GetSecretValue web/db", `^Denied: .* on web/db, but may not use its key.\n  secret +allowed .*\n  key +shop: denied by the key policy, .*\n$`)
	})
}

func TestPolicyReviewOnATerminal(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.onScreen("policy review", `^No findings [^\n]*\n$`)
	})
}
