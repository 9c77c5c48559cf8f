package iam_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/iam"
)

// oddGenerator makes policies in which many statements apply but for an odd condition.
func oddGenerator(t *testing.T) (g *generator, n int) {
	n, seed := pairs(t, 20_000)
	t.Logf("KMSD_TEST_SEED=%d KMSD_TEST_PAIRS=%d", seed, n)
	words := pairWords
	words.actions, words.condition = []string{"*", "kms:*", "kms:Put*", "kms:Decrypt"}, (*generator).oddCondition
	words.resources = []string{"*", "*", "*", keyARN, "arn:aws:kms:us-east-1:111111111111:key/*${aws:TagKeys}*"}
	return &generator{rand.New(rand.NewPCG(seed, 0)), words}, n
}

// Under any stored key policy, identity policies and boundary, the upgrade does not change who may
// replace the key policy, except for those who pass a regular condition only under the legacy rules.
func TestUpgradeKeepsWhoMayReplaceKeyPolicies(t *testing.T) {
	t.Parallel()
	g, n := oddGenerator(t)
	n /= 10
	allowed := 0
	for range n {
		naive := naiveSubject{who: g.caller(t), identity: g.policies(2)}
		s := &iam.Subject{Principal: naive.who, Identity: identity(t, naive.identity...)}
		if g.IntN(4) == 0 {
			naive.boundary = g.policy(nil)
			s.Boundary = identity(t, naive.boundary)[0]
		}
		key, ctx := g.policy(g.principal), g.context()
		got := iam.AuthorizeKey(s, ctx.request("kms:PutKeyPolicy"), parse(t, key, iam.KeyPolicy), false)
		if want := naive.decide("kms:PutKeyPolicy", key, accountA, ctx, false); got.Allowed != want {
			t.Fatalf("got %+v, want allowed %t\n%+v\nkey policy %s\ncontext %q", got, want, naive, key, ctx)
		}
		if got.Allowed {
			allowed++
		}
	}
	if allowed < n/50 {
		t.Errorf("only %d of %d are allowed: the test tests little", allowed, n)
	}
}

// Single conditions are compared with both models. For kms:PutKeyPolicy nothing is gained, no Deny
// has become weaker, and ConditionFindings reports the statements whose result has changed.
func TestUpgradeOfSingleConditions(t *testing.T) {
	t.Parallel()
	g, n := oddGenerator(t)
	changed := 0
	n /= 5
	for range n {
		effect, ctx := g.pick("Allow", "Deny"), g.context()
		text := conditional(effect, "{"+g.oddCondition()+"}")
		policy, statement := parse(t, text, iam.IdentityPolicy), naiveParse(text).statements[0]
		call := naiveCall{action: "kms:Decrypt", resource: keyARN, ctx: ctx}
		want := call.applies("2012-10-17", statement)
		call.legacy = true
		before, now := call.applies("2012-10-17", statement), speaks(t, policy, "kms:Decrypt", ctx)
		lookAlike := strings.Contains(text, "IgnoreCase") && strings.ContainsAny(strings.Join(ctx["aws:principaltag/letter"], ""), "ſİ") ||
			strings.Contains(text, "Bool") && strings.Contains(strings.Join(ctx["aws:principaltag/bool"], ""), "ſ")
		put := before
		if _, err := iam.ParseNew(text, iam.IdentityPolicy); err == nil && now == (effect == "Deny") {
			put = now
		}
		switch {
		case now != want:
			t.Fatalf("got %t, want %t: %s\n%q", now, want, text, ctx)
		case speaks(t, policy, "kms:PutKeyPolicy", ctx) != put:
			t.Fatalf("for kms:PutKeyPolicy the result is not %t: %s\n%q", put, text, ctx)
		case effect == "Deny" && before && !now:
			t.Fatalf("the Deny no longer holds: %s\n%q", text, ctx)
		case now != before && !lookAlike && iam.ConditionFindings(text, iam.IdentityPolicy) == nil:
			t.Fatalf("the result has changed to %t without a finding: %s\n%q", now, text, ctx)
		case now != before:
			changed++
		}
	}
	if changed < n/25 {
		t.Errorf("only %d of %d results have changed: the test tests little", changed, n)
	}
}
