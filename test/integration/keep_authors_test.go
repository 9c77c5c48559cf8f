//go:build keep

package integration_test

import (
	"encoding/json"
	"slices"

	"github.com/kmsd/kmsd/test/kit/archives"
)

// authors creates a secret with one version by the root user and one by a new user. Nobody reads it,
// so the list of its versions never changes.
func (k *keeper) authors(name, user string) {
	secret := k.newSecret(obj{"Name": name, "SecretString": "by the root user"})
	k.noteAuthor(name, "root user")

	writer := k.user(k.root, user)
	k.iam(k.root, nil, "PutUserPolicy", "UserName", user, "PolicyName", "writes", "PolicyDocument",
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"secretsmanager:PutSecretValue","Resource":"`+secret+`"}}`)
	put := request(writer, k.regions[0], "PutSecretValue", obj{"SecretId": secret, "SecretString": "by a user", "ClientRequestToken": requestToken()})
	put.Service = "secretsmanager"
	k.query(nil, put)
	k.noteAuthor(name, user)
	k.c.Uses = append(k.c.Uses, k.call("secretsmanager", k.regions[0], "ListSecretVersionIds", obj{"SecretId": name}))
}

// noteAuthor checks and records the author of a secret's current version.
func (k *keeper) noteAuthor(secret, want string) {
	k.t.Helper()
	var list struct {
		Versions []struct {
			VersionID, KmsdAuthor string
			VersionStages         []string
		}
	}
	answer := k.call("secretsmanager", k.regions[0], "ListSecretVersionIds", obj{"SecretId": secret}).Answer
	must(k.t, "ListSecretVersionIds", 0, json.Unmarshal([]byte(answer), &list))
	for _, v := range list.Versions {
		if slices.Contains(v.VersionStages, "AWSCURRENT") && v.KmsdAuthor == want {
			k.c.Authors = append(k.c.Authors, archives.Author{
				Account: k.f.root.AccountID, Region: k.regions[0], Secret: secret, VersionID: v.VersionID, Name: want,
			})
			return
		}
	}
	k.t.Fatalf("the current version of %s is not by %q: %s", secret, want, answer)
}
