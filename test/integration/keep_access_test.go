//go:build keep

package integration_test

import (
	"net/http"

	"github.com/kmsd/kmsd/test/kit/archives"
)

// keptIssuer is the OpenID Connect provider that people creates. Nobody signs in, so nodes never dial it.
const keptIssuer = "https://idp.example/realms/kept"

// admin calls a route of the admin API that has to succeed. A nil body is not sent.
func (k *keeper) admin(route string, body obj) archives.Exchange {
	k.t.Helper()
	x := request(k.root, k.regions[0], route, body)
	x.Service = "kmsd"
	if body == nil {
		x.Body = ""
	}
	if x = k.ask(x); x.Status != http.StatusOK {
		k.t.Fatalf("%v: %d %s", &x, x.Status, x.Answer)
	}
	return x
}

// teams creates a team with a member and an application, and shares a key with them and with another account.
func (k *keeper) teams() {
	run := func(args ...string) { k.remote(append(args, "--region", k.regions[0])...) }
	run("team", "create", "pay", "--own", "pay/", "--read-secrets", "kept/")
	run("user", "create", "bob", "--team", "pay")
	run("app", "create", "shop", "--secret", "kept/fields")
	k.do("CreateAlias", obj{"AliasName": "alias/kept/shared", "TargetKeyId": k.newKey(obj{"Description": "shared"})})
	run("key", "share", "alias/kept/shared", "--team", "pay", "--account", tenant)
	run("key", "share", "alias/kept/shared", "--app", "shop", "--only", "decrypt")
	run("key", "share", "alias/kept/shared", "--user", "bob", "--admin")
}

// signOn stores sign-on settings, a blocked subject and a lifted block.
func (k *keeper) signOn() {
	k.setSignOn("app")
	k.blockSubjects("blocked", "lifted")
}

// logSignOn makes the same changes again, so that they are only in the log.
func (k *keeper) logSignOn() {
	k.setSignOn("log")
	k.blockSubjects("blocked-in-log", "lifted-in-log")
}

func (k *keeper) setSignOn(cliClient string) {
	k.admin("PUT /v1/sso", obj{
		"issuer": keptIssuer, "clientId": "app", "cliClientId": cliClient, "groupsClaim": "groups",
		"scopes": []string{"openid", "email"}, "origins": []string{"https://login.idp.example"},
	})
}

// blockSubjects blocks two subjects, and lifts the second block.
func (k *keeper) blockSubjects(blocked, lifted string) {
	for _, subject := range []string{blocked, lifted} {
		k.admin("POST /v1/blocked-subjects", obj{"issuer": keptIssuer, "subject": subject, "email": subject + "@idp.example"})
	}
	k.admin("POST /v1/blocked-subjects/removal", obj{"issuer": keptIssuer, "subject": lifted})
}

// readAccess records the sign-on settings, the blocks and the shares.
func (k *keeper) readAccess() {
	shared := k.do("DescribeKey", obj{"KeyId": "alias/kept/shared"})["KeyMetadata"].(obj)["KeyId"]
	k.c.Reads = append(k.c.Reads,
		k.admin("GET /v1/sso", nil),
		k.admin("GET /v1/blocked-subjects", nil),
		k.admin("POST /v1/key-shares", obj{"keyId": shared}),
	)
}
