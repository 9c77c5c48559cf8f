//go:build upgrade

package integration_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// An adminStep is what an administrator must have done for a call to be allowed.
type adminStep int

const (
	neverAllowed adminStep = iota
	afterSetup
	afterHandOver
	afterRefresh
	afterInvitation
)

// accessProbes are calls by the members bob and ann, and by the application ci.
var accessProbes = []struct {
	allowed               adminStep
	caller, action, input string
}{
	{afterSetup, "bob", "secretsmanager:GetSecretValue", `{"SecretId": "pay/db"}`},
	{afterSetup, "ci", "secretsmanager:GetSecretValue", `{"SecretId": "ci/db"}`},
	{afterHandOver, "bob", "iam:CreateAccessKey", `{"UserName": "ci"}`},
	{afterHandOver, "bob", "iam:ListAccessKeys", `{"UserName": "ci"}`},
	{afterHandOver, "bob", "iam:UntagUser", `{"UserName": "ci", "TagKeys": ["kmsd:app-issuing"]}`},
	{afterRefresh, "bob", "ssm:DeleteParameters", `{"Names": ["/pay/host"]}`},
	{afterRefresh, "bob", "iam:ListAttachedRolePolicies", `{"RoleName": "team-pay"}`},
	{afterRefresh, "bob", "iam:ListGroupsForUser", `{"UserName": "bob"}`},
	{afterRefresh, "ci", "secretsmanager:GetResourcePolicy", `{"SecretId": "ci/db"}`},
	{afterRefresh, "ci", "ssm:ListTagsForResource", `{"ResourceType": "Parameter", "ResourceId": "/ci/host"}`},
	{afterInvitation, "ann", "iam:CreateAccessKey", `{"UserName": "ann"}`},
	{neverAllowed, "ann", "iam:CreateAccessKey", `{"UserName": "bob"}`},
	{neverAllowed, "ann", "iam:CreateAccessKey", `{"UserName": "ci"}`},
	{neverAllowed, "bob", "iam:CreateAccessKey", `{"UserName": "job"}`},
	{neverAllowed, "bob", "iam:ListAccessKeys", `{"UserName": "job"}`},
	{neverAllowed, "bob", "iam:UntagUser", `{"UserName": "ci", "TagKeys": ["kmsd:app-issuing", "KMSD:RUN-BY"]}`},
	{neverAllowed, "bob", "iam:AddUserToGroup", `{"UserName": "ci", "GroupName": "team-pay"}`},
	{neverAllowed, "bob", "iam:ListGroupsForUser", `{"UserName": "ann"}`},
	{neverAllowed, "bob", "ssm:DeleteParameters", `{"Names": ["/pay/host", "/ci/host"]}`},
	{neverAllowed, "bob", "secretsmanager:GetSecretValue", `{"SecretId": "ci/db"}`},
	{neverAllowed, "ci", "iam:CreateAccessKey", `{"UserName": "ci"}`},
	{neverAllowed, "ci", "secretsmanager:GetResourcePolicy", `{"SecretId": "web/db"}`},
}

// A mixedCluster has nodes and commands of both releases.
type mixedCluster struct {
	*deployment
	previous string
	callers  map[string]credential
}

// applicationsAmong checks that a release without hand-overs and policy refresh gives nobody more access,
// whether its nodes follow or lead.
func applicationsAmong(t *testing.T, previous string) {
	t.Parallel()
	c := &mixedCluster{deployment: startOneWith(t, previous), previous: previous}
	c.joinTwo()
	c.awaitVoters(3)
	c.createWithPrevious()
	c.wantAccess(afterSetup)

	c.changeLeaderTo(binary)
	c.administer(binary, "app update ci --read-secrets more/", "team create pay --own pay/", "team update pay --own pay/ --read-secrets more/")
	c.wantAccess(afterSetup)
	c.ok(c.runAs("bob", binary, c.leader(), "key share pay/orders --app ci"))
	unshared := c.runAs("bob", binary, c.leader(), "key unshare pay/orders --app ci")
	c.ok(unshared)
	wantText(t, unshared.stderr, "read these secrets", "pay/db", "kmsd app revoke ci")

	c.administer(binary, "app update ci --team pay --yes")
	c.wantAccess(afterSetup, afterHandOver)
	c.administer(binary, "policy refresh --yes")
	c.inviteAgain("ann")
	everything := []adminStep{afterSetup, afterHandOver, afterRefresh, afterInvitation}
	c.wantAccess(everything...)
	c.revokeThroughEachNode()

	c.changeLeaderTo(previous)
	c.updateWithPrevious()
	c.wantAccess(everything...)
	c.revokeThroughEachNode()

	// The earlier command leaves the team's tag on ci, and its policy for applications.
	c.administer(previous, "team delete pay --yes", "team create pay --read-secrets pay/", "user update bob --team pay")
	c.wantNoRunner()
	c.administer(binary, "app create next --no-rights --team pay")
	c.ok(c.runAs("bob", binary, c.leader(), "app rotate next"))
	c.wantNoRunner()
}

func (c *mixedCluster) createWithPrevious() {
	c.callers = map[string]credential{"root": {c.root.AccessKeyID, c.root.SecretAccessKey}}
	c.administer(c.previous, "team create pay --own pay/", "team create web --no-rights", "key create pay/orders", "app create job --no-rights",
		"secret put pay/db --key pay/orders", "secret put ci/db", "secret put web/db", "parameter put /ci/host")
	c.keepKey("bob", c.administer(c.previous, "user create bob --team pay"))
	c.keepKey("ann", c.administer(c.previous, "user create ann --team web"))
	c.keepKey("ci", c.administer(c.previous, "app create ci --read-secrets pay/db --write-secrets ci/ --write-parameters /ci/"))
}

// changeLeaderTo leaves a leader with a program that the present one does not run, and one follower with each program.
func (c *mixedCluster) changeLeaderTo(program string) {
	former := c.leader()
	other := c.previous
	if program == c.previous {
		other = binary
	}
	for _, m := range c.followers(former) {
		if m.program != program {
			m.replace(program)
		}
	}
	until(c.t, "a leader of the other release", func() bool {
		former.replace(other)
		return c.leader() != former
	})
}

// inviteAgain gives a person the newest policy for their own access keys. They accept on the node of the earlier release.
func (c *mixedCluster) inviteAgain(name string) {
	invitation := c.administer(binary, "user delete "+name+" --yes", "user create "+name+" --team web --invite").stdout
	old := c.members[slices.IndexFunc(c.members, func(m *member) bool { return m.program == c.previous })]
	home := c.t.TempDir()
	file := filepath.Join(home, "credentials")
	env := []string{"AWS_CONFIG_FILE=" + filepath.Join(home, "config"), "AWS_SHARED_CREDENTIALS_FILE=" + file}
	c.ok(runAnswering(c.t, binary, env, strings.NewReader(invitation), "login", "https://"+old.api))
	saved, err := config.LoadSharedConfigProfile(c.t.Context(), kmsclient.LoginProfile, func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles = []string{os.DevNull}
		o.CredentialsFiles = []string{file}
	})
	must(c.t, "reading the profile", saved, err)
	c.callers[name] = credential{saved.Credentials.AccessKeyID, saved.Credentials.SecretAccessKey}
}

// updateWithPrevious checks that the earlier commands keep the policies that they do not recognize.
func (c *mixedCluster) updateWithPrevious() {
	show := func() string {
		return c.administer(binary, "app show ci --json").stdout + c.administer(binary, "team show pay --json").stdout
	}
	before := show()
	for _, line := range []string{"app update ci --read-secrets web/", "team update pay --own pay/"} {
		r := c.runAs("root", c.previous, c.leader(), line)
		if r.code == 0 || !strings.Contains(r.stderr, "edited by other means") {
			c.t.Errorf("want a refusal, got %+v", r)
		}
	}
	if after := show(); after != before {
		c.t.Errorf("refused updates changed\n%s\nto\n%s", before, after)
	}
	c.administer(c.previous, "team update pay --remove-secret more/")
}

func (c *mixedCluster) revokeThroughEachNode() {
	for _, through := range c.members {
		for _, caller := range []string{"bob", "root"} {
			c.wantEverywhere("", "ci", "secretsmanager:GetSecretValue", `{"SecretId": "ci/db"}`)
			r := c.runAs(caller, binary, through, "app revoke --yes "+c.callers["ci"].AccessKeyID)
			c.ok(r)
			c.wantEverywhere("UnrecognizedClient", "ci", "secretsmanager:GetSecretValue", `{"SecretId": "ci/db"}`)
			if caller == "root" {
				addresses := map[string]string{binary: "FIRST USE", c.previous: "Addresses are missing"}
				wantText(c.t, r.stdout+r.stderr, "ci/db", addresses[through.program])
			}
			c.keepKey("ci", c.runAs("bob", binary, through, "app rotate ci"))
		}
	}
}

// wantAccess checks that every node allows exactly the calls of some steps.
func (c *mixedCluster) wantAccess(done ...adminStep) {
	c.t.Helper()
	for _, probe := range accessProbes {
		want := "AccessDenied"
		if slices.Contains(done, probe.allowed) {
			want = ""
		}
		c.wantEverywhere(want, probe.caller, probe.action, probe.input)
	}
}

func (c *mixedCluster) wantNoRunner() {
	c.t.Helper()
	for _, probe := range accessProbes {
		if probe.allowed == afterHandOver {
			c.wantEverywhere("AccessDenied", probe.caller, probe.action, probe.input)
		}
	}
}

// wantEverywhere checks a call's error code on every node. An empty code means success.
func (c *mixedCluster) wantEverywhere(code, caller, action, input string) {
	c.t.Helper()
	var in kmsclient.Input
	must(c.t, "reading "+input, 0, json.Unmarshal([]byte(input), &in))
	for _, m := range c.members {
		err := c.callAs(caller, m, action, in)
		got := strings.TrimSuffix(kmsclient.Code(err), "Exception")
		if got != code || (code == "" && err != nil) {
			c.t.Errorf("%s %s by %s on %s (upgraded: %t): got %v, want the code %q", action, input, caller, m.name, m.program == binary, err, code)
		}
	}
}

// callAs makes one call. It deletes an access key that the call has created, so that there is room for the next.
func (c *mixedCluster) callAs(caller string, m *member, action string, in kmsclient.Input) error {
	ctx := c.t.Context()
	client, err := kmsclient.New(ctx, kmsclient.Options{
		Endpoints: []string{"https://" + m.api}, Region: c.region, CABundle: c.root.APICAFile, LoadConfig: loadOnly(c.callers[caller]),
	})
	must(c.t, "making a client", client, err)
	if action != "iam:CreateAccessKey" {
		return client.Call(ctx, action, in, nil)
	}
	var out struct{ AccessKey struct{ AccessKeyId string } }
	if err := client.Call(ctx, action, in, &out); err != nil {
		return err
	}
	return c.callAs("root", m, "iam:DeleteAccessKey", kmsclient.Input{"UserName": in["UserName"], "AccessKeyId": out.AccessKey.AccessKeyId})
}

func (c *mixedCluster) runAs(caller, program string, m *member, line string) result {
	key := c.callers[caller]
	env := []string{
		"AWS_ACCESS_KEY_ID=" + key.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + key.SecretAccessKey,
		"AWS_ENDPOINT_URL=https://" + m.api, "AWS_REGION=" + c.region, "AWS_CA_BUNDLE=" + c.root.APICAFile,
	}
	return runAnswering(c.t, program, env, strings.NewReader("a value"), strings.Fields(line)...)
}

// administer runs commands as the root user, and returns the last one's result.
func (c *mixedCluster) administer(program string, lines ...string) (last result) {
	c.t.Helper()
	for _, line := range lines {
		last = c.runAs("root", program, c.leader(), line)
		c.ok(last)
	}
	return last
}

// keepKey takes a caller's credential from the variables that a command has printed.
func (c *mixedCluster) keepKey(caller string, r result) {
	c.t.Helper()
	c.ok(r)
	variables := map[string]string{}
	for word := range strings.FieldsSeq(r.stdout) {
		name, value, _ := strings.Cut(word, "=")
		variables[name] = strings.Trim(value, "'")
	}
	c.callers[caller] = credential{variables["AWS_ACCESS_KEY_ID"], variables["AWS_SECRET_ACCESS_KEY"]}
}
