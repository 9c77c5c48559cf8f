package model_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	badToken     = "InvalidGrantTokenException"
	isDryRun     = "DryRunOperationException"
	otherAccount = testkit.OtherAccount
)

// grantRun runs random steps against a target and the model.
type grantRun struct {
	*rand.Rand
	t          *testing.T
	target     *target
	principals []*principal
	keys       []*grantKey
	grants     []*grant
	trace      []string
	count      map[string]int
}

// TestGrantsOfOneNode runs many random steps on one state machine. KMSD_TEST_SEED
// repeats the steps of a run.
func TestGrantsOfOneNode(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	runGrants(t, 3000, &target{
		nodes: 1, apply: func(args fsm.Args) { s.Apply(t, args) }, seal: s.Keyring.Seal, now: s.Now,
		do: func(_ int, who testkit.Caller, op string, body obj) (obj, *awstypes.Error) {
			return s.Do(t, who, op, body)
		},
	})
}

// TestGrantsOfNodes runs on three nodes. A call's change must be visible on all of them when it
// returns.
func TestGrantsOfNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testGrantsOfNodes)
}

func testGrantsOfNodes(t *testing.T) {
	c := startNodes(t)
	c.Until("the keyring is there", func() bool { return c.Nodes[0].Keyring().Current() != 0 })
	secret, err := c.Nodes[0].Keyring().Seal(service.SecretPurpose, testkit.OtherKey, []byte("a secret of the tests"))
	if err != nil {
		t.Fatal(err)
	}
	c.Apply(fsm.CreateAccount{Account: fsm.Account{ID: otherAccount, Created: 1, Status: fsm.StatusActive},
		AccessKey: fsm.AccessKey{ID: testkit.OtherKey, Account: otherAccount, Type: awstypes.PrincipalRoot, UniqueID: otherAccount, Status: fsm.StatusActive, Created: 1, SecretTerm: 1, Secret: secret}})
	runGrants(t, defaultSteps, &target{nodes: 3, apply: c.Apply, seal: c.Nodes[0].Keyring().Seal, now: c.now, do: c.DoAs})
	c.CheckDigests()
}

func runGrants(t *testing.T, steps int, pl *target) {
	seed := sweep.Seed(t)
	g := &grantRun{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, target: pl, principals: pl.principals(t), count: map[string]int{}}
	for range 2 {
		made, _ := pl.do(0, testkit.Root, "CreateKey", obj{})
		g.keys = append(g.keys, &grantKey{id: made["KeyMetadata"].(obj)["KeyId"].(string)})
	}
	for range steps {
		if g.step(); t.Failed() {
			for _, line := range g.trace[max(0, len(g.trace)-30):] {
				t.Log(line)
			}
			return
		}
	}
	g.compare()
	for _, what := range []string{"CreateGrant by root", "CreateGrant by another", "CreateGrant again", "RetireGrant", "RevokeGrant", "use", "CreateGrant AccessDeniedException", "use AccessDeniedException", "use InvalidGrantTokenException", "RetireGrant AccessDeniedException"} {
		if g.count[what] == 0 && steps > 1000 {
			t.Errorf("no %s happened: %v", what, g.count)
		}
	}
}

func (g *grantRun) step() {
	switch dice := g.IntN(100); {
	case dice < 30:
		g.create()
	case dice < 42:
		g.retire()
	case dice < 48:
		g.revoke()
	case dice < 51:
		g.switchKey()
	case dice < 56:
		g.compare()
	default:
		g.use()
	}
}

func choose[T any](g *grantRun, of ...T) T { return of[g.IntN(len(of))] }

// alive are the grants that have not ended.
func (g *grantRun) alive() []*grant {
	return slices.DeleteFunc(slices.Clone(g.grants), func(h *grant) bool { return h.over })
}

// anyGrant draws a grant, mostly one that is alive; nil without any.
func (g *grantRun) anyGrant() *grant {
	if alive := g.alive(); len(alive) > 0 && g.IntN(6) > 0 {
		return choose(g, alive...)
	}
	if len(g.grants) == 0 {
		return nil
	}
	return choose(g, g.grants...)
}

// call makes a call through a node and expects the given code.
func (g *grantRun) call(p *principal, op string, body obj, want string) obj {
	g.t.Helper()
	node := g.IntN(g.target.nodes)
	answer, refusal := g.target.do(node, p.caller, op, body)
	got := ok
	if refusal != nil {
		got = refusal.Code
	}
	g.trace = append(g.trace, fmt.Sprintf("node %d: %s %s %v: %s", node, p.name, op, body, got))
	if got != want {
		g.t.Errorf("%s %s %v: answered %q (%v), want %q", p.name, op, body, got, refusal, want)
	}
	return answer
}

func (g *grantRun) context() map[string]string {
	out := map[string]string{}
	for _, name := range []string{"a", "A", "b"} {
		if g.IntN(2) == 0 {
			out[name] = choose(g, "1", "1", "2")
		}
	}
	return out
}

// draw makes up a grant.
func (g *grantRun) draw() *grant {
	h := &grant{key: choose(g, g.keys...), grantee: choose(g, g.arns()...), name: choose(g, "", "", "n", "m")}
	for _, op := range []string{"Encrypt", "GenerateDataKeyWithoutPlaintext", "CreateGrant", "RetireGrant", "DescribeKey"} {
		if g.IntN(5) < 2 {
			h.operations = append(h.operations, op)
		}
	}
	if len(h.operations) == 0 {
		h.operations = []string{"Encrypt"}
	}
	if g.IntN(3) == 0 {
		h.retiring = choose(g, g.arns()...)
	}
	if h.kind = choose(g, "", "", "EncryptionContextEquals", "EncryptionContextSubset"); h.kind != "" {
		h.context = g.context()
		if len(h.context) == 0 { // as good as no constraint
			h.kind, h.context = "", nil
		}
	}
	// Often copy or narrow another grant, so that names collide and delegation chains form.
	if like := g.anyGrant(); like != nil && g.IntN(2) == 0 {
		h.key, h.operations, h.kind, h.context = like.key, like.operations, like.kind, like.context
		if g.IntN(2) == 0 {
			h.grantee, h.retiring, h.name = like.grantee, like.retiring, like.name
		}
	}
	return h
}

// arns returns the principals that grants can name.
func (g *grantRun) arns() []string {
	out := []string{rootOf(testkit.Account), rootOf(otherAccount)}
	for _, p := range g.principals {
		out = append(out, p.names...)
	}
	return out
}

// create creates a grant. The key policy allows the root user, and everyone else needs a grant. No
// policy delegates to anyone here.
func (g *grantRun) create() {
	h, p := g.draw(), choose(g, g.principals...)
	if dice := g.IntN(3); dice == 0 {
		p = g.principals[0]
	} else if dice == 1 {
		p = g.chained(h, p)
	}
	h.issuer = p.account
	may := p == g.principals[0]
	for _, parent := range g.alive() {
		may = may || parent.key == h.key && p.matchesARN(parent.grantee, parent.issuer) && parent.covers(h)
	}
	want := ok
	switch {
	case !may:
		want = denied
	case h.key.disabled:
		want = isDisabled
	}
	body := obj{"KeyId": testkit.ARN(h.key.id), "GranteePrincipal": h.grantee, "Operations": h.operations}
	if h.retiring != "" {
		body["RetiringPrincipal"] = h.retiring
	}
	if h.kind != "" {
		body["Constraints"] = obj{h.kind: h.context}
	}
	if h.name != "" {
		body["Name"] = h.name
	}
	answer := g.call(p, "CreateGrant", body, want)
	if want != ok || g.t.Failed() {
		g.count["CreateGrant "+want]++
		return
	}
	h.id, h.token = answer["GrantId"].(string), answer["GrantToken"].(string)
	g.made(h, p)
}

// chained makes the grant resemble one that its caller can delegate, if there is one.
func (g *grantRun) chained(h *grant, p *principal) *principal {
	parents := slices.DeleteFunc(g.alive(), func(h *grant) bool { return !h.permits("CreateGrant") })
	if len(parents) == 0 {
		return p
	}
	parent := choose(g, parents...)
	h.key, h.operations, h.kind, h.context = parent.key, parent.operations, parent.kind, parent.context
	if len(h.context) > 0 && g.IntN(2) == 0 {
		h.kind = choose(g, "EncryptionContextEquals", "EncryptionContextSubset")
	}
	if h.kind != "" && g.IntN(2) == 0 {
		if h.context = g.context(); len(h.context) == 0 {
			h.kind, h.context = "", nil
		}
	}
	for _, holder := range g.principals {
		if holder.matchesARN(parent.grantee, parent.issuer) {
			p = holder
		}
	}
	return p
}

// made records a grant that a call created, or found by its name.
func (g *grantRun) made(h *grant, p *principal) {
	slices.Sort(h.operations)
	for _, old := range g.grants {
		again := !old.over && h.name != "" && old.same(h)
		if again != (old.id == h.id) {
			g.t.Errorf("%v is answered, while there was %v", h, old)
		}
		if again {
			g.count["CreateGrant again"]++
			old.token = h.token
			return
		}
	}
	by := "another"
	if p == g.principals[0] {
		by = "root"
	}
	g.count["CreateGrant by "+by]++
	g.grants = append(g.grants, h)
	g.checkOnAllNodes(h)
}

// checkOnAllNodes checks on every node whether the grant is in force, with a call by its grantee that no
// other grant allows.
func (g *grantRun) checkOnAllNodes(h *grant) {
	op, body := "Encrypt", obj{"KeyId": testkit.ARN(h.key.id), "Plaintext": "AA==", "EncryptionContext": h.context, "DryRun": true}
	if !h.permits(op) || h.key.disabled {
		return
	}
	for _, p := range g.principals[2:] {
		if !p.matchesARN(h.grantee, h.issuer) {
			continue
		}
		want := isDryRun
		if !g.allowed(p, h.key, op, h.context) {
			want = denied
		}
		for node := range g.target.nodes {
			if _, refusal := g.target.do(node, p.caller, op, body); refusal.Code != want {
				g.t.Errorf("node %d, %s with %v: answered %v, want %s", node, p.name, h, refusal, want)
			}
		}
	}
}

// allowed reports whether a call is allowed. The key policy allows the root user of the key's
// account.
func (g *grantRun) allowed(p *principal, key *grantKey, op string, context map[string]string) bool {
	return p == g.principals[0] || slices.ContainsFunc(g.alive(), func(h *grant) bool {
		return h.key == key && p.matchesARN(h.grantee, h.issuer) && h.permits(op) && (op == "DescribeKey" || h.allowsContext(context))
	})
}

// use calls an operation that grants can allow, sometimes with a grant token.
func (g *grantRun) use() {
	p, key, context := choose(g, g.principals...), choose(g, g.keys...), g.context()
	if h := g.anyGrant(); h != nil && g.IntN(2) == 0 {
		if key = h.key; h.kind != "" {
			context = maps.Clone(h.context)
		}
	}
	op := choose(g, "Encrypt", "GenerateDataKeyWithoutPlaintext", "DescribeKey")
	body := obj{"KeyId": testkit.ARN(key.id)}
	switch op {
	case "Encrypt":
		body["Plaintext"], body["EncryptionContext"] = "AA==", context
	case "GenerateDataKeyWithoutPlaintext":
		body["NumberOfBytes"], body["EncryptionContext"] = 16, context
	}
	want := ok
	switch {
	case !g.allowed(p, key, op, context):
		want = denied
	case key.disabled && op != "DescribeKey":
		want = isDisabled
	}
	if h := g.anyGrant(); h != nil && g.IntN(3) == 0 {
		body["GrantTokens"] = []string{h.token}
		if h.over {
			want = badToken
		}
	}
	g.call(p, op, body, want)
	g.count[strings.TrimSpace("use "+want)]++
}

// retire ends a grant by its token or by its id.
func (g *grantRun) retire() {
	h, p := g.anyGrant(), choose(g, g.principals...)
	if h == nil {
		return
	}
	body, byToken := obj{"KeyId": testkit.ARN(h.key.id), "GrantId": h.id}, g.IntN(2) == 0
	if byToken {
		body = obj{"GrantToken": h.token}
	}
	want := ok
	switch {
	case h.over && byToken:
		want = badToken
	case h.over && p.account == testkit.Account:
		want = notFound
	case h.over || !h.mayRetire(p):
		want = denied
	}
	g.call(p, "RetireGrant", body, want)
	g.end(h, "RetireGrant", want)
}

// revoke revokes a grant. Only the key policy can allow this, never a grant.
func (g *grantRun) revoke() {
	h, p := g.anyGrant(), g.principals[0]
	if h == nil {
		return
	}
	if g.IntN(4) == 0 {
		p = choose(g, g.principals...)
	}
	want := ok
	switch {
	case p != g.principals[0]:
		want = denied
	case h.over:
		want = notFound
	}
	g.call(p, "RevokeGrant", obj{"KeyId": testkit.ARN(h.key.id), "GrantId": h.id}, want)
	g.end(h, "RevokeGrant", want)
}

func (g *grantRun) end(h *grant, op, code string) {
	g.count[strings.TrimSpace(op+" "+code)]++
	if code == ok {
		h.over = true
		g.checkOnAllNodes(h)
	}
}

func (g *grantRun) switchKey() {
	key := choose(g, g.keys...)
	op := map[bool]string{true: "EnableKey", false: "DisableKey"}[key.disabled]
	g.call(g.principals[0], op, obj{"KeyId": key.id}, ok)
	key.disabled = !key.disabled
}

// compare lists all grants on a node, by key and by who may retire them.
func (g *grantRun) compare() {
	node := g.IntN(g.target.nodes)
	want, retirable := map[string]string{}, map[string]string{}
	for _, h := range g.alive() {
		want[h.id] = h.String()
		if h.retiring == g.principals[2].names[0] {
			retirable[h.id] = h.String()
		}
	}
	got := map[string]string{}
	for _, key := range g.keys {
		maps.Copy(got, g.list(node, "ListGrants", obj{"KeyId": key.id}))
	}
	found := g.list(node, "ListRetirableGrants", obj{"RetiringPrincipal": g.principals[2].names[0]})
	if !maps.Equal(got, want) || !maps.Equal(found, retirable) {
		g.t.Errorf("node %d lists\n%v\nand to retire\n%v\nwant\n%v\nand\n%v", node, got, found, want, retirable)
	}
}

func (g *grantRun) list(node int, op string, body obj) map[string]string {
	out := map[string]string{}
	for body["Limit"] = 1 + g.IntN(20); ; {
		page, refusal := g.target.do(node, testkit.Root, op, body)
		if refusal != nil {
			g.t.Errorf("%s: %v", op, refusal)
			return nil
		}
		for _, e := range page["Grants"].([]any) {
			h := g.listed(e.(obj))
			if _, twice := out[h.id]; twice {
				g.t.Errorf("%s shows %v twice", op, h)
			}
			out[h.id] = h.String()
		}
		if page["Truncated"] != true {
			return out
		}
		body["Marker"] = page["NextMarker"]
	}
}

// listed converts a list entry to the model's representation.
func (g *grantRun) listed(e obj) *grant {
	text := func(name string) string { s, _ := e[name].(string); return s }
	h := &grant{id: text("GrantId"), grantee: text("GranteePrincipal"), retiring: text("RetiringPrincipal"), name: text("Name")}
	for _, key := range g.keys {
		if testkit.ARN(key.id) == text("KeyId") {
			h.key = key
		}
	}
	for _, op := range e["Operations"].([]any) {
		h.operations = append(h.operations, op.(string))
	}
	slices.Sort(h.operations)
	constraints, _ := e["Constraints"].(obj)
	for kind, pairs := range constraints {
		h.kind, h.context = kind, map[string]string{}
		for k, v := range pairs.(obj) {
			h.context[k] = v.(string)
		}
	}
	return h
}
