//go:build keep

package integration_test

import (
	"encoding/json"
	"path/filepath"

	"github.com/kmsd/kmsd/test/kit/archives"
)

// remote runs a command against the API of the first member, as the operator account's root user.
func (k *keeper) remote(args ...string) {
	k.t.Helper()
	m := k.f.members[0]
	k.f.ok(m.admin(append(args, "--endpoint", "https://"+m.api, "--ca-bundle", k.f.root.APICAFile)...))
}

// revocations repairs the time and revokes all sessions. It comes first, because it also ends tokens,
// links and agreements.
func (k *keeper) revocations() {
	k.remote("repair-time", "--yes")
	k.remote("account", "revoke-sessions", "--yes")
}

// repairs moves values to another key, restores a deleted secret and purges a closed account.
func (k *keeper) repairs() {
	here := k.regions[0]
	old, next := k.newKey(obj{"Description": "moved from"}), k.newKey(obj{"Description": "moved to"})
	k.call("secretsmanager", here, "CreateSecret", obj{"Name": "kept/moved", "SecretString": "moved", "KmsKeyId": old, "ClientRequestToken": requestToken()})
	k.call("ssm", here, "PutParameter", obj{"Name": "/kept/moved", "Type": "SecureString", "Value": "moved", "KeyId": old})
	k.remote("key", "move-values", old, "--to", next, "--region", here, "--yes")
	k.do("DisableKey", obj{"KeyId": old})

	secret := k.newSecret(obj{"Name": "kept/restored", "SecretString": "restored"})
	file := filepath.Join(k.t.TempDir(), "earlier.backup")
	k.f.ok(k.f.members[0].admin("backup", "create", "-o", file))
	k.call("secretsmanager", here, "DeleteSecret", obj{"SecretId": secret, "ForceDeleteWithoutRecovery": true})
	k.f.ok(k.f.members[0].admin("restore", file, "--resource", secret, "--recovery-identity", k.f.identity(), "--yes"))
	k.remote("restore-agreement", secret)

	const purged = "333344445555"
	root := k.f.members[0].makeAccount(purged)
	x := request(archives.Credential{AccessKeyID: root.AccessKeyID, SecretAccessKey: root.SecretAccessKey}, here,
		"PutParameter", obj{"Name": "purged", "Type": "String", "Value": "purged"})
	x.Service = "ssm"
	k.query(nil, x)
	k.f.ok(k.f.members[0].admin("account", "close", purged, "--yes"))
	k.remote("account", "purge", purged, "--yes")

	k.c.Uses = append(k.c.Uses,
		k.call("secretsmanager", here, "GetSecretValue", obj{"SecretId": "kept/moved"}),
		k.call("secretsmanager", here, "GetSecretValue", obj{"SecretId": secret}),
		k.call("ssm", here, "GetParameter", obj{"Name": "/kept/moved", "WithDecryption": true}),
	)
	k.promoteReplica("kept/promoted")
	k.resetPolicy()
	k.remote("key", "rotate-managed")
}

// newSecret creates a secret in the first Region, and returns its ARN.
func (k *keeper) newSecret(body obj) string {
	var made struct{ ARN string }
	body["ClientRequestToken"] = requestToken()
	answer := k.call("secretsmanager", k.regions[0], "CreateSecret", body).Answer
	must(k.t, "CreateSecret", 0, json.Unmarshal([]byte(answer), &made))
	return made.ARN
}

// promoteReplica promotes a replica whose policy names the primary secret.
func (k *keeper) promoteReplica(name string) {
	here, there := k.regions[0], k.regions[1]
	primary := k.newSecret(obj{"Name": name, "SecretString": "promoted", "AddReplicaRegions": []obj{{"Region": there}}})
	k.call("secretsmanager", here, "PutResourcePolicy", obj{"SecretId": name, "ResourcePolicy": `{"Version":"2012-10-17","Statement":[` +
		`{"Effect":"Deny","Principal":{"AWS":"` + arn("user", "kept/reader") + `"},"Action":"secretsmanager:GetSecretValue","Resource":"` + primary + `"}]}`})
	k.call("secretsmanager", there, "StopReplicationToReplica", obj{"SecretId": name})
	k.c.Uses = append(k.c.Uses, k.call("secretsmanager", there, "GetResourcePolicy", obj{"SecretId": name}))
}

// resetPolicy resets the policy of a key that has locked its account out, and leaves an unused agreement.
func (k *keeper) resetPolicy() {
	key := "arn:aws:kms:" + k.regions[0] + ":111122223333:key/" + k.newKey(obj{
		"Description": "reset", "BypassPolicyLockoutSafetyCheck": true,
		"Policy": `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"kms:*","Resource":"*"}]}`,
	})
	k.remote("key", "reset-agreement", key)
	k.remote("key", "reset-policy", key, "--yes")
	k.remote("key", "reset-agreement", key)
}

// logRepairs makes the repairs that destroy no secret again, so that they are only in the log.
func (k *keeper) logRepairs() {
	k.promoteReplica("kept/promoted-in-log")
	k.resetPolicy()
	k.remote("key", "rotate-managed")
	k.remote("resume", "--yes")
	k.remote("config", "set", "stale-reads=4h")
}
