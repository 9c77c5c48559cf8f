package ssmapi_test

import (
	"encoding/json"
	"testing"
)

const (
	reference    = "/aws/reference/secretsmanager/"
	firstVersion = "11111111-2222-3333-4444-555555555555"
)

func (c client) secrets(op string, in obj) obj {
	c.t.Helper()
	a := c.callService("secretsmanager", op, in)
	if a.Refusal != nil {
		c.t.Fatalf("%s: %v", op, a.Refusal)
	}
	return a.Body
}

func TestReferences(t *testing.T) {
	t.Parallel()
	c := start(t)
	arn := c.secrets("CreateSecret", obj{"Name": "app/db+1", "SecretString": "old", "ClientRequestToken": firstVersion})["ARN"].(string)
	p := c.get(reference + "app/db+1")
	var source obj
	if err := json.Unmarshal([]byte(p["SourceResult"].(string)), &source); err != nil {
		t.Fatal(err)
	}
	same(t, with(p, "SourceResult", source), obj{
		"Name": reference + "app/db+1", "Type": "SecureString", "Value": "old", "Version": 0, "LastModifiedDate": began, "ARN": arn,
		"SourceResult": obj{"ARN": arn, "name": "app/db+1", "versionId": firstVersion, "secretString": "old",
			"versionStages": list{"AWSCURRENT"}, "createdDate": "Nov 24, 2026, 12:00:00 PM"},
	})
	c.secrets("PutSecretValue", obj{"SecretId": arn, "SecretBinary": []byte("new"), "ClientRequestToken": "2" + firstVersion[1:]})
	same(t, c.get(reference + arn)["Value"], nil)
	for _, name := range []string{"app/db+1:AWSPREVIOUS", "app/db+1:" + firstVersion, arn + ":AWSPREVIOUS"} {
		same(t, c.get(reference + name)["Value"], "old")
	}

	c.refused("GetParameter", obj{"Name": reference + "app/db+1"}, validation, "WithDecryption")
	for _, name := range []string{reference, reference + "a b", reference + "a:", reference + "a:b:c"} {
		c.refused("GetParameter", decrypted(name), validation)
	}
	c.refused("GetParameter", decrypted(reference+"missing"), "ParameterNotFound")
	c.refused("GetParameter", decrypted(reference+"app/db+1:UNKNOWN"), "ParameterNotFound")
	c.refused("GetParameterHistory", decrypted(reference+"missing"), "ParameterNotFound")
	c.refused("PutParameter", newString(reference+"p", "v"), denied)
	names := list{reference + "app/db+1", reference + "missing"}
	same(t, c.must("GetParameters", obj{"Names": names})["InvalidParameters"], names)
	same(t, c.must("GetParameters", obj{"Names": names, "WithDecryption": true})["InvalidParameters"], names[1:])
	same(t, len(c.stored()), 0)
}

func TestReferencesNeedEveryPermission(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("p", "v")
	c.secrets("CreateSecret", obj{"Name": "s", "SecretString": "canary-5d1e", "KmsKeyId": c.NewKey(t), "ClientRequestToken": firstVersion})
	parameter, secret, key := allow("ssm:Get*", list{arnPrefix + reference + "s", arnPrefix + "/p"}), allow("secretsmanager:GetSecretValue", "*"), allow("kms:Decrypt", "*")
	same(t, c.user("all", parameter, secret, key).get(reference + "s")["Value"], "canary-5d1e")
	c.user("no-parameter", secret, key).refused("GetParameter", decrypted(reference+"s"), denied, arnPrefix+reference+"s")
	for _, user := range []client{c.user("no-secret", parameter, key), c.user("no-key", parameter, secret)} {
		user.refused("GetParameters", obj{"Names": list{"p", reference + "s"}, "WithDecryption": true}, validation)
	}
	same(t, list{c.CountInAuditLog(t, `"eventName":"GetSecretValue"`), c.CountInAuditLog(t, "canary-5d1e")}, list{3, 0})
}
