package commandtest

import (
	"slices"
	"strings"
)

// This file has the applications of TestTeamsReachOnlyTheirOwn.

// contestApps each read the secrets below their name, which no team may read. No team runs job.
var contestApps = []string{"shop-app", "web-app", "job"}

type appAccessKey struct{ app, id string }

func (c *contest) createApplications() {
	c.runners = map[string]string{"shop-app": "shop", "web-app": "web"}
	c.all(0, "app create shop-app --read-secrets shop-app/ --team shop", "app create web-app --read-secrets web-app/ --team web")
	c.appKeys = []appAccessKey{{"job", c.keyID(c.app(0, "create job --read-secrets job/"))}}
	for _, app := range contestApps {
		c.newSecret(app+"/a", c.key)
		c.newSecret(app+"/b", c.key)
	}
}

func (c *contest) applicationMayReach(app, action, resource string) bool {
	switch action {
	case "kms:Decrypt", "kms:ReEncrypt", "kms:GenerateDataKey":
		return c.shared[[2]string{resource, app}]
	case "secretsmanager:GetSecretValue", "ssm:GetParameter":
		return c.ownerOf(resource) == app
	}
	return false
}

// obtainApplication gives a member a working access key and session of the team's application.
func (c *contest) obtainApplication(r *rival) {
	app := r.team + "-app"
	mustWork(c.t, c.try(r.own[0], move{"iam:CreateAccessKey", appInput{"UserName": app}, []string{app}}))
	mustWork(c.t, c.try(r.ofApps[len(r.ofApps)-1], move{"sts:GetSessionToken", appInput{}, nil}))
}

// revokeApplications revokes the teams' applications, and then tries every credential that they ever had.
func (c *contest) revokeApplications() {
	c.all(0, "app revoke shop-app --yes", "app revoke web-app --yes")
	c.appKeys = c.appKeys[:1] // that of job
	for _, r := range c.rivals {
		for _, held := range r.ofApps {
			held.revoked = true
			_ = c.try(held, move{"secretsmanager:GetSecretValue", appInput{"SecretId": held.app + "/a"}, nil})
		}
	}
}

// applicationCall manages an application, or shares a key with it. An application mostly uses its rights instead.
func (c *contest) applicationCall(by *heldCredential) move {
	app, accessKey := pick(c, contestApps...), pick(c, c.appKeys...)
	key := pick(c, c.keys[:3]...) // few keys, so that shares and uses meet
	if by.app != "" && c.random.IntN(4) > 0 {
		return pick(c,
			move{"kms:GenerateDataKey", appInput{"KeyId": key, "KeySpec": "AES_256"}, []string{key}},
			move{"kms:GenerateDataKey", appInput{"KeyId": key, "KeySpec": "AES_256"}, []string{key}},
			move{"secretsmanager:GetSecretValue", appInput{"SecretId": app + "/a"}, []string{app + "/a"}},
			move{"sts:GetSessionToken", appInput{}, nil},
		)
	}
	onAccessKey := func(action string, in appInput) move {
		in["UserName"] = pick(c, accessKey.app, app)
		in["AccessKeyId"] = accessKey.id
		return move{action, in, []string{accessKey.app}}
	}
	return pick(c,
		move{"iam:CreateAccessKey", appInput{"UserName": c.anyCase(app)}, []string{app}},
		move{pick(c, "iam:GetUser", "iam:ListAccessKeys"), appInput{"UserName": app}, []string{app}},
		move{"iam:GetPolicy", appInput{"PolicyArn": c.appPolicy(app)}, []string{app}},
		onAccessKey("iam:UpdateAccessKey", appInput{"Status": pick(c, "Active", "Active", "Inactive")}),
		onAccessKey("iam:DeleteAccessKey", appInput{}),
		move{"share", appInput{"keyId": key, "who": []appInput{{"kind": "app", "name": app}}, "level": "use"}, []string{key}},
		c.tagCall(app), c.tagCall(app), c.tagCall(app),
	)
}

// tagCall sets or removes one or two tags. A team may change only those of a rotation.
func (c *contest) tagCall(app string) move {
	ofRotation := []string{"kmsd:app-key", "kmsd:app-old-key", "kmsd:app-issuing", "kmsd:app-lock-a"}
	other := c.anyCase(pick(c, "kmsd:run-by", "kmsd:app", "kmsd:invited", pick(c, ofRotation...)))
	keys := []string{pick(c, ofRotation...), other}
	concerned := []string{app}
	var tags []appInput
	keys = pick(c, keys, keys[:1], keys[1:])
	for _, key := range keys {
		tags = append(tags, appInput{"Key": key, "Value": "a"})
		if !slices.Contains(ofRotation, key) {
			concerned = accountIAM
		}
	}
	return pick(c,
		move{"iam:TagUser", appInput{"UserName": app, "Tags": tags}, concerned},
		move{"iam:UntagUser", appInput{"UserName": app, "TagKeys": keys}, concerned},
		move{"iam:TagPolicy", appInput{"PolicyArn": c.appPolicy(app), "Tags": tags}, accountIAM},
	)
}

func (c *contest) anyCase(name string) string {
	at := c.random.IntN(len(name))
	return pick(c, name, name[:at]+strings.ToUpper(name[at:]))
}
