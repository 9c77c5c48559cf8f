package iam_test

import (
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// pairs returns how many random cases a test runs, normally usual, and their seed.
// KMSD_TEST_PAIRS sets another number, KMSD_TEST_SEED repeats one run.
func pairs(t *testing.T, usual int) (n int, seed uint64) {
	n, seed = usual, sweep.Seed(t)
	if s := os.Getenv("KMSD_TEST_PAIRS"); s != "" {
		var err error
		if n, err = strconv.Atoi(s); err != nil {
			t.Fatal(err)
		}
	}
	return n, seed
}

// TestNaiveEvaluatorAgrees decides random pairs with the evaluator under test and
// with the naive one.
func TestNaiveEvaluatorAgrees(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	n, seed := pairs(t, sweep.Size(6_000, 1_000_000))
	t.Logf("KMSD_TEST_SEED=%d KMSD_TEST_PAIRS=%d", seed, n)
	workers := runtime.GOMAXPROCS(0)
	var mu sync.Mutex
	outcomes := map[string]int{}
	var running sync.WaitGroup
	for w := range workers {
		running.Go(func() {
			g := &generator{rand.New(rand.NewPCG(seed, uint64(w))), pairWords}
			counts := map[string]int{}
			for range n / workers {
				if !g.compare(t, counts) || !g.compareGrants(t, counts) {
					return
				}
			}
			mu.Lock()
			defer mu.Unlock()
			for k, v := range counts {
				outcomes[k] += v
			}
		})
	}
	running.Wait()
	for _, outcome := range []string{"allowed", "explicit deny", "implicit deny"} {
		if outcomes[outcome] < n/50 && !t.Failed() {
			t.Errorf("only %d of %d decisions are of the kind %q: the test tests little", outcomes[outcome], n, outcome)
		}
	}
	for _, outcome := range grantOutcomes {
		if outcomes[outcome] < n/1000 && !t.Failed() {
			t.Errorf("only %d of %d decisions with grants are of the kind %q", outcomes[outcome], n, outcome)
		}
	}
}

// A vocabulary is what random policies are made of.
type vocabulary struct {
	actions, resources, principals []string
	condition                      func(*generator) string // one operator with its key
}

type generator struct {
	*rand.Rand
	vocabulary
}

var pairWords = vocabulary{
	actions: []string{"kms:*", "*", "kms:Decrypt", "kms:Encrypt", "KMS:decrypt", "kms:De*", "kms:*crypt", "kms:?ecrypt", "s3:*", "kms:ReEncrypt*", "kms:GenerateDataKey*"},
	resources: []string{"*", "*", keyARN, "arn:aws:kms:*:111111111111:key/*", "arn:aws:kms:us-east-1:111111111111:key/1234*", "arn:aws:kms:us-*-1:1*1:key/*", "arn:aws:kms:eu-west-1:*:*",
		"arn:aws:kms:us-east-1:111111111111:key/${aws:username}", "arn:aws:kms:us-east-1:${aws:principalaccount}:key/*", "arn:aws:kms:us-*", "arn:aws:kms", "arn:aws:kms:us-east-1:111111111111", "arn:aws:kms:us-east-1:111111111111:key/${kms:none, '1234'}*", "arn:aws:kms:?s-east-1:111111111111:key/????????-*"},
	principals: []string{"*", accountA, "arn:aws:iam::111111111111:root", accountB, userID, otherID, foreign, roleID, roleID + ":s", roleID + ":other"},
	condition:  (*generator).pairCondition,
}

func (g *generator) pick(list ...string) string { return list[g.IntN(len(list))] }

func (g *generator) some(n int, f func() string) string {
	if g.IntN(2) == 0 {
		return strconv.Quote(f())
	}
	var out []string
	for range 1 + g.IntN(n) {
		out = append(out, strconv.Quote(f()))
	}
	return "[" + strings.Join(out, ",") + "]"
}

func (g *generator) action() string { return g.pick(g.actions...) }

func (g *generator) resource() string { return g.pick(g.resources...) }

func (g *generator) statement(principal string) string {
	s := `{"Effect":"` + g.pick("Allow", "Allow", "Allow", "Deny") + `"`
	if principal != "" {
		s += `,"` + g.pick("Principal", "Principal", "Principal", "Principal", "NotPrincipal") + `":` + principal
	}
	s += `,"` + g.pick("Action", "Action", "Action", "NotAction") + `":` + g.some(3, g.action)
	s += `,"` + g.pick("Resource", "Resource", "Resource", "NotResource") + `":` + g.some(3, g.resource)
	if g.IntN(2) == 0 {
		first, second := g.condition(g), g.condition(g)
		if g.IntN(2) == 0 && first[:strings.IndexByte(first, '{')] != second[:strings.IndexByte(second, '{')] {
			first += "," + second
		}
		s += `,"Condition":{` + first + `}`
	}
	return s + "}"
}

func (g *generator) policy(principal func() string) string {
	var list []string
	for range 1 + g.IntN(3) {
		p := ""
		if principal != nil {
			p = principal()
		}
		list = append(list, g.statement(p))
	}
	return `{"Version":"` + g.pick("2012-10-17", "2012-10-17", "2008-10-17") + `","Statement":[` + strings.Join(list, ",") + `]}`
}

func (g *generator) principal() string {
	if g.IntN(8) == 0 {
		return `"*"`
	}
	return `{"AWS":` + g.some(3, func() string { return g.pick(g.principals...) }) + `}`
}

func (g *generator) policies(most int) (out []string) {
	for range g.IntN(most + 1) {
		out = append(out, g.policy(nil))
	}
	return out
}

func (g *generator) caller(t *testing.T) *awstypes.Principal {
	s := []*iam.Subject{user(t), victor(t), xaver(t), session(t), root(accountA), root(accountB)}[g.IntN(6)]
	return s.Principal
}

// subject is the same caller for the evaluator under test.
func (n naiveSubject) subject(t *testing.T) *iam.Subject {
	s := &iam.Subject{Principal: n.who, Identity: identity(t, n.identity...), Session: identity(t, n.sessions...), Scopes: identity(t, n.scopes...)}
	if n.boundary != "" {
		s.Boundary = iam.Attached{Policy: parse(t, n.boundary, iam.IdentityPolicy)}
	}
	return s
}

// compare decides one pair twice.
func (g *generator) compare(t *testing.T, counts map[string]int) bool {
	n := naiveSubject{who: g.caller(t), identity: g.policies(3)}
	if g.IntN(4) == 0 {
		n.boundary = g.policy(nil)
	}
	if g.IntN(4) == 0 {
		n.sessions = g.policies(2)
	}
	if g.IntN(8) == 0 {
		n.scopes = g.policies(2)
	}
	key, ctx := g.policy(g.principal), g.context()
	r := ctx.request(g.pick("kms:Decrypt", "kms:Encrypt", "kms:ReEncryptTo", "kms:DescribeKey"))
	crossAccount := g.IntN(4) > 0

	got := iam.AuthorizeKey(n.subject(t), r, parse(t, key, iam.KeyPolicy), crossAccount)
	if want := n.decide(r.Action, key, accountA, ctx, crossAccount); got.Allowed != want {
		t.Errorf("got %+v, want allowed %t\ncaller %+v\naction %s, cross-account %t\nkey policy %s\nidentity %s\nboundary %s\nsession %s\nscopes %s\ncontext %v",
			got, want, *n.who, r.Action, crossAccount, key, strings.Join(n.identity, "\n"), n.boundary, strings.Join(n.sessions, "\n"), strings.Join(n.scopes, "\n"), ctx)
		return false
	}
	switch {
	case got.Allowed:
		counts["allowed"]++
	case got.Explicit:
		counts["explicit deny"]++
	default:
		counts["implicit deny"]++
	}
	return true
}
