package adminapi_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// A grantFixture is a cluster with a key whose policy, grants and callers are drawn at random.
type grantFixture struct {
	*rand.Rand
	t       *testing.T
	s       *testkit.Solo
	key     string
	public  bool // the key's policy has an Allow for everybody
	blob    string
	store   storeClient
	grants  []string // their ids
	seen    map[string]int
	holders []grantHolder
	context map[string]obj // the condition keys that a question about a holder needs, by its ARN
}

func (g *grantFixture) pick(list ...string) string { return list[g.IntN(len(list))] }

// policy returns an identity policy, or none.
func (g *grantFixture) policy() string {
	text := allow(g.pick("kms:*", "kms:*", "kms:Encrypt", "s3:*"), "*", "")
	return g.pick("", "", "", text, text, text, text, deny(allow("kms:Decrypt", "*", "")))
}

const (
	sceneService = "s3.amazonaws.com"
	sceneSource  = "arn:aws:s3:us-east-1:111122223333:bucket"
)

func (g *grantFixture) drawCallers() {
	for i, kind := range []string{"user", "temporary user", "session", "session", "oidc session", "saml session", "federated"} {
		p := holderPolicies{identity: g.policy(), boundary: g.pick("", g.policy()), session: g.policy()}
		g.holders = append(g.holders, newGrantHolder(g.t, g.s, kind, g.pick(rootLets, otherLets), fmt.Sprint("holder", i), p))
	}
	for _, account := range []string{rootLets, otherLets} {
		g.holders = append(g.holders, grantHolder{who: accountRoots[account], arn: awstypes.RootARN(account), own: account})
	}
	role := g.s.NewServiceRole(g.t, "s3", oneOrNone(g.policy())...)
	g.holders = append(g.holders, grantHolder{who: g.s.Session(g.t, role, "kmsd:account="+rootLets, "kmsd:source-arn="+sceneSource), arn: sceneService})
	g.context = map[string]obj{sceneService: {"aws:SourceArn": []string{sceneSource}}}
}

// principal returns one of the names that the callers have, except for the service.
func (g *grantFixture) principal() string {
	h := g.holders[g.IntN(len(g.holders)-1)]
	return g.pick(h.own, cmp.Or(h.role, h.own))
}

func (g *grantFixture) drawKey() {
	g.key = keyOpenToGrants(g.t, g.s)
	g.blob, g.store = g.s.NewBlob(g.t, g.key), newStoreClient(g.t, g.s, "archive", g.key)
	for range 8 {
		operations := []string{g.pick("Encrypt", "Decrypt"), g.pick("Decrypt", "DescribeKey", "RetireGrant", "CreateGrant")}
		body := obj{"KeyId": g.key, "GranteePrincipal": g.principal(), "RetiringPrincipal": g.principal(), "Operations": operations}
		if g.IntN(8) == 0 {
			delete(body, "GranteePrincipal")
			body["GranteeServicePrincipal"], body["Constraints"] = sceneService, obj{"SourceArn": sceneSource}
			body["Operations"] = operations[:1]
		}
		g.grants = append(g.grants, g.s.MustAs(g.t, accountRoots[g.pick(rootLets, otherLets)], "CreateGrant", body)["GrantId"].(string))
	}
	var statements []string
	for range 1 + g.IntN(3) {
		effect, principal := g.pick("Allow", "Allow", "Deny"), g.pick(g.principal(), rootLets, otherLets, "*")
		g.public = g.public || effect == "Allow" && principal == "*"
		statements = append(statements, keyStatement(effect, principal, g.pick("kms:Encrypt", "kms:Decrypt", "kms:RetireGrant", "kms:*"), ""))
	}
	putKeyPolicy(g.t, g.s, g.key, statements...)
}

// compare asks about an action for every caller, and makes the call. more are further members of the questions.
func (g *grantFixture) compare(op string, body, more obj) {
	list := allowed(g.t, g.s, "kms:"+op, g.key, more)
	for _, h := range g.holders {
		question := obj{"principal": h.arn, "action": "kms:" + op, "resource": g.key}
		maps.Copy(question, more)
		if g.context[h.arn] != nil {
			question["context"] = g.context[h.arn]
		}
		if h.sessionPolicy != "" {
			question["sessionPolicy"] = h.sessionPolicy
		}
		got := refusalText(g.s.Call(g.t, h.who, op, body))
		if strings.HasPrefix(got, "DryRunOperationException") {
			got = ""
		}
		g.check(&h, question, got, list)
	}
	if action := "kms:" + op; storeOperations[action] != "" {
		h := grantHolder{arn: storePrefix + "archive"}
		g.check(&h, obj{"principal": h.arn, "action": action, "resource": g.key}, refusalText(g.store.call(g.t, g.s, action)), list)
		g.seen[fmt.Sprint("key store listed: ", slices.Contains(list, h.arn))]++
	}
}

// check compares the refusal of a call, empty for none, with the explanation and with the list of who may.
func (g *grantFixture) check(h *grantHolder, question obj, got string, list []string) {
	if explained := explainedText(g.t, g.s, question); explained != got {
		g.t.Errorf("%v:\ncall      %s\nexplained %s", question, got, explained)
	}
	// The list has a role for its sessions, and cannot know a session's policy.
	names := []string{h.arn, strings.Replace(h.arn, "/ci", "/*", 1)}
	always := slices.Contains(list, names[0]) || slices.Contains(list, names[1]) && !g.deniedByName(h, question)
	listed := slices.ContainsFunc(list, func(entry string) bool { return slices.Contains(names, strings.Fields(entry)[0]) })
	// What a federated user may do without being named is listed with the user who gave the session.
	if strings.Contains(h.arn, ":federated-user/") && (h.sessionPolicy != "" || g.public) {
		listed = listed || slices.Contains(list, awstypes.RootARN(strings.Split(h.arn, ":")[4]))
	}
	if got == "" && !listed || got != "" && always && h.sessionPolicy == "" {
		g.t.Errorf("%v: the call got %q, the list is\n%s", question, got, strings.Join(list, "\n"))
	}
	_, reason, _ := strings.Cut(got, " because no ")
	reason, _, _ = strings.Cut(reason, " allows")
	g.seen[fmt.Sprint("allowed: ", got == "", " ", reason)]++
}

// deniedByName reports whether the key's policy has a Deny for the one session, which its role's line cannot show.
func (g *grantFixture) deniedByName(h *grantHolder, question obj) bool {
	a := g.s.Admin(g.t, testkit.Root, "Explain", ask(h.arn, question["action"].(string), g.key, nil))
	statement, _ := a.Body["statement"].(obj)
	return h.role != "" && a.Body["allowed"] == false && strings.Contains(fmt.Sprint(statement["text"]), h.arn)
}

// Explain gives the answer and the message of the real call, and the list of who may agrees with
// both, for random grants, accounts, session policies, boundaries and key stores. KMSD_TEST_SEED
// draws other scenes.
func TestExplainAgreesOnGrants(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	seed, _ := strconv.ParseUint(os.Getenv("KMSD_TEST_SEED"), 10, 64)
	seen := map[string]int{}
	for round := range uint64(20) {
		g := &grantFixture{Rand: rand.New(rand.NewPCG(seed, round)), t: t, s: start(t), seen: seen}
		g.drawCallers()
		g.drawKey()
		g.compare("Encrypt", obj{"KeyId": g.key, "Plaintext": "AA=="}, nil)
		g.compare("Decrypt", obj{"KeyId": g.key, "CiphertextBlob": g.blob}, nil)
		g.compare("DescribeKey", obj{"KeyId": g.key}, nil)
		g.compare("CreateGrant", obj{"KeyId": g.key, "GranteePrincipal": rootLets, "Operations": []string{"Encrypt"}, "DryRun": true},
			obj{"context": obj{"kms:GrantOperations": []string{"Encrypt"}}})
		for _, id := range g.grants[:2] {
			g.compare("RetireGrant", obj{"KeyId": g.key, "GrantId": id, "DryRun": true}, obj{"grantId": id})
		}
		if t.Failed() {
			t.Fatalf("KMSD_TEST_SEED=%d, round %d", seed, round)
		}
	}
	for _, outcome := range []string{"allowed: true ", "allowed: false identity-based policy", "allowed: false session policy",
		"allowed: false permissions boundary", "key store listed: true", "key store listed: false"} {
		if seen[outcome] == 0 {
			t.Errorf("no case of %q among %v", outcome, seen)
		}
	}
}

// A federated user of another account can use a grant only with a session policy, and is listed so.
func TestAllowedFederatedGrantee(t *testing.T) {
	t.Parallel()
	s := start(t)
	key, bob := testkit.ARN(newKey(t, s)), awstypes.FederatedARN(otherLets, "bob")
	s.Must(t, "CreateGrant", obj{"KeyId": key, "GranteePrincipal": bob, "Operations": []string{"Decrypt"}})
	wantSame(t, allowed(t, s, "kms:Decrypt", key, nil), []string{rootARN, bob + " if its session policy"})
	wantSame(t, allowed(t, s, "kms:Encrypt", key, nil), []string{rootARN})
}

// A session policy and a grant are taken only where they can apply, and the policy's statement is shown.
func TestExplainWithSessionPolicyOrGrant(t *testing.T) {
	t.Parallel()
	s := start(t)
	h, key := newGrantHolder(t, s, "session", rootLets, "App", holderPolicies{identity: allow("*", "*", "")}), testkit.ARN(newKey(t, s))
	explain := func(principal, action string, more obj) testkit.Answer {
		return s.Admin(t, testkit.Root, "Explain", questionWith(principal, action, key, more))
	}
	a := explain(h.role, "kms:Decrypt", obj{"sessionPolicy": deny(allow("kms:Decrypt", "*", ""))})
	wantSame(t, a.Body["statement"], any(obj{"policy": "session policy", "attachedTo": sessions + "App/*", "index": 0.0,
		"text": obj{"Effect": "Deny", "Action": "kms:Decrypt", "Resource": "*"}}))
	wantSame(t, a.Body["policies"].([]any)[1].(obj)["kind"], any("session"))
	wantRefusal(t, explain(rootLets, "kms:Decrypt", obj{"sessionPolicy": allow("*", "*", "")}), "ValidationException",
		"Only roles, their sessions, federated users and services have session policies.")
	wantRefusal(t, explain(h.role, "kms:Decrypt", obj{"sessionPolicy": `{`}), "ValidationException", "The session policy is malformed: Syntax errors in policy.")
	id := strings.Repeat("a", 64)
	wantRefusal(t, explain(h.role, "kms:Decrypt", obj{"grantId": id}), "ValidationException", "A grant can be specified only with the action kms:RetireGrant.")
	wantRefusal(t, explain(h.role, "kms:RetireGrant", obj{"grantId": id}), "NotFoundException", "Grant ID "+id+" not found")
	wantRefusal(t, s.Admin(t, testkit.Root, "ExplainAllowed", questionWith("", "kms:RetireGrant", key, obj{"grantId": id})), "NotFoundException", "Grant ID "+id+" not found")
}
