package commandtest

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// keyRules are the cases of rights, losses and owners that console/test/keys-rules.spec.ts also runs.
type keyRules struct {
	// Statements allow kms:Encrypt on every resource, unless they say otherwise.
	Statements map[string]appInput
	Access     []accessCase
	// Teams has arguments of kmsd team create. Attached gives a prefix's policy to other identities.
	Teams    []string
	Attached map[string]string
	Keys     map[string]struct {
		Tags         map[string]string
		Owners, Note string
	}
}

// An accessCase has an old key with the aliases shop and spare, and a new key. The parameter /shop/token and the
// secrets s00, s01 and so on store alias/shop. With Managed, they use their default keys, and nothing changes.
type accessCase struct {
	Name, Managed string
	Secrets       int
	// Users are IAM users, except for the tenant, which is another account.
	Users map[string]accessUser
}

type accessUser struct {
	// IAM, Old and New name statements in the user's and the keys' policies. Grant has operations on the old key.
	IAM, Old, New, Grant []string
	// Can is a direct operation or a kind of values, followed by "if" when only some calls are allowed.
	Can string
	// Unchecked is set if the key's description omits the user, and says that it is incomplete.
	Unchecked bool
	// NewKey is about the calls by alias/shop after its move. OldKey is about the calls by any name of the old key,
	// after the move or removal. Each is one of lossOutcomes.
	NewKey, OldKey string
	// Gains is set if the move names the user as one who may gain access.
	Gains bool
}

// A lossOutcome says where a preview lists a user, and whether one of the user's calls then fails.
type lossOutcome struct{ certain, possible, fails bool }

var lossOutcomes = map[string]lossOutcome{
	"":                    {},
	"loses":               {certain: true, fails: true},
	"may lose, and does":  {possible: true, fails: true},
	"may lose, but keeps": {possible: true},
}

func readKeyRules(t *testing.T) (rules keyRules) {
	file, err := os.Open("../keycmd/testdata/rules.json")
	mustWork(t, err)
	defer file.Close()
	decoder := json.NewDecoder(file)
	decoder.DisallowUnknownFields()
	mustWork(t, decoder.Decode(&rules))
	return rules
}

// An accessSite is a node with the keys, values and users of an accessCase.
type accessSite struct {
	*busyKey
	accessCase
	statements map[string]appInput
}

func newAccessSite(s *appSite, statements map[string]appInput, c accessCase) *accessSite {
	a := &accessSite{&busyKey{appSite: s, holders: map[string]*kmsclient.Client{}}, c, statements}
	a.alias = strings.Split(s.key, "key/")[0] + "alias/shop"
	delegation := allowStatement("kms:*", "*")
	delegation["Principal"] = appInput{"AWS": s.account}
	oldPolicy, newPolicy := []appInput{delegation}, []appInput{delegation}
	for _, name := range slices.Sorted(maps.Keys(c.Users)) {
		user := c.Users[name]
		a.addPrincipal(name, user)
		oldPolicy = append(oldPolicy, a.expand(user.Old, a.arnOf(name))...)
		newPolicy = append(newPolicy, a.expand(user.New, a.arnOf(name))...)
	}
	s.do("kms:PutKeyPolicy", appInput{"KeyId": s.key, "Policy": policyOf(oldPolicy...)}, nil)
	s.newKey("next", appInput{"Policy": policyOf(newPolicy...)})
	s.line(0, "", "key alias shop spare")
	a.storeValues("first")
	return a
}

func (a *accessSite) arnOf(name string) string {
	if name == "tenant" {
		return "arn:aws:iam::" + tenantAccount + ":root"
	}
	return "arn:aws:iam::" + a.account + ":user/" + name
}

func (a *accessSite) addPrincipal(name string, user accessUser) {
	if name == "tenant" {
		a.addTenant()
	} else {
		a.addUser(name, a.expand(user.IAM, "")...)
	}
	if user.Grant != nil {
		a.do("kms:CreateGrant", appInput{"KeyId": a.key, "GranteePrincipal": a.arnOf(name), "Operations": user.Grant}, nil)
	}
}

// expand returns the named statements. principal is empty for an IAM policy.
func (a *accessSite) expand(names []string, principal string) (statements []appInput) {
	for _, name := range names {
		if a.statements[name] == nil {
			a.t.Fatalf("there is no statement %q", name)
		}
		statement := allowStatement("kms:Encrypt", "*")
		maps.Copy(statement, a.statements[name])
		if statement["Resource"] == "OLD_KEY" {
			statement["Resource"] = a.key
		}
		if principal != "" {
			statement["Principal"] = appInput{"AWS": principal}
		}
		statements = append(statements, statement)
	}
	return statements
}

func (a *accessSite) storeValues(value string) {
	flag := " --key shop"
	if a.Managed != "" {
		flag = ""
	}
	a.line(0, value, "parameter put /shop/token"+flag)
	for i := range a.Secrets {
		a.line(0, value, fmt.Sprintf("secret put s%02d%s", i, flag))
	}
}

// A triedCall has a kind as in accessUser.Can, and the number of its encryption context or secret.
type triedCall struct {
	user, kind string
	variant    int
}

var triedContexts = []appInput{{}, {"team": "a"}, {"team": "b"}, {"env": "x"}, {"team": "a", "env": "x"}}

// successes makes every user's calls by each name of a key, and counts those that succeed.
func (a *accessSite) successes(names ...string) map[triedCall]int {
	counts := map[triedCall]int{}
	for user, client := range a.holders {
		time.Sleep(time.Second) // the request quotas
		try := func(kind string, variant int, action string, in appInput) {
			switch err := client.Call(a.t.Context(), action, in, nil); {
			case err == nil:
				counts[triedCall{user, kind, variant}]++
			case kmsclient.CauseOf(err) != kmsclient.AccessDenied:
				a.t.Fatal(user, action, err)
			}
		}
		for _, name := range names {
			try("lookup", 0, "kms:DescribeKey", appInput{"KeyId": name})
			for i, context := range triedContexts {
				try("Encrypt", i, "kms:Encrypt", appInput{"KeyId": name, "Plaintext": []byte("x"), "EncryptionContext": context})
			}
		}
		if user == "tenant" { // the values' names mean nothing in its account
			continue
		}
		try("parameters", 0, "ssm:GetParametersByPath", appInput{"Path": "/shop", "WithDecryption": true})
		for i := range a.Secrets {
			try("secrets", i, "secretsmanager:GetSecretValue", appInput{"SecretId": fmt.Sprintf("s%02d", i)})
		}
	}
	return counts
}
