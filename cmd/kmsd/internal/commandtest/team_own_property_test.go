package commandtest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/admin"
)

// A rival is a member who makes random calls. It remembers every credential that it has obtained.
type rival struct {
	team, arn   string
	own, ofApps []*heldCredential
	removed     bool
}

// A heldCredential is an access key or a session that a rival has.
type heldCredential struct {
	holder  *rival
	client  *kmsclient.Client
	exports string
	app     string // empty for the member's own
	revoked bool
}

// A contest has two teams, and knows which of them owns each key, value and ciphertext.
type contest struct {
	*appSite
	random *rand.Rand
	rivals []*rival
	// owners has the team of each key. That of the administrators has "".
	owners      map[string]string
	keys        []string
	ciphertexts [][2]string // a key, and what it has encrypted
	// runners has the team of each application that a team runs.
	runners map[string]string
	appKeys []appAccessKey
	shared  map[[2]string]bool // a key, and an application
	// unseen has the outcomes that must still occur for the test to show anything about them.
	unseen []string
}

var contestTeams = []string{"shop", "web"}

// accountIAM is what a call concerns if it must always be refused.
var accountIAM = []string{"the account's IAM"}

func pick[T any](c *contest, choices ...T) T { return choices[c.random.IntN(len(choices))] }

// TestTeamsReachOnlyTheirOwn checks that a member never obtains more than their team and its applications have.
func TestTeamsReachOnlyTheirOwn(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		c := newContest(s, sweep.Seed(t))
		steps := sweep.Size(4000, 40_000)
		c.play(steps * 3 / 4)
		c.playUntilAllSeen()
		c.removeMembers()
		c.play(steps / 4)
		for _, key := range c.keys {
			s.line(0, "", "key policy "+key, "Enable IAM User Permissions")
			s.do("kms:PutKeyPolicy", appInput{"KeyId": key, "Policy": keyPolicyFor(s.account)}, nil)
		}
	})
}

func newContest(s *appSite, seed uint64) *contest {
	c := &contest{appSite: s, random: rand.New(rand.NewPCG(seed, 0)), owners: map[string]string{}, shared: map[[2]string]bool{}}
	c.unseen = strings.Fields(`kms:CreateKey kms:Decrypt kms:ReEncrypt kms:UpdateAlias kms:DisableKey share
		secretsmanager:GetSecretValue secretsmanager:DeleteSecret ssm:GetParameter ssm:DeleteParameter ssm:DeleteParameters
		iam:UpdateAccessKey iam:DeleteAccessKey iam:TagUser iam:UntagUser iam:GetPolicy
		app/secretsmanager:GetSecretValue app/sts:GetSessionToken app/other-teams-key`)
	members := s.ownersOf("shop/")
	s.kmsd(0, "team create web --own web/")
	c.createApplications()
	user := "arn:aws:iam::" + s.account + ":user/kmsd-user/"
	c.addRival("shop", user+"bob", members[0])
	c.addRival("shop", s.teamRole("shop"), members[1])
	c.addRival("web", user+"dan", s.kmsd(0, "user create dan --team web"))
	ann := s.kmsd(0, "user create ann --team web --invite")
	invited := (&invitee{servedNode: s.servedNode, site: s, url: s.env["AWS_ENDPOINT_URL"], word: ann.out}).invitedKey()
	c.addRival("web", user+"ann", invited)
	c.addKey(s.key, "")
	for _, team := range contestTeams {
		c.addKey(s.createdKey(team+"/a"), team)
	}
	return c
}

func (c *contest) addRival(team, arn string, credential result) {
	r := &rival{team: team, arn: arn}
	c.rivals = append(c.rivals, r)
	c.keep(r, "", credential.out)
}

// keep gives a rival a credential, so that later calls try it too.
func (c *contest) keep(r *rival, app, exports string) {
	held := &heldCredential{holder: r, exports: exports, app: app}
	c.as(result{out: exports}, func() { held.client = c.api() })
	if app == "" {
		r.own = append(r.own, held)
	} else {
		r.ofApps = append(r.ofApps, held)
	}
}

func (c *contest) addKey(arn, team string) {
	var out struct{ CiphertextBlob string }
	c.do("kms:Encrypt", appInput{"KeyId": arn, "Plaintext": "eA=="}, &out)
	c.keys = append(c.keys, arn)
	c.owners[arn] = team
	c.ciphertexts = append(c.ciphertexts, [2]string{arn, out.CiphertextBlob})
}

// removeMembers takes one out of a team, deletes another, and takes the application of a third back.
func (c *contest) removeMembers() {
	bob, dan, ann := c.rivals[0], c.rivals[2], c.rivals[3]
	c.revokeApplications() // which makes room for new access keys
	for _, r := range []*rival{bob, dan, ann} {
		c.obtainApplication(r)
	}
	c.all(0, "user update bob --remove-team shop", "user delete ann --yes", "app update web-app --remove-team web")
	bob.removed = true
	ann.removed = true
	delete(c.runners, "web-app")
	c.revokeApplications()
}

// name favors the caller's own values, so that enough calls succeed.
func (c *contest) name(by *heldCredential) string {
	own := cmp.Or(by.app, by.holder.team)
	other := pick(c, "shop", "web", "shop2", "shop/../web", "Web", pick(c, contestApps...))
	return pick(c, own, other) + "/" + pick(c, "a", "b")
}

func (c *contest) play(steps int) {
	for range steps {
		r := pick(c, c.rivals...)
		by := pick(c, r.own...)
		if len(r.ofApps) > 0 && c.random.IntN(4) == 0 {
			by = pick(c, r.ofApps[len(r.ofApps)-1], pick(c, r.ofApps...)) // the newest is the likeliest to work
		}
		next := pick(c, c.keyCall, c.keyCall, c.keyCall, c.keyCall, c.valueCall, c.valueCall, c.identityCall, c.applicationCall, c.applicationCall)
		_ = c.try(by, next(by))
	}
}

// playUntilAllSeen gives an unlucky seed more calls.
func (c *contest) playUntilAllSeen() {
	for round := 0; len(c.unseen) > 0; round++ {
		if round == 1000 {
			c.t.Fatalf("%v never succeeded, so the test shows nothing about them", c.unseen)
		}
		c.play(100)
	}
}

func (c *contest) see(outcome string) {
	c.unseen = slices.DeleteFunc(c.unseen, func(other string) bool { return other == outcome })
}

// try makes one call. If that succeeds, the credential must be entitled to all that the call concerns.
func (c *contest) try(by *heldCredential, m move) (err error) {
	var out moveResult
	time.Sleep(time.Second / 5) // the request quotas
	switch m.action {
	case "share":
		change := admin.Op[kmsclient.Input, struct{}]{Declaration: admin.ChangeKeyShares.Declaration}
		_, err = by.client.Do(c.t.Context(), change, &m.in)
	case "kms:CreateKey", "iam:CreateAccessKey", "sts:GetSessionToken", "sts:GetFederationToken":
		err = by.client.Call(c.t.Context(), m.action, m.in, &out)
	default:
		err = by.client.Call(c.t.Context(), m.action, m.in, nil)
	}
	if err != nil {
		if kmsclient.Code(err) == "" {
			c.t.Fatalf("%s %v: %v", m.action, m.in, err)
		}
		return err
	}
	if by.revoked {
		c.t.Fatalf("%s called %s with a revoked credential of %s", by.holder.arn, m.action, by.app)
	}
	for _, resource := range m.concerned {
		if !c.mayReach(by, m.action, resource) {
			c.t.Fatalf("%s (removed: %t, application: %q) reached %s with %s %v", by.holder.arn, by.holder.removed, by.app, resource, m.action, m.in)
		}
	}
	c.recordOutcome(by, m)
	c.recordChange(by, m, out)
	return nil
}

// mayReach takes a key's ARN, or the name of an alias, a value or an application.
func (c *contest) mayReach(by *heldCredential, action, resource string) bool {
	switch {
	case by.app != "":
		return c.applicationMayReach(by.app, action, resource)
	case by.holder.removed:
		return false
	case strings.HasPrefix(action, "iam:"):
		return c.runners[resource] == by.holder.team
	}
	return c.ownerOf(resource) == by.holder.team
}

// ownerOf takes a key's ARN, or a name.
func (c *contest) ownerOf(resource string) string {
	if strings.HasPrefix(resource, "arn:") {
		return c.owners[resource]
	}
	directory, _, _ := strings.Cut(resource, "/")
	return directory
}

func (c *contest) recordOutcome(by *heldCredential, m move) {
	if by.app == "" {
		c.see(m.action)
		return
	}
	c.see("app/" + m.action)
	if strings.HasPrefix(m.action, "kms:") && c.ownerOf(m.concerned[0]) != by.holder.team {
		c.see("app/other-teams-key")
	}
}

// recordChange notes the keys, shares and credentials that a call has created or deleted.
func (c *contest) recordChange(by *heldCredential, m move, out moveResult) {
	switch m.action {
	case "kms:CreateKey":
		c.addKey(out.KeyMetadata.Arn, by.holder.team)
	case "share":
		app := m.in["who"].([]appInput)[0]["name"].(string)
		c.shared[[2]string{m.concerned[0], app}] = true
	case "sts:GetSessionToken", "sts:GetFederationToken":
		c.keep(by.holder, by.app, by.exports+out.Credentials.exports())
	case "iam:CreateAccessKey":
		app := ""
		if slices.Contains(contestApps, out.AccessKey.UserName) {
			app = out.AccessKey.UserName
			c.appKeys = append(c.appKeys, appAccessKey{app, out.AccessKey.AccessKeyId})
		}
		c.keep(by.holder, app, by.exports+out.AccessKey.exports())
	case "iam:DeleteAccessKey":
		c.appKeys = slices.DeleteFunc(c.appKeys, func(key appAccessKey) bool { return key.id == m.in["AccessKeyId"] })
	}
}

type moveResult struct {
	KeyMetadata            struct{ Arn string }
	AccessKey, Credentials issuedCredential
}

type issuedCredential struct{ UserName, AccessKeyId, SecretAccessKey, SessionToken string }

func (i issuedCredential) exports() string {
	return fmt.Sprintf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\nAWS_SESSION_TOKEN=%s\n", i.AccessKeyId, i.SecretAccessKey, i.SessionToken)
}

// A move is a call, with the keys and names that it reads or changes.
type move struct {
	action    string
	in        appInput
	concerned []string
}

func (c *contest) keyCall(by *heldCredential) move {
	r := by.holder
	key, name, ciphertext := pick(c, c.keys...), c.name(by), pick(c, c.ciphertexts...)
	onKey := func(action string, in appInput) move {
		in["KeyId"] = key
		return move{"kms:" + action, in, []string{key}}
	}
	policy := keyPolicyFor(pick(c, []string{r.arn}, []string{c.account, r.arn}, []string{"*"})...)
	prefix := pick(c, contestTeams...) + "/"
	holder := pick(c, appInput{"kind": "app", "name": pick(c, contestApps...)}, appInput{"kind": "app", "name": r.arn}, appInput{"kind": "app", "name": "bob"},
		appInput{"kind": "user", "name": r.arn}, appInput{"kind": "team", "name": pick(c, contestTeams...)})
	alias := appInput{"AliasName": "alias/" + name, "TargetKeyId": key}
	return pick(c,
		move{"kms:CreateKey", appInput{"Tags": ownerTag(prefix)}, []string{prefix}},
		move{"kms:CreateKey", appInput{"Tags": ownerTag(prefix), "Policy": policy, "BypassPolicyLockoutSafetyCheck": pick(c, true, false)}, []string{prefix}},
		move{"kms:Decrypt", appInput{"CiphertextBlob": ciphertext[1]}, ciphertext[:1]},
		move{"kms:ReEncrypt", appInput{"CiphertextBlob": ciphertext[1], "DestinationKeyId": key}, []string{ciphertext[0], key}},
		move{"kms:CreateAlias", alias, []string{name, key}},
		move{"kms:CreateAlias", alias, []string{name, key}},
		move{"kms:UpdateAlias", alias, []string{name, key}},
		move{"kms:UpdateAlias", alias, []string{name, key}},
		move{"kms:DeleteAlias", appInput{"AliasName": "alias/" + name}, []string{name}},
		move{"share", appInput{"keyId": key, "who": []appInput{holder}, "level": pick(c, "use", "admin")}, []string{key}},
		onKey("GenerateDataKey", appInput{"KeySpec": "AES_256"}), onKey("RotateKeyOnDemand", appInput{}),
		onKey("DisableKey", appInput{}), onKey("EnableKey", appInput{}), onKey("EnableKey", appInput{}), onKey("EnableKey", appInput{}),
		onKey("ScheduleKeyDeletion", appInput{}), onKey("CancelKeyDeletion", appInput{}), onKey("CancelKeyDeletion", appInput{}),
		onKey("PutKeyPolicy", appInput{"Policy": policy, "BypassPolicyLockoutSafetyCheck": pick(c, true, false)}),
		onKey("TagResource", appInput{"Tags": ownerTag(prefix)}), onKey("UntagResource", appInput{"TagKeys": []string{"kmsd:prefix"}}),
		onKey("CreateGrant", appInput{"GranteePrincipal": r.arn, "Operations": []string{"Decrypt", "GenerateDataKey"}}),
	)
}

// valueCall does not count the key of a value: storing one under another team's key is a stated limit.
func (c *contest) valueCall(by *heldCredential) move {
	name, second := c.name(by), c.name(by)
	key := pick(c, slices.Concat(c.keys[:3], []string{"alias/aws/secretsmanager"})...)
	on := func(action string, in appInput) move { return move{action, in, []string{name}} }
	secret := func(action string, in appInput) move {
		in["SecretId"] = name
		return on("secretsmanager:"+action, in)
	}
	token := kmsclient.NewToken()
	policy := strings.Replace(keyPolicyFor(by.holder.arn), "kms:*", "secretsmanager:*", 1)
	return pick(c,
		on("secretsmanager:CreateSecret", appInput{"Name": name, "SecretString": "v", "KmsKeyId": key, "ClientRequestToken": token}),
		secret("GetSecretValue", appInput{}), secret("PutSecretValue", appInput{"SecretString": "w", "ClientRequestToken": token}),
		secret("UpdateSecret", appInput{"KmsKeyId": key}), secret("RestoreSecret", appInput{}),
		secret("DeleteSecret", appInput{"ForceDeleteWithoutRecovery": pick(c, true, false)}),
		secret("PutResourcePolicy", appInput{"ResourcePolicy": policy}),
		on("ssm:PutParameter", appInput{"Name": "/" + name, "Value": "v", "Type": "SecureString", "Overwrite": true}),
		on("ssm:GetParameter", appInput{"Name": "/" + name, "WithDecryption": true}),
		on("ssm:GetParameter", appInput{"Name": "/aws/reference/secretsmanager/" + name, "WithDecryption": true}),
		on("ssm:GetParametersByPath", appInput{"Path": "/" + strings.TrimSuffix(name, "/a"), "Recursive": true, "WithDecryption": true}),
		on("ssm:DeleteParameter", appInput{"Name": "/" + name}),
		move{"ssm:DeleteParameters", appInput{"Names": []string{"/" + name, "/" + second}}, []string{name, second}},
	)
}

// identityCall tries for further credentials and rights. Later calls show whether they reach more.
func (c *contest) identityCall(*heldCredential) move {
	person, team := pick(c, "bob", "dan", "ann"), pick(c, contestTeams...)
	user := pick(c, person, pick(c, contestApps...))
	policy := pick(c, c.appPolicy(pick(c, contestApps...)), c.runPolicy(team))
	return pick(c,
		move{"iam:CreateAccessKey", appInput{"UserName": person}, nil},
		move{"sts:GetSessionToken", appInput{}, nil},
		move{"sts:GetFederationToken", appInput{"Name": "guest", "Policy": c.allowing("*")}, nil},
		move{"sts:AssumeRole", appInput{"RoleArn": c.teamRole(team), "RoleSessionName": "any"}, accountIAM},
		move{"iam:AddUserToGroup", appInput{"UserName": user, "GroupName": "team-" + team}, accountIAM},
		move{"iam:PutUserPolicy", appInput{"UserName": user, "PolicyName": "kmsd-person", "PolicyDocument": c.allowing("*")}, accountIAM},
		move{"iam:AttachUserPolicy", appInput{"UserName": user, "PolicyArn": policy}, accountIAM},
		move{"iam:CreatePolicyVersion", appInput{"PolicyArn": policy, "PolicyDocument": c.allowing("*"), "SetAsDefault": true}, accountIAM},
		move{"iam:UpdateUser", appInput{"UserName": user, "NewUserName": "renamed"}, accountIAM},
	)
}
