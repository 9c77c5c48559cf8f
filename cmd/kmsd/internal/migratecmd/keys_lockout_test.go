package migratecmd_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/migratecmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const noAdministrator = "allows kms:PutKeyPolicy to neither you nor your account"

// administeredBy returns a policy that lets the account only read and name the key, and has an Allow with further elements.
func administeredBy(elements string) string {
	const reads = `{"Effect": "Allow", "Principal": {"AWS": "` + iamPrefix + `root"}, "Action": ["kms:Describe*", "kms:Get*", "kms:List*", "kms:CreateAlias"], "Resource": "*"}`
	return `{"Version": "2012-10-17", "Statement": [` + reads + `, {"Effect": "Allow", "Resource": "*", ` + elements + `}]}`
}

func (r *rig) newUncheckedKey(region, policy string, aliases ...string) string {
	return r.newKey(region, obj{"Policy": policy, "BypassPolicyLockoutSafetyCheck": true}, aliases...)
}

// A lockoutProbe is a command that creates a key, and records whether the server's lockout check refuses it.
type lockoutProbe struct {
	target.KmsdOnly
	policy   string
	locksOut bool
}

func (c *lockoutProbe) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	err = client.Call(ctx, "kms:CreateKey", obj{"Policy": c.policy}, nil)
	if c.locksOut = kmsclient.IsLockout(err); c.locksOut {
		return nil
	}
	return err
}

// addAdministrators adds the profiles app, of the application ci, and session, of role/ops/admin.
func (r *rig) addAdministrators() {
	_, out := r.tryToManage("app create ci --no-rights")
	key := regexp.MustCompile(`(?s)(AKIA\w+).*SECRET_ACCESS_KEY=['"]?([\w/+]+)`).FindStringSubmatch(out)
	if key == nil {
		r.Fatalf("no access key in %s", out)
	}
	const everything = "arn:aws:iam::aws:policy/AdministratorAccess"
	r.callIAM("kmsd", "AttachUserPolicy", obj{"UserName": "ci", "PolicyArn": everything})
	r.callIAM("kmsd", "AttachRolePolicy", obj{"RoleName": "admin", "PolicyArn": everything})
	text, err := os.ReadFile(r.profiles)
	r.check(err)
	const profile = "[profile %s]\nendpoint_url = %s\nregion = " + targetRegion + "\n%s\n"
	text = fmt.Appendf(text, profile, "app", r.endpoint, "aws_access_key_id = "+key[1]+"\naws_secret_access_key = "+key[2])
	text = fmt.Appendf(text, profile, "session", r.endpoint, "source_profile = app\nrole_session_name = mine\nrole_arn = "+iamPrefix+"role/ops/admin")
	r.check(os.WriteFile(r.profiles, text, 0o600))
}

func TestPlanRefusesOnlyKeysThatTheLockoutCheckRefuses(t *testing.T) {
	to := func(principal string) string { return `"Principal": {"AWS": "` + principal + `"}, "Action": "kms:*"` }
	const account, all = `"Principal": {"AWS": "` + testkit.Account + `"}, `, "kmsd app session"
	cases := []struct {
		elements string
		// refused has the profiles that the plan refuses, and unforeseen those that only the server does.
		refused, unforeseen string
	}{
		{to(iamPrefix + "root"), "", ""},
		{to("*"), "", ""},
		{`"Principal": "*", "Action": "*"`, "", ""},
		{to("arn:aws:iam::999999999999:root"), all, ""},
		{`"Principal": {"Service": "s3.amazonaws.com"}, "Action": "kms:*"`, all, ""},
		{to(iamPrefix + "role/other"), all, ""},
		{to(iamPrefix + "user/admin"), all, ""},
		{to(iamPrefix + "role/ops/admin"), "kmsd app", ""},
		{to(sessionPrefix + "admin/mine"), "kmsd app", ""},
		{to(sessionPrefix + "admin/theirs"), all, ""},
		{to(iamPrefix + "user/kmsd-app/ci"), "kmsd session", ""},
		{to(iamPrefix + "role/ci"), "kmsd session", ""}, // the application replaces it
		{`"Principal": {"AWS": ["` + iamPrefix + `role/other", "` + iamPrefix + `role/ops/admin"]}, "Action": "kms:Put*"`, "kmsd app", ""},
		{account + `"Action": "KMS:putkeypolicy"`, "", ""},
		{account + `"Action": ["kms:Decrypt", "kms:P?t*Policy"]`, "", ""},
		{account + `"Action": ["kms:PutKey", "kms:PutKeyPolicy?", "kms:Create*"]`, all, ""},
		{account + `"NotAction": "kms:Decrypt"`, "", ""},
		{account + `"NotAction": ["kms:Decrypt", "kms:*Policy"]`, all, ""},
		{`"NotPrincipal": {"AWS": "` + iamPrefix + `role/other"}, "Action": "kms:*"`, "", ""},
		{`"NotPrincipal": {"AWS": "` + iamPrefix + `role/other"}, "Action": "kms:Decrypt"`, all, ""},
		{to("*") + `, "Condition": {"ArnEquals": {"aws:PrincipalArn": "` + iamPrefix + `role/ops/admin"}}`, "", "kmsd app"},
	}
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", "role/ci", "user/kmsd-app/ci")
		for _, side := range []string{"aws", "kmsd"} {
			r.addIdentities(side, "role/ops/admin", "role/other", "user/admin")
		}
		r.addAdministrators()
		for i, c := range cases {
			r.newUncheckedKey(atAWS, administeredBy(c.elements), fmt.Sprintf("case%02d", i))
		}
		for profile := range strings.FieldsSeq(all) {
			_, out := r.run(forth + "--dry-run --json --profile " + profile)
			var output migratecmd.Output
			r.check(json.NewDecoder(strings.NewReader(out)).Decode(&output))
			r.equal("entries", len(output["plan"]), len(cases))
			for _, e := range output["plan"] {
				var i int
				fmt.Sscanf(e.Source, "alias/case%d", &i)
				want := slices.Contains(strings.Fields(cases[i].refused), profile)
				r.equal(profile+" is refused by the plan with "+cases[i].elements, strings.Contains(e.Reason, noAdministrator), want)
			}
		}
		for profile := range strings.FieldsSeq(all) {
			for _, c := range cases {
				probe := &lockoutProbe{policy: strings.Replace(administeredBy(c.elements), "role/ci", "user/kmsd-app/ci", 1)}
				if code, out := r.runCommand(probe, "--profile "+profile); code != 0 {
					r.Fatalf("%s with %s: %s", profile, c.elements, out)
				}
				want := slices.Contains(strings.Fields(c.refused+" "+c.unforeseen), profile)
				r.equal(profile+" is refused by the server with "+c.elements, probe.locksOut, want)
			}
		}
	})
}

func TestKeyWithoutAnAdministratorGetsNoPlaceholder(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", "role/admin")
		policy := administeredBy(`"Principal": {"AWS": "` + iamPrefix + `role/admin"}, "Action": "kms:*"`)
		key := r.newUncheckedKey(atAWS, policy, "eks")
		r.migrateWithoutWrites(1, forth, "refused .*"+noAdministrator, "Add an administrator", "kmsd key update KEY --tag kmsd:source-key="+key)
		r.equal("placeholders", r.followPlaceholders(forth), 0)

		r.addPlaceholder("admin")
		r.migrateWithoutWrites(1, forth, "refused .*"+noAdministrator)
		r.deny("", "GetCallerIdentity")
		r.migrate(1, forth, "1 to create", "1 failed", "add an administrator")
		r.intercept(r.node.ServeHTTP)

		r.newUncheckedKey(targetRegion, policy, "eks")
		r.migrate(0, forth+"--dry-run", "1 to adopt")
	})
}
