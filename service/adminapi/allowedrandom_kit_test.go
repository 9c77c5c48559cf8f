package adminapi_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// A whoWorld has two accounts with random identities, and a key, a secret and a parameter of the tenant with random
// policies.
type whoWorld struct {
	*testkit.Solo
	random *rand.Rand
	// candidates are in the order in which Who evaluates them.
	candidates []whoCandidate
	// principals are what policies and grants can name.
	principals             []string
	groups                 []string // the IDs of the tenant's groups
	key, secret, parameter string   // ARNs
}

type whoCandidate struct {
	account string
	arn     string // as Who shows it
	after   string // the marker after which it is the first candidate
}

const whoUsers, whoRoles = 6, 3

// keyPolicyConditions test the caller, and what only a real call has.
var keyPolicyConditions = []string{
	`{"StringEquals":{"aws:PrincipalTag/team":"red"}}`,
	`{"StringNotEquals":{"aws:PrincipalTag/team":"red"}}`,
	`{"ArnLike":{"aws:PrincipalArn":"arn:aws:iam::*:role/*"}}`,
	`{"StringEquals":{"aws:PrincipalAccount":"${aws:ResourceAccount}"}}`,
	`{"StringLike":{"aws:userid":"*:ci"}}`,
	`{"StringNotLike":{"aws:userid":["*:ci","AIDA*"]}}`,
	`{"IpAddress":{"aws:SourceIp":"10.0.0.0/8"}}`,
	`{"NotIpAddress":{"aws:SourceIp":"10.0.0.0/8"}}`,
	`{"StringEquals":{"kms:EncryptionContext:app":"orders"}}`,
	`{"StringLike":{"kms:ViaService":"secretsmanager.*"}}`,
}

// allConditions include those on the resource, which a key policy cannot have.
var allConditions = append([]string{
	`{"StringEquals":{"aws:ResourceTag/team":"${aws:PrincipalTag/team}"}}`,
	`{"StringEquals":{"aws:ResourceTag/owner":"${aws:username}"}}`,
	`{"ForAnyValue:StringEquals":{"kms:ResourceAliases":"alias/u2"}}`,
}, keyPolicyConditions...)

func newWhoWorld(t *testing.T, random *rand.Rand) *whoWorld {
	w := &whoWorld{Solo: start(t), random: random}
	w.key = tenantKey(t, w.Solo, delegation)
	tags := []obj{{"Key": "team", "Value": "red"}, {"Key": "owner", "Value": "u1"}}
	w.secret = w.mustCall(t, "secretsmanager", "CreateSecret", obj{"Name": "u2/db", "SecretString": "x", "KmsKeyId": w.key, "Tags": tags})["ARN"].(string)
	w.mustCall(t, "ssm", "PutParameter", obj{"Name": "/u3/db", "Value": "x", "Type": "SecureString", "Tier": "Advanced", "KeyId": w.key, "Tags": tags})
	w.parameter = "arn:aws:ssm:us-east-1:" + tenant + ":parameter/u3/db"
	w.MustAs(t, testkit.Other, "CreateAlias", obj{"AliasName": "alias/u2", "TargetKeyId": w.key})
	w.MustAs(t, testkit.Other, "TagResource", obj{"KeyId": w.key, "Tags": []obj{{"TagKey": "owner", "TagValue": "u1"}}})
	w.addIdentities(t, testkit.Account)
	w.addIdentities(t, tenant)
	w.addGrants(t)

	sharing := obj{"Effect": "Allow", "Principal": obj{"AWS": testkit.Account}, "Action": []string{"ssm:GetParameter"}, "Resource": w.parameter}
	w.mustCall(t, "ssm", "PutResourcePolicy", obj{"ResourceArn": w.parameter, "Policy": policyOf(jsonText(sharing))})
	w.mustCall(t, "secretsmanager", "PutResourcePolicy", obj{"SecretId": w.secret, "ResourcePolicy": w.resourcePolicy(allConditions), "BlockPublicPolicy": false})
	keyPolicy := w.resourcePolicy(keyPolicyConditions,
		pick(random, delegation, delegation, administration),
		keyStatement("Allow", testkit.Account, "kms:De*", ""),
		keyStatement("Allow", "*", "kms:Encrypt", `{"ForAnyValue:StringEquals":{"kmsd:PrincipalGroupIds":"`+pick(random, w.groups...)+`"}}`))
	w.MustAs(t, testkit.Other, "PutKeyPolicy", obj{"KeyId": w.key, "Policy": keyPolicy, "BypassPolicyLockoutSafetyCheck": true})
	return w
}

func (w *whoWorld) mustCall(t *testing.T, service, operation string, in obj) obj {
	t.Helper()
	a := w.Raw(t, testkit.Other, service, operation, jsonText(in))
	if a.Refusal != nil || a.Err != nil {
		t.Fatalf("%s: %v, %v", operation, a.Refusal, a.Err)
	}
	return parse(t, string(a.Raw)).(obj)
}

// addIdentities adds users and roles, with inline and managed policies, groups, boundaries and tags.
func (w *whoWorld) addIdentities(t *testing.T, account string) {
	managed := []string{adminARN, iamARN}
	var groups []string
	for i := range 2 {
		managed = append(managed, w.NewManagedPolicy(t, account, fmt.Sprint("m", i), w.identityPolicy()))
		groups = append(groups, w.NewIdentity(t, fsm.KindGroup, account, fmt.Sprint("g", i), w.identityPolicy()).ID)
	}
	w.groups = groups
	w.principals = append(w.principals, "arn:aws:iam::"+account+":root")
	after := "accounts/" + account + "/root"
	for n := range whoUsers + whoRoles {
		kind, noun, name := fsm.KindUser, "user", fmt.Sprint("u", n)
		if n >= whoUsers {
			kind, noun, name = fsm.KindRole, "role", fmt.Sprint("r", n)
		}
		identity := w.NewIdentity(t, kind, account, name, pick(w.random, nil, []string{w.identityPolicy()})...)
		w.Change(t, identity.ID, func(i *fsm.Identity) {
			i.Attached = pick(w.random, nil, nil, []string{pick(w.random, managed...)})
			i.Boundary = pick(w.random, "", "", "", pick(w.random, managed...))
			i.Tags = pick(w.random, nil, []fsm.Tag{{Key: "team", Value: pick(w.random, "red", "blue")}})
			if kind == fsm.KindUser {
				i.Groups = groups[:w.random.IntN(3)]
			}
		})
		w.principals = append(w.principals, identity.ARN())
		candidate := whoCandidate{account, identity.ARN(), after}
		if kind == fsm.KindRole {
			sessions := "arn:aws:sts::" + account + ":assumed-role/" + name
			candidate.arn = sessions + "/*"
			w.principals = append(w.principals, sessions+"/ci")
		}
		w.candidates = append(w.candidates, candidate)
		after = "accounts/" + account + "/" + noun + "/" + name
	}
}

func (w *whoWorld) addGrants(t *testing.T) {
	for range pick(w.random, 0, 1, 5) {
		in := obj{"KeyId": w.key, "GranteePrincipal": pick(w.random, w.principals...), "Operations": []string{"Decrypt", pick(w.random, "CreateGrant", "Encrypt")}}
		if w.random.IntN(2) == 0 {
			in["Constraints"] = obj{"EncryptionContextSubset": obj{"app": "orders"}}
		}
		w.MustAs(t, testkit.Other, "CreateGrant", in)
	}
}

// statement returns a statement without its principal and resource.
func (w *whoWorld) statement(conditions []string) obj {
	s := obj{"Effect": pick(w.random, "Allow", "Allow", "Allow", "Allow", "Deny")}
	s[pick(w.random, "Action", "Action", "Action", "NotAction")] = pick(w.random,
		[]string{"*"}, []string{"kms:*"}, []string{"kms:De*", "secretsmanager:Get*", "ssm:GetParameter"},
		[]string{"kms:?ncrypt", "kms:*Grant"}, []string{"secretsmanager:*", "ssm:*"})
	if w.random.IntN(2) == 0 {
		s["Condition"] = json.RawMessage(pick(w.random, conditions...))
	}
	return s
}

func (w *whoWorld) identityPolicy() string {
	var statements []string
	for range 1 + w.random.IntN(3) {
		s := w.statement(allConditions)
		s[pick(w.random, "Resource", "Resource", "Resource", "NotResource")] = pick(w.random,
			[]string{"*"}, []string{"*"}, []string{w.key}, []string{"arn:aws:kms:*:*:key/*", w.secret, w.parameter},
			[]string{"arn:aws:secretsmanager:*:*:secret:${aws:username}/*", "arn:aws:ssm:*:*:parameter/${aws:username}/*"})
		statements = append(statements, jsonText(s))
	}
	return policyOf(statements...)
}

func (w *whoWorld) resourcePolicy(conditions []string, statements ...string) string {
	for range 5 {
		s := w.statement(conditions)
		s["Resource"] = "*"
		s["Principal"] = obj{"AWS": pick(w.random, w.principals...)}
		if s["Condition"] != nil && w.random.IntN(2) == 0 {
			s["Principal"] = "*"
		}
		statements = append(statements, jsonText(s))
	}
	return policyOf(statements...)
}
