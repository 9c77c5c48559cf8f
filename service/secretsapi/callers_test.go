package secretsapi_test

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestServiceRolesAsReaders(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("s")
	k.ssm(success, root, "PutParameter", obj{"Name": "p", "Value": "v", "Type": "SecureString"})
	foreign := k.want(success, other, "CreateSecret", obj{"Name": "theirs", "SecretString": "v"}).Body["ARN"].(string)
	for name, want := range map[string]outcome{"ssm": kmsDenied, "secretsmanager": kmsDenied, "store": success} {
		role := k.NewServiceRole(t, name, policy(allow("*")))
		for _, session := range []testkit.Caller{k.Session(t, role), k.Session(t, role, "kmsd:account="+testkit.OtherAccount)} {
			k.want(want, session, "GetSecretValue", id("s"))
			k.ssm(want, session, "GetParameter", obj{"Name": "p", "WithDecryption": true})
			k.want(noSecret, session, "GetSecretValue", id("theirs"))
			k.want(denied, session, "GetSecretValue", id(foreign))
		}
	}
}

func TestSessionPoliciesAndTagsReachKMS(t *testing.T) {
	t.Parallel()
	k := start(t)
	key := k.NewKey(t)
	k.create("s", obj{"KmsKeyId": key})
	k.create("default")
	k.ssm(success, root, "PutParameter", obj{"Name": "p", "Value": "v", "Type": "SecureString", "KeyId": key})
	reading := obj{"Effect": "Allow", "Action": []string{"secretsmanager:*", "ssm:*"}, "Resource": "*"}
	role := k.NewIdentity(t, fsm.KindRole, testkit.Account, "app",
		policy(reading, allow("kms:Decrypt", when("StringEquals", "aws:PrincipalTag/team", "red"))))
	for _, tt := range []struct {
		team, policy string
		want         outcome
	}{
		{"red", policy(allow("*")), success},
		{"blue", policy(allow("*")), kmsDenied},
		{"red", policy(reading), kmsDenied},
		{"red", policy(allow("*"), deny("kms:*", when("Bool", "aws:ViaAWSService", "true"))), kmsDenied},
	} {
		who := k.session(role, tt.team, tt.policy)
		k.want(tt.want, who, "GetSecretValue", id("s"))
		k.ssm(tt.want, who, "GetParameter", obj{"Name": "p", "WithDecryption": true})
		batch := k.want(success, who, "BatchGetSecretValue", obj{"SecretIdList": []string{"s"}})
		k.same(len(column(batch.Body["SecretValues"], "Name")) == 1, tt.want == success)
	}
	k.want(kmsDenied, k.session(role, "red", policy(allow("*"), deny("kms:Decrypt"))), "GetSecretValue", id("default"))
}

// session returns a session of a role with the tag "team" and a session policy.
func (k *kit) session(role *fsm.Identity, team, policy string) testkit.Caller {
	token := service.Token{
		Type: awstypes.PrincipalAssumedRole, Account: role.Account, Subject: role.ID, Name: "session",
		Issued: k.Now().UnixMilli(), Expires: k.Now().Add(time.Hour).UnixMilli(),
		Policies: []string{policy}, Tags: []awstypes.SessionTag{{Key: "team", Value: team}},
	}
	token.AccessKeyID, token.Secret = service.NewAccessKey("ASIA")
	sealed, err := token.Seal(k.Keyring)
	if err != nil {
		k.t.Fatal(err)
	}
	return testkit.Caller{AccessKey: token.AccessKeyID, Region: testkit.Region, Token: sealed}
}

// A retry needs neither a ClientRequestToken nor kms:Decrypt.
func TestRetriesOfAnSDKAddNoVersion(t *testing.T) {
	t.Parallel()
	k := start(t)
	writer := k.user("writer", allow("*"), deny("kms:Decrypt")).As("one invocation ID")
	for _, op := range []string{"CreateSecret", "PutSecretValue", "UpdateSecret"} {
		body := id("s", obj{"Name": "s", "SecretString": op})
		k.same(k.want(success, writer, op, body).Body, k.want(success, writer, op, body).Body)
	}
	versions := k.must("ListSecretVersionIds", id("s", obj{"IncludeDeprecated": true}))["Versions"]
	k.same(len(column(versions, "VersionId")), 3)
}
