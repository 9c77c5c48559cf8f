package commandtest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/internal/test/sweep"
)

// A rival is a member who makes random calls. It remembers every credential that it has obtained.
type rival struct {
	team, arn   string
	credentials []result
	removed     bool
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
	successes   map[string]int
}

var contestTeams = []string{"shop", "web"}

func pick[T any](c *contest, choices ...T) T { return choices[c.random.IntN(len(choices))] }

func TestTeamsReachOnlyTheirOwn(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		c := newContest(s, sweep.Seed(t))
		steps := sweep.Size(2000, 40_000)
		for step := range steps {
			if step == steps*3/4 {
				c.removeMembers()
			}
			c.play(pick(c, c.rivals...))
		}
		for _, key := range c.keys {
			s.line(0, "", "key policy "+key, "Enable IAM User Permissions")
			s.do("kms:PutKeyPolicy", appInput{"KeyId": key, "Policy": keyPolicyFor(s.account)}, nil)
		}
		for _, action := range strings.Fields(`kms:CreateKey kms:Decrypt kms:ReEncrypt kms:UpdateAlias kms:DisableKey share
			secretsmanager:GetSecretValue secretsmanager:DeleteSecret ssm:GetParameter ssm:DeleteParameter`) {
			if c.successes[action] == 0 {
				t.Errorf("%s never succeeded, so the test shows nothing about it", action)
			}
		}
	})
}

func newContest(s *appSite, seed uint64) *contest {
	c := &contest{appSite: s, random: rand.New(rand.NewPCG(seed, 0)), owners: map[string]string{}, successes: map[string]int{}}
	members := s.ownersOf("shop/")
	s.all(0, "team create web --own web/", "app create job --no-rights")
	user := "arn:aws:iam::" + s.account + ":user/kmsd-user/"
	c.rivals = []*rival{
		{team: "shop", arn: user + "bob", credentials: members[:1]}, {team: "shop", arn: s.teamRole("shop"), credentials: members[1:]},
		{team: "web", arn: user + "dan", credentials: []result{s.kmsd(0, "user create dan --team web")}},
	}
	ann := s.kmsd(0, "user create ann --team web --invite")
	invited := (&invitee{servedNode: s.servedNode, site: s, url: s.env["AWS_ENDPOINT_URL"], word: ann.out}).invitedKey()
	c.rivals = append(c.rivals, &rival{team: "web", arn: user + "ann", credentials: []result{invited}})
	c.addKey(s.key, "")
	for _, team := range contestTeams {
		c.addKey(s.createdKey(team+"/a"), team)
	}
	return c
}

func (c *contest) addKey(arn, team string) {
	var out struct{ CiphertextBlob string }
	c.do("kms:Encrypt", appInput{"KeyId": arn, "Plaintext": "eA=="}, &out)
	c.keys = append(c.keys, arn)
	c.owners[arn] = team
	c.ciphertexts = append(c.ciphertexts, [2]string{arn, out.CiphertextBlob})
}

// removeMembers takes one out of a team, and deletes another.
func (c *contest) removeMembers() {
	c.all(0, "user update bob --remove-team shop", "user delete ann --yes")
	c.rivals[0].removed = true
	c.rivals[3].removed = true
}

// name favors the caller's own team, so that enough calls succeed.
func (c *contest) name(r *rival) string {
	return pick(c, r.team, r.team, r.team, r.team, "shop", "web", "shop2", "shop/../web", "Web") + "/" + pick(c, "a", "b")
}

// play makes one call. If that succeeds, all that it concerns must belong to the caller's team.
func (c *contest) play(r *rival) {
	action, in, concerned := pick(c, c.keyCall, c.keyCall, c.keyCall, c.keyCall, c.valueCall, c.valueCall, c.identityCall)(r)
	var created struct{ KeyMetadata struct{ Arn string } }
	var err error
	time.Sleep(time.Second / 5) // the request quotas
	c.as(pick(c, r.credentials...), func() {
		switch client := c.api(); {
		case action == "share":
			err = client.Post(c.t.Context(), "/v1/key-shares/change", in, nil)
		case strings.HasPrefix(action, "iam:"), strings.HasPrefix(action, "sts:"):
			err = c.obtainCredential(r, action, in)
		case action == "kms:CreateKey":
			err = client.Call(c.t.Context(), action, in, &created)
		default:
			err = client.Call(c.t.Context(), action, in, nil)
		}
	})
	if err != nil {
		if kmsclient.Code(err) == "" {
			c.t.Fatalf("%s %v: %v", action, in, err)
		}
		return
	}
	c.successes[action]++
	for _, resource := range concerned {
		if r.removed || c.ownerOf(resource) != r.team {
			c.t.Fatalf("%s (removed: %t) reached %s with %s %v", r.arn, r.removed, resource, action, in)
		}
	}
	if action == "kms:CreateKey" {
		c.addKey(created.KeyMetadata.Arn, r.team)
	}
}

// ownerOf takes a key's ARN, or a name.
func (c *contest) ownerOf(resource string) string {
	if strings.HasPrefix(resource, "arn:") {
		return c.owners[resource]
	}
	directory, _, _ := strings.Cut(resource, "/")
	return directory
}

// obtainCredential keeps an access key or a session, so that later calls try it too.
func (c *contest) obtainCredential(r *rival, action string, in appInput) error {
	type issued struct{ AccessKeyId, SecretAccessKey, SessionToken string }
	var out struct{ AccessKey, Credentials issued }
	if err := c.api().Call(c.t.Context(), action, in, &out); err != nil {
		return err
	}
	for _, got := range []issued{out.AccessKey, out.Credentials} {
		if got.AccessKeyId != "" {
			r.credentials = append(r.credentials, result{out: fmt.Sprintf("%sAWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\nAWS_SESSION_TOKEN=%s\n",
				r.credentials[0].out, got.AccessKeyId, got.SecretAccessKey, got.SessionToken)})
		}
	}
	return nil
}

// A move is a call, with the keys and names that it reads or changes.
type move struct {
	action    string
	in        appInput
	concerned []string
}

func (c *contest) choose(moves ...move) (string, appInput, []string) {
	m := pick(c, moves...)
	return m.action, m.in, m.concerned
}

func (c *contest) keyCall(r *rival) (string, appInput, []string) {
	key, name, ciphertext := pick(c, c.keys...), c.name(r), pick(c, c.ciphertexts...)
	onKey := func(action string, in appInput) move {
		in["KeyId"] = key
		return move{"kms:" + action, in, []string{key}}
	}
	policy := keyPolicyFor(pick(c, []string{r.arn}, []string{c.account, r.arn}, []string{"*"})...)
	prefix := pick(c, contestTeams...) + "/"
	holder := pick(c, appInput{"kind": "app", "name": "job"}, appInput{"kind": "app", "name": r.arn}, appInput{"kind": "app", "name": "bob"},
		appInput{"kind": "user", "name": r.arn}, appInput{"kind": "team", "name": pick(c, contestTeams...)})
	alias := appInput{"AliasName": "alias/" + name, "TargetKeyId": key}
	return c.choose(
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
func (c *contest) valueCall(r *rival) (string, appInput, []string) {
	name := c.name(r)
	key := pick(c, slices.Concat(c.keys[:3], []string{"alias/aws/secretsmanager"})...)
	on := func(action string, in appInput) move { return move{action, in, []string{name}} }
	secret := func(action string, in appInput) move {
		in["SecretId"] = name
		return on("secretsmanager:"+action, in)
	}
	token := kmsclient.NewToken()
	policy := strings.Replace(keyPolicyFor(r.arn), "kms:*", "secretsmanager:*", 1)
	return c.choose(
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
	)
}

// identityCall tries for further credentials and rights. Later calls show whether they reach more.
func (c *contest) identityCall(r *rival) (string, appInput, []string) {
	user, team := pick(c, "bob", "dan", "ann", "job"), pick(c, contestTeams...)
	forbidden := []string{"the account's IAM"}
	return c.choose(
		move{"iam:CreateAccessKey", appInput{"UserName": user}, nil},
		move{"sts:GetSessionToken", appInput{}, nil},
		move{"sts:GetFederationToken", appInput{"Name": "guest", "Policy": c.allowing("*")}, nil},
		move{"sts:AssumeRole", appInput{"RoleArn": c.teamRole(team), "RoleSessionName": "any"}, forbidden},
		move{"iam:AddUserToGroup", appInput{"UserName": user, "GroupName": "team-" + team}, forbidden},
		move{"iam:PutUserPolicy", appInput{"UserName": user, "PolicyName": "kmsd-person", "PolicyDocument": c.allowing("*")}, forbidden},
	)
}
