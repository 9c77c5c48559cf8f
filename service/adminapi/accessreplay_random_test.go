package adminapi_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// replayWorld has callers of every kind, by the unique IDs or names that a replay shows.
type replayWorld struct {
	*testkit.Solo
	random     *rand.Rand
	callers    []replayCaller
	principals []string // as JSON
	auditor    testkit.Caller
}

type replayCaller struct {
	name    string
	who     testkit.Caller
	foreign bool
}

func pick[T any](random *rand.Rand, list ...T) T { return list[random.IntN(len(list))] }

func newReplayWorld(t *testing.T, random *rand.Rand) *replayWorld {
	w := &replayWorld{Solo: start(t), random: random, principals: []string{`"*"`, `"*"`, `{"Service":"s3.amazonaws.com"}`}}
	add := func(name, arn string, who testkit.Caller) {
		w.callers = append(w.callers, replayCaller{name, who, strings.HasPrefix(arn, foreignIAM)})
		w.principals = append(w.principals, `{"AWS":"`+arn+`"}`)
	}
	user := func(account, name string, change func(*fsm.Identity), policies ...string) testkit.Caller {
		who, id := w.NewUser(t, account, "/"+name, policies...)
		w.Change(t, id, change)
		add(id, "arn:aws:iam::"+account+":user/"+name, who)
		return who
	}
	tagged := func(i *fsm.Identity) { i.Tags = []fsm.Tag{{Key: "team", Value: "red"}} }
	add(tenant, tenantIAM+"root", testkit.Other)
	add(testkit.Account, foreignIAM+"root", testkit.Root)
	administrator := user(tenant, "admin", tagged, everything)
	user(tenant, "bare", tagged)
	user(tenant, "denied", tagged, everything, deny(allow("kms:Encrypt", "*", "")))
	user(tenant, "bounded", func(i *fsm.Identity) { i.Boundary = iamARN }, everything)
	user(testkit.Account, "partner", tagged, everything)
	for i, params := range [][]string{
		nil, {"Policy", allow("kms:Encrypt", "*", "")}, {"Policy", policyOf(`{"Effect":"Deny","Action":"kms:De*","Resource":"*"}`)},
	} {
		role := w.NewIdentity(t, fsm.KindRole, tenant, "role-"+string(rune('a'+i)), everything)
		w.SetTrust(t, role.ID, trustsAll)
		add(role.ID+":*", role.ARN(), assume(t, w.Solo, administrator, role.ARN(), params...))
	}
	role := w.NewIdentity(t, fsm.KindRole, tenant, "tagged", allow("kms:*", "*", `{"StringEquals":{"aws:PrincipalTag/team":"red"}}`))
	add(role.ID+":*", role.ARN(), w.Session(t, role, "team=red"))
	w.callers = append(w.callers, replayCaller{name: "s3.amazonaws.com", who: w.Session(t, w.NewServiceRole(t, "s3"), "kmsd:account="+tenant)})
	w.auditor, _ = w.NewUser(t, tenant, "/auditor", append([]string{allow("kms:PutKeyPolicy", "*", "")}, replayRights...)...)
	return w
}

// administration keeps the test's own calls allowed. No random statement covers them.
const administration = `{"Effect":"Allow","Principal":{"AWS":"` + tenant + `"},"Resource":"*",` +
	`"Action":["kms:*KeyPolicy","kms:List*","kms:CreateAlias","kms:CreateGrant","kms:GenerateDataKeyWithoutPlaintext"]}`

func (w *replayWorld) statement() string {
	condition := pick(w.random, "", "", "", "",
		`{"StringEquals":{"kms:EncryptionContext:app":"orders"}}`, `{"Null":{"kms:EncryptionContextKeys":"true"}}`,
		`{"StringNotEquals":{"aws:PrincipalTag/team":"red"}}`, `{"StringLike":{"kms:RequestAlias":"alias/*"}}`,
		`{"StringEquals":{"kms:CallerAccount":"`+tenant+`"}}`, `{"ArnLike":{"aws:PrincipalArn":"arn:aws:iam::*:role/*"}}`,
		`{"NotIpAddress":{"aws:SourceIp":"198.51.100.0/24"}}`, `{"Bool":{"aws:SecureTransport":"true"}}`,
		`{"StringEquals":{"kms:KeySpec":"SYMMETRIC_DEFAULT"}}`, `{"Bool":{"kms:ReEncryptOnSameKey":"true"}}`,
		`{"StringEquals":{"kms:EncryptionAlgorithm":"SYMMETRIC_DEFAULT"}}`, `{"StringEquals":{"aws:PrincipalType":"User"}}`)
	action := pick(w.random, `"kms:Encrypt"`, `"kms:De*"`, `["kms:Encrypt","kms:De*","kms:ReEncrypt*"]`, `["kms:Encrypt","kms:De*","kms:ReEncrypt*"]`)
	principal := pick(w.random, pick(w.random, w.principals...), pick(w.random, w.principals[:5]...))
	return `{"Effect":"` + pick(w.random, "Allow", "Allow", "Allow", "Deny") + `","Principal":` + principal + `,"Action":` + action + `,"Resource":"*"` + when(condition) + `}`
}

// policies returns a policy and an edited version of it.
func (w *replayWorld) policies() (current, proposed []string) {
	current, proposed = []string{administration}, []string{administration}
	for range 6 {
		switch s := w.statement(); w.random.IntN(3) {
		case 0:
			current = append(current, s)
		case 1:
			proposed = append(proposed, s)
		default:
			current, proposed = append(current, s), append(proposed, s)
		}
	}
	return current, proposed
}

// A replayCall is the only call of its caller and operation on a key.
type replayCall struct {
	replayCaller
	op string
	in obj
}

// newKey returns a key with the policy and a grant, and calls on it.
func (w *replayWorld) newKey(t *testing.T, policy []string) (key string, calls []replayCall) {
	key = tenantKey(t, w.Solo, policy...)
	alias := "alias/" + key[len(key)-12:]
	w.MustAs(t, testkit.Other, "CreateAlias", obj{"AliasName": alias, "TargetKeyId": key})
	w.MustAs(t, testkit.Other, "CreateGrant", obj{
		"KeyId": key, "GranteePrincipal": tenantIAM + pick(w.random, "user/bare", "role/role-b"), "Operations": []string{"Encrypt"},
		"Constraints": obj{"EncryptionContextSubset": obj{"app": "orders"}},
	})
	context := pick(w.random, obj{}, obj{"app": "orders"})
	blob := w.MustAs(t, testkit.Other, "GenerateDataKeyWithoutPlaintext", obj{"KeyId": key, "KeySpec": "AES_256", "EncryptionContext": context})["CiphertextBlob"]
	for _, c := range w.callers {
		id := pick(w.random, key, "arn:aws:kms:us-east-1:"+tenant+":"+alias)
		calls = append(calls,
			replayCall{c, "Encrypt", encryptWith(id, pick(w.random, obj{}, obj{"app": "orders"}, obj{"app": "billing"}))},
			replayCall{c, "DescribeKey", obj{"KeyId": id}},
			replayCall{c, "Decrypt", obj{"CiphertextBlob": blob, "EncryptionContext": context}})
	}
	return key, calls
}

func (w *replayWorld) allowed(t *testing.T, calls []replayCall) (allowed []bool) {
	for _, c := range calls {
		refusal := w.Call(t, c.who, c.op, c.in).Refusal
		if refusal != nil && refusal.Code != "AccessDeniedException" {
			t.Fatal(refusal)
		}
		allowed = append(allowed, refusal == nil)
	}
	return allowed
}

// effects returns a replay's effects by caller and action.
func (w *replayWorld) effects(t *testing.T, who testkit.Caller, key string, policy []string) map[string]string {
	effects := map[string]string{}
	for _, c := range replay(t, w.Solo, who, key, policy...).Changes {
		name := c.Principal.UniqueID
		if name == "" {
			name = c.Principal.ARN
		}
		effects[name+" "+c.Action] = c.Effect
		if c.Effect == "undetermined" && c.Missing == nil || c.Statement == nil {
			t.Errorf("no reason for %+v", c)
		}
	}
	return effects
}

// Unless a replay says that it cannot tell, it predicts what happens after PutKeyPolicy. That also holds
// for a caller who may read little.
func TestReplayPredictsRealCalls(t *testing.T) {
	t.Parallel()
	random, counts := rand.New(rand.NewPCG(sweep.Seed(t), 33)), map[string]int{}
	var w *replayWorld
	for round := range sweep.Size(15, 500) {
		if round%5 == 0 { // the kit's search reads the whole log
			w = newReplayWorld(t, random)
		}
		current, proposed := w.policies()
		key, calls := w.newKey(t, current)
		before := w.allowed(t, calls)
		predictions := []map[string]string{w.effects(t, testkit.Other, key, proposed), w.effects(t, w.auditor, key, proposed)}
		w.MustAs(t, testkit.Other, "PutKeyPolicy", obj{"KeyId": key, "Policy": policyOf(proposed...)})
		for i, after := range w.allowed(t, calls) {
			c, want := calls[i], map[[2]bool]string{{true, false}: "refused", {false, true}: "allowed"}[[2]bool{before[i], after}]
			if c.foreign && !before[i] {
				want = "" // the key's account has no record
			}
			counts[predictions[0][c.name+" kms:"+c.op]]++
			for by, effects := range predictions {
				if got := effects[c.name+" kms:"+c.op]; got != want && got != "undetermined" {
					t.Fatalf("caller %d, %s %v, replay %d: got %q, want %q\ncurrent: %s\nproposed: %s", i/3, c.op, c.in, by, got, want, current[1:], proposed[1:])
				}
			}
		}
	}
	t.Log(counts)
	if decided := counts["refused"] + counts["allowed"]; decided == 0 || counts["undetermined"] > (decided+counts[""])/4 {
		t.Errorf("too few predictions: %v", counts)
	}
}
