package secretsapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// hasAuthors checks the authors that a caller sees, oldest first. nil stands for an absent member.
func (k *kit) hasAuthors(who testkit.Caller, name string, want ...any) {
	k.t.Helper()
	list := k.want(success, who, "ListSecretVersionIds", id(name, obj{"IncludeDeprecated": true}))
	k.same(column(list.Body["Versions"], "KmsdAuthor"), want)
}

// impostor returns the credentials of a session whose chosen names are those of another person.
func (k *kit) impostor(token service.Token) testkit.Caller {
	token.Name, token.SourceIdentity = "boss@example.com", "boss@example.com"
	token.Issued, token.Expires = k.Now().UnixMilli(), k.Now().Add(time.Hour).UnixMilli()
	token.AccessKeyID, token.Secret = service.NewAccessKey("ASIA")
	sealed, err := token.Seal(k.Keyring)
	if err != nil {
		k.t.Fatal(err)
	}
	return testkit.Caller{AccessKey: token.AccessKeyID, Region: testkit.Region, Token: sealed}
}

func TestAuthorIsTheVerifiedCaller(t *testing.T) {
	t.Parallel()
	k := start(t)
	const own, foreign, issuer = testkit.Account, testkit.OtherAccount, "https://id.example.com"
	all, key := policy(allow("*")), k.NewKey(t)
	k.Must(t, "PutKeyPolicy", obj{"KeyId": key, "Policy": policy(allow("kms:*", to(own)), allow("kms:*", to(foreign)))})
	team, far := k.NewIdentity(t, fsm.KindRole, own, "team-pay", all), k.NewIdentity(t, fsm.KindRole, foreign, "far", all)
	session := func(role *fsm.Identity, person *awstypes.Person) testkit.Caller {
		return k.impostor(service.Token{Type: awstypes.PrincipalAssumedRole, Account: role.Account, Subject: role.ID, Person: person})
	}
	subject := func(account, subject, email string) *awstypes.Person {
		return &awstypes.Person{Account: account, Issuer: issuer, Subject: subject, Email: email}
	}
	bob, bobID := k.NewUser(t, own, "bob", all)
	eve, eveID := k.NewUser(t, foreign, "eve", all)
	user := func(account, id, name string) *awstypes.Person {
		return &awstypes.Person{Account: account, Subject: id, UserARN: "arn:aws:iam::" + account + ":user/" + name}
	}
	federated := k.impostor(service.Token{Type: awstypes.PrincipalFederated, Account: own, Subject: bobID, By: bob.AccessKey, Policies: []string{all}})

	for i, tt := range []struct {
		who  testkit.Caller
		want string
	}{
		{root, "root user"},
		{k.user("root", allow("*")), "root"},
		{bob, "bob"},
		{federated, "bob/boss@example.com"},
		{session(team, nil), "team-pay/boss@example.com"},
		{session(team, user(own, bobID, "bob")), "bob as team-pay"},
		{session(team, subject(own, "1", "ada@example.com")), "<ada@example.com> as team-pay"},
		{session(team, subject(own, "repo:shop/web:ref:refs/heads/main", "")), "[repo:shop/web:ref:refs/heads/main] as team-pay"},
		{session(team, subject(own, "<boss@example.com>", "")), "[<boss@example.com>] as team-pay"},
		{
			session(team, subject(foreign, "a"+strings.Repeat("é", 300), "")),
			"[a" + strings.Repeat("é", 189) + "…" + strings.Repeat("é", 49) + "] of " + foreign + " as team-pay",
		},
		{session(team, subject(foreign, "1", "ada@example.com")), "[1] of " + foreign + " as team-pay"},
		{session(team, user(foreign, eveID, "eve")), eveID + " of " + foreign + " as team-pay"},
		{other, "account " + foreign},
		{eve, eveID + " of account " + foreign},
		{session(far, subject(foreign, "1", "ada@example.com")), far.ID + " of account " + foreign},
	} {
		arn := k.create(v(i), obj{"KmsKeyId": key})
		k.setPolicy(v(i), allow("secretsmanager:*", to(foreign)))
		k.want(success, tt.who, "PutSecretValue", version(arn, 2))
		k.hasAuthors(bob, arn, "root user", tt.want)
		k.hasAuthors(other, arn, nil, nil)
	}
}

func TestEveryWriteHasItsFirstAuthor(t *testing.T) {
	t.Parallel()
	k := start(t)
	ada, bob := k.user("ada", allow("*")), k.user("bob", allow("*"))
	k.want(success, ada, "CreateSecret", merged(obj{"Name": "db", "SecretString": "value 1"}, []obj{replicas(west)}))
	k.want(success, bob, "PutSecretValue", version("db", 2))
	k.want(success, ada, "PutSecretValue", version("db", 2))
	k.want(success, ada, "UpdateSecret", id("db", obj{"SecretString": "value 3", "ClientRequestToken": v(3)}))
	k.must("UpdateSecretVersionStage", id("db", obj{"VersionStage": "AWSCURRENT", "MoveToVersionId": v(2), "RemoveFromVersionId": v(3)}))
	k.must("UpdateSecret", id("db", obj{"KmsKeyId": k.NewKey(t)}))
	k.hasAuthors(root, "db", "ada", "bob", "ada")
	k.hasAuthors(inWest, "db", "ada", "bob", "ada")
}

func TestBuiltInRotationIsItsOwnAuthor(t *testing.T) {
	withLeader(t, func(t *testing.T, k *kit) {
		ada := k.user("ada", allow("*"))
		k.create("db")
		k.want(success, ada, "RotateSecret", rotation("db", builtIn, 2, monthly, later))
		k.pass(0)
		k.want(success, ada, "RotateSecret", rotation("db", builtIn, 3))
		k.pass(0)
		k.want(success, ada, "PutSecretValue", version("db", 4))
		k.hasAuthors(root, "db", "root user", "built-in rotation (test copy)", "built-in rotation", "ada")
	})
}

func TestNoAuthorIsStoredBeforeTheUpgrade(t *testing.T) {
	t.Parallel()
	k := &kit{testkit.StartInVersion(t, fsm.VersionSecretAuthors-1), t}
	k.create("db")
	k.Apply(t, fsm.VersionBump{Version: fsm.VersionSecretAuthors})
	k.put("db", 2)
	k.hasAuthors(root, "db", nil, "root user")
}
