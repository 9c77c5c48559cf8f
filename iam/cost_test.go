package iam_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// cost is a key policy at the size limit, with the worst-case request of a given length.
type cost struct {
	name, policy string
	ctx          func(n int) fixed
}

// conditioned returns a key policy that allows its account, filled to the size limit with
// conditional Deny statements.
func conditioned(condition string) string {
	return full(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"`+accountA+`"},"Action":"*","Resource":"*"},`,
		`{"Effect":"Deny","Principal":"*","Action":"*","Resource":"*","Condition":`+condition+`}`, `]}`)
}

func costs() []cost {
	agent := func(n int) fixed { return fixed{"kms:encryptioncontext:app": {strings.Repeat("a", n)}} }
	names := func(n int) fixed {
		var list []string
		for i := range n / 4 {
			list = append(list, fmt.Sprintf("%04d", i))
		}
		return fixed{"kms:encryptioncontextkeys": list}
	}
	one := func(value string) string {
		return conditioned(`{"StringLike":{"kms:EncryptionContext:app":"` + value + `"}}`)
	}
	return []cost{
		{"a run of ?", one("*" + strings.Repeat("?", 6000) + "b"), agent},
		{"runs of ? between *", one("*" + strings.Repeat("?", 3000) + "b*"), agent},
		{"? and letters", one("*" + strings.Repeat("a?", 100) + "b*"), agent},
		{"letters", one(strings.Repeat("*a", 100) + "*b*"), agent},
		{"short patterns", one("*a?b*"), agent},
		{"all names with all patterns", conditioned(`{"ForAnyValue:StringLike":{"kms:EncryptionContextKeys":["*a?b*"` + strings.Repeat(`,"*a*"`, 1000) + `]}}`), names},
	}
}

// BenchmarkCostlyPolicies measures the worst-case cost of a decision under key policies of legal
// size, with values of the usual length, ten times that, and the maximum.
func BenchmarkCostlyPolicies(b *testing.B) {
	for _, c := range costs() {
		policy := parse(b, c.policy, iam.KeyPolicy)
		for _, n := range []int{80, 800, 8192} {
			b.Run(fmt.Sprintf("%s/%d", c.name, n), func(b *testing.B) {
				s, r := root(accountA), c.ctx(n).request("kms:Decrypt")
				for b.Loop() {
					iam.AuthorizeKey(s, r, policy, true)
				}
			})
		}
	}
}

// No key policy at the size limit exhausts the step budget for values of ten times the usual
// length.
func TestOrdinaryRequestsAreDecided(t *testing.T) {
	t.Parallel()
	for _, c := range costs() {
		d := iam.AuthorizeKey(root(accountA), c.ctx(800).request("kms:Decrypt"), parse(t, c.policy, iam.KeyPolicy), true)
		if !d.Allowed || d.Exceeded {
			t.Errorf("%s: got %+v", c.name, d)
		}
	}
}

// All the policies that can apply to a user at once, full of short patterns: ten managed ones
// of its own, and ten and the inline ones of each of its ten groups (AWS: "IAM and AWS STS
// quotas").
func TestAllPoliciesOfAUserAreDecided(t *testing.T) {
	t.Parallel()
	const managed, groups = 6144, 10
	filled := func(size int) string {
		const before, after = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"*","Resource":"*","Condition":{"StringLike":{"aws:k":[`, `]}}}}`
		return before + strings.TrimSuffix(strings.Repeat(`"*a?b*",`, (size-len(before)-len(after))/8), ",") + after
	}
	s := user(t, allow("kms:*", "*"))
	one, inline := parse(t, filled(managed), iam.IdentityPolicy), parse(t, filled(5120), iam.IdentityPolicy)
	for range 10 + 10*groups {
		s.Identity = append(s.Identity, iam.Attached{Policy: one})
	}
	for range groups {
		s.Identity = append(s.Identity, iam.Attached{Policy: inline})
	}
	r := fixed{"aws:k": {strings.Repeat("a", 512)}}.request("kms:Decrypt")
	if d := iam.AuthorizeKey(s, r, parse(t, iam.DefaultKeyPolicy(accountA), iam.KeyPolicy), true); !d.Allowed {
		t.Errorf("got %+v", d)
	}
}

// A request that exhausts the step budget is denied with that reason: an Allow does not apply, and
// a Deny does. The root user can still replace the key policy.
func TestTooLargeRequests(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	var names []string
	for i := range 2000 {
		names = append(names, fmt.Sprint("n", i))
	}
	ctx := fixed{"kms:encryptioncontextkeys": names}
	const refusal = "because the request is too large for the policies that decide on the kms:Decrypt action"
	values := strings.TrimSuffix(strings.Repeat(`"x",`, 7500), ",")
	for _, tt := range []struct{ effect, before string }{
		{"Deny", `{"Effect":"Allow","Principal":"*","Action":"*","Resource":"*"},`}, {"Allow", ""},
	} {
		policy := parse(t, `{"Statement":[`+tt.before+`{"Effect":"`+tt.effect+`","Principal":"*","Action":"*","Resource":"*","Condition":{"ForAnyValue:StringNotEquals":{"kms:EncryptionContextKeys":"`+
			names[0]+`"},"ForAnyValue:StringEquals":{"kms:EncryptionContextKeys":[`+values+`]}}}]}`, iam.KeyPolicy)
		d := iam.AuthorizeKey(root(accountA), ctx.request("kms:Decrypt"), policy, true)
		if d.Allowed || !d.Exceeded || d.Explicit != (tt.effect == "Deny") || d.Why("kms:Decrypt") != refusal {
			t.Errorf("%s: got %+v, %s", tt.effect, d, d.Why("kms:Decrypt"))
		}
		want := tt.effect == "Deny" // the policy is read to its end: it denies nothing, and its Allow allows nothing
		if d := iam.AuthorizeKey(root(accountA), ctx.request("kms:PutKeyPolicy"), policy, true); d.Allowed != want || d.Exceeded {
			t.Errorf("PutKeyPolicy under %s: got %+v", tt.effect, d)
		}
		if d := iam.AuthorizeKey(root(accountB), ctx.request("kms:PutKeyPolicy"), policy, true); d.Allowed || !d.Exceeded {
			t.Errorf("PutKeyPolicy of another account under %s: got %+v", tt.effect, d)
		}
	}
}
