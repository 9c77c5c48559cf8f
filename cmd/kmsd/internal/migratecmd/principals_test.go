package migratecmd_test

import (
	"bytes"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestPolicyFollowsAnApplication(t *testing.T) {
	sweep.Long(t)
	withAWS(t, func(r *rig) {
		for i, c := range []struct {
			statement  string
			hasRights  bool // by its IAM policy
			canDecrypt bool
		}{
			{naming("Allow", "Principal", "role/jobs/NAME"), false, true},
			{naming("Allow", "ArnEquals", "user/NAME"), false, true},
			{naming("Deny", "Principal", "role/jobs/NAME"), true, false},
			{naming("Deny", "Principal", "user/NAME"), true, false},
			{naming("Deny", "ForAnyValue:StringEqualsIfExists", "user/NAME"), true, false},
			{naming("Deny", "ArnNotLike", "root", "role/jobs/NAME"), true, true},
			{naming("Deny", "NotPrincipal", "root", "user/NAME"), true, true},
			{naming("Allow", "ArnNotEquals", "role/jobs/NAME"), false, false},
		} {
			name := fmt.Sprint("worker", i)
			r.addIdentities("aws", "role/jobs/"+name, "user/"+name)
			r.guardedKey(name, strings.ReplaceAll(c.statement, "NAME", name))
			accessKey := r.manage("app create " + name + " --no-rights")
			actions := `"secretsmanager:GetSecretValue"`
			if c.hasRights {
				actions += `, "kms:Decrypt"`
			}
			policy := `{"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Resource": "*", "Action": [` + actions + `]}}`
			r.callIAM("kmsd", "PutUserPolicy", obj{"UserName": name, "PolicyName": "read", "PolicyDocument": policy})
			r.migrate(0, forth+name+"/", "/"+name+" +user/kmsd-app/"+name+" +- +alias/"+name)
			r.equal(c.statement, r.canRead(accessKey, name+"/db"), c.canDecrypt)
			r.wantNoAdvice(forth+name+"/", "differ")
		}
	})
}

func TestOnlyPrincipalsAreReplaced(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", "role/worker", "user/bob")
		r.manage("team create pay --read-secrets pay/")
		r.manage("app create worker --no-rights --team pay")
		r.manage("user create bob --no-rights")
		inContext := denyIf("kms:EncryptionContext:caller", iamPrefix+"role/worker")
		key := r.guardedKey("pay", inContext, naming("Allow", "Principal", "role/worker", "user/bob"))
		r.migrateWithoutWrites(0, forth+"--dry-run", `role/worker +user/kmsd-app/worker +pay +alias/pay\nuser/bob +user/kmsd-user/bob +-`)
		r.migrateWithoutWrites(0, forth+"--dry-run --json", `"source": "\S+role/worker",\s+"target": "\S+user/kmsd-app/worker",\s+"team": "pay"`)
		r.migrate(0, forth)
		want := keyPolicy(inContext, naming("Allow", "Principal", "user/kmsd-app/worker", "user/kmsd-user/bob"))
		r.equal("policy", r.policyOf(targetRegion, r.pairOf(key)), r.policyOf(targetRegion, r.newKey(targetRegion, obj{"Policy": want})))
	})
}

func TestWhoCanTakeAPrincipalsPlace(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.manage("user create person --no-rights")
		r.manage("app create CASE --no-rights")
		r.manage("app create before --no-rights")
		r.callIAM("kmsd", "UpdateUser", obj{"UserName": "before", "NewUserName": "renamed"})
		r.addIdentities("kmsd", "user/kmsd-app/untagged", "role/other/moved")
		for _, resource := range []string{"role/person", "role/case", "role/renamed", "role/untagged", "role/moved"} {
			name := strings.TrimPrefix(resource, "role/")
			r.guardedKey(name, naming("Deny", "ArnEquals", resource))
			r.migrateWithoutWrites(1, forth+name+"/", "lacks: "+resource, "by hand")
		}

		for _, name := range []string{"placeholder", "real"} {
			r.manage("app create " + name + " --no-rights")
			r.guardedKey(name, naming("Deny", "ArnEquals", "role/"+name))
		}
		r.addPlaceholder("placeholder")
		r.migrate(0, forth+"placeholder/", "role/placeholder +user/kmsd-app/placeholder")
		r.addIdentities("kmsd", "role/real")
		r.migrate(0, forth+"real/", "denies role/real, and not user/kmsd-app/real")

		r.addRoleApplication("pod")
		r.addIdentities("kmsd", "user/pod")
		r.guardedKey("pod", naming("Deny", "ArnEquals", "user/pod"))
		r.migrate(0, forth+"--dry-run pod/", "denies user/pod, and not role/kmsd-app/pod")
		r.callIAM("kmsd", "TagUser", obj{"UserName": "pod", "Tags": []obj{{"Key": "kmsd:placeholder", "Value": "true"}}})
		r.migrate(0, forth+"--dry-run pod/", "user/pod +role/kmsd-app/pod")

		r.addPlaceholder("unused")
		r.guardedKey("unused", naming("Deny", "ArnEquals", "role/unused"))
		r.migrate(0, forth+"unused/", "denies the placeholder role/unused")
	})
}

func TestTwoPrincipalsNeverMerge(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", "role/one", "user/one", "role/two", "user/two", "role/apart", "user/apart")
		r.manage("app create one --no-rights")
		r.guardedKey("one", naming("Allow", "Principal", "role/one"), naming("Allow", "ArnEquals", "user/one"))
		r.migrateWithoutWrites(1, forth+"one/", "role/one and user/one, which would both become user/kmsd-app/one", "by hand")

		r.manage("app create two --no-rights")
		r.guardedKey("first", naming("Allow", "Principal", "role/two"))
		r.guardedKey("second", naming("Allow", "Principal", "user/two"))
		r.migrateWithoutWrites(1, forth+"first/", "that of alias/second names user/two, which would both become user/kmsd-app/two")

		r.addRoleApplication("apart")
		r.manage("user create apart --no-rights")
		r.guardedKey("apart", naming("Allow", "Principal", "role/apart", "user/apart"))
		r.migrate(0, forth+"apart/", `role/apart +role/kmsd-app/apart.*\nuser/apart +user/kmsd-user/apart`)
		r.wantNoAdvice(back+"apart/", "differ")
	})
}

func TestDeniedNameGetsNoPlaceholder(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", "role/worker", "role/admin")
		r.guardedKey("sales", naming("Allow", "Principal", "role/worker", "role/admin"))
		r.guardedKey("pay", naming("Deny", "Principal", "role/worker"))
		r.migrateWithoutWrites(1, forth+"pay/", `role/worker \(denied\)`, "  kmsd app create worker\n")
		r.migrateWithoutWrites(1, forth+"sales/", `role/worker \(denied by alias/pay\)`, "  kmsd app create worker")
		r.equal("placeholders", r.followPlaceholders(forth+"sales/"), 1)

		accessKey := r.manage("app create worker --read-secrets pay/ --read-secrets sales/")
		r.migrate(0, forth)
		r.equal("the allowed secret", r.canRead(accessKey, "sales/db"), true)
		r.equal("the denied secret", r.canRead(accessKey, "pay/db"), false)
	})
}

func TestDenyOfAKeyThatStaysBehindAllowsAPlaceholder(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", "role/admin")
		r.guardedKey("sales", naming("Allow", "Principal", "role/admin"))
		r.call(atAWS, "kms:DisableKey", obj{"KeyId": r.guardedKey("old", naming("Deny", "Principal", "role/admin"))})
		r.equal("placeholders", r.followPlaceholders(forth+"sales/"), 1)
		r.migrate(0, forth+"sales/")
	})
}

func TestMissingPrincipalBlocksOnlyIfItIsRestricted(t *testing.T) {
	withAWS(t, func(r *rig) {
		const signOnRoles = "role/aws-reserved/sso.amazonaws.com/AWSReservedSSO_*"
		for i, c := range []struct {
			statement string
			code      int
			output    string
		}{
			{naming("Deny", "ArnEquals", "user/intern"), 1, "kmsd user create intern.*\n  kmsd app create intern"},
			{naming("Allow", "StringNotEquals", "user/guest"), 1, "kmsd app create guest"},
			{naming("Deny", "ArnNotEquals", "root", "role/emergency"), 0, "admit role/emergency, which the target lacks"},
			{naming("Deny", "ArnNotLike", "root", signOnRoles), 0, `exempts the wildcard \S+AWSReservedSSO_\*`},
			{naming("Deny", "ArnLike", "arn:aws:iam::*:role/ci"), 0, `Deny of the wildcard \S+role/ci may not match`},
			{naming("Allow", "ArnLike", "role/ci-*"), 0, `create +alias/case5 +\S+ +- +-\n`},
			{naming("Deny", "ArnEquals", "arn:aws:iam::999999999999:role/ci"), 0, "not checked: .*999999999999:role/ci"},
			{denyIf("aws:PrincipalTag/team", "guests"), 0, "Deny by aws:PrincipalTag/team may not match"},
			{naming("Allow", "ArnLike", "user/*"), 0, "also admits applications that were roles"},
			{naming("Deny", "ArnNotLike", "root", "user/*"), 0, "also admits applications that were roles"},
		} {
			name := fmt.Sprint("case", i)
			key := r.guardedKey(name, c.statement)
			var stderr bytes.Buffer
			r.stderr = &stderr
			r.migrate(c.code, forth+name+"/", c.output)
			r.equal(c.statement+" has a warning", strings.Contains(stderr.String(), "more programs may read"), regexp.MustCompile("may not match|also admits").MatchString(c.output))
			if c.code == 0 {
				r.equal(c.statement, r.policyOf(targetRegion, r.pairOf(key)), r.policyOf(atAWS, key))
			} else {
				r.equal(c.statement, r.current(name+"/db"), nil)
			}
		}
		r.deny("", "GetUser")
		r.migrate(1, forth+"case0/", "denies user/intern, and looking that up needs iam:GetUser")
		r.addIdentities("aws", "role/real")
		r.addIdentities("kmsd", "role/real")
		r.guardedKey("real", naming("Deny", "Principal", "role/real"))
		r.migrate(0, forth+"real/", "not checked: whether its Deny of role/real applies")

		r.intercept(func(w http.ResponseWriter, request *http.Request) {
			if operation(request) == "" {
				refuse(w, http.StatusServiceUnavailable, "ServiceUnavailable")
				return
			}
			r.node.ServeHTTP(w, request)
		})
		r.migrate(1, forth+"--wait 1s case0/", "nothing was copied: .*unavailable")
	})
}

func TestDeniedSignOnRoleIsPairedByHand(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", signOnRole)
		r.guardedKey("sales", naming("Allow", "Principal", signOnRole))
		key := r.guardedKey("pay", denyIf("aws:username", "guest"), naming("Deny", "Principal", signOnRole))
		r.migrateWithoutWrites(1, forth, "To pair alias/pay by hand", "First give alias/pay a pair")
		r.wantNoAdvice(forth, "aws iam create")
		r.wantNoAdvice(forth, "kmsd app create")

		in := pairedWith(key)
		in["Policy"] = keyPolicy(denyIf("aws:username", "guest"))
		pair := r.newKey(targetRegion, in)
		r.migrate(1, forth+"--update pay/", "has a Deny that the target lacks")
		rewritten := keyPolicy(denyIf("aws:username", "guest"), naming("Deny", "ArnEquals", "role/kmsd-team/team-admins"))
		r.call(targetRegion, "kms:PutKeyPolicy", obj{"KeyId": pair, "Policy": rewritten})
		r.equal("placeholders", r.followPlaceholders(forth), 1)
		r.migrate(0, forth+"--update")
		r.put(targetRegion, "pay/db", 2, 2)
		r.migrate(0, back+"--update pay/", "1 copied")

		second := keyPolicy(denyIf("aws:username", "guest"), naming("Deny", "Principal", signOnRole), naming("Deny", "ArnEquals", signOnRole+"2"))
		r.call(atAWS, "kms:PutKeyPolicy", obj{"KeyId": key, "Policy": second})
		r.put(atAWS, "pay/db", 3, 3)
		r.migrateWithoutWrites(1, forth+"--update pay/", "has a Deny that the target lacks")

		r.addIdentities("aws", "role/worker")
		widened := keyPolicy(denyIf("aws:username", "guest"), naming("Deny", "Principal", signOnRole, "role/worker"))
		r.call(atAWS, "kms:PutKeyPolicy", obj{"KeyId": key, "Policy": widened})
		r.migrateWithoutWrites(1, forth+"--update pay/", "has a Deny that the target lacks")
	})
}

func TestExemptionThatOnlyTheApplicationGetsIsRefused(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", "role/worker")
		r.manage("app create worker --no-rights")
		r.guardedKey("alone", naming("Deny", "NotPrincipal", "root", "role/worker"))
		r.migrateWithoutWrites(1, forth+"alone/", "restricts role/worker by a NotPrincipal that exempts none of its sessions")
		r.guardedKey("whole", naming("Deny", "NotPrincipal", "root", "role/worker", sessionPrefix+"worker/night"))
		r.equal("placeholders", r.followPlaceholders(forth+"whole/"), 1)
		r.migrate(0, forth+"whole/", "role/worker +user/kmsd-app/worker")
	})
}

func TestSessionNeedsItsRole(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", "role/ci/deploy", "role/worker")
		r.guardedKey("session", naming("Allow", "Principal", sessionPrefix+"deploy/alice"))
		r.guardedKey("role", naming("Allow", "Principal", "role/ci/deploy"))
		r.migrateWithoutWrites(1, forth+"session/", "lacks: assumed-role/deploy/alice")
		r.equal("placeholders", r.followPlaceholders(forth+"session/"), 1)
		r.migrate(0, forth)

		r.manage("app create worker --no-rights")
		r.guardedKey("denied", naming("Deny", "Principal", sessionPrefix+"worker/night"))
		r.migrateWithoutWrites(1, forth+"denied/", "by hand")
	})
}

func TestMissingPrincipalsAreNamed(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", "role/sso/admin", "user/auditor")
		policy := keyPolicy(naming("Allow", "Principal", "role/sso/admin", "user/auditor"))
		key := r.newKey(atAWS, obj{"Policy": policy})
		r.migrateWithoutWrites(1, forth, "lacks: role/sso/admin, user/auditor", "kmsd app create NAME",
			`--role-name admin --path /sso/ .*"Effect":"Deny".*\n  aws iam create-user --user-name auditor --path / --endpoint-url `+r.endpoint)
		r.wantNoAdvice(forth, "Allow")

		r.deny("", "GetUser") // so the plan cannot tell, and the target rejects the policy
		code, out := r.run(forth)
		r.equal("exit code", code, 1)
		for text, want := range map[string]bool{"not checked": true, "With iam:GetUser": true, "by hand": true, "PutKeyPolicy": false} {
			r.equal(text+" in "+out, strings.Contains(out, text), want)
		}
		r.equal("pairs after a rejected policy", len(r.pairsOf(key)), 0)
		r.intercept(r.node.ServeHTTP)
		r.equal("placeholders", r.followPlaceholders(forth), 2)
		r.migrate(0, forth, "1 copied")

		r.newKey(atAWS, obj{"Policy": policy})
		r.callIAM("aws", "DeleteUser", obj{"UserName": "auditor"})
		r.migrateWithoutWrites(1, forth, "deleted principal AIDA")
	})
}

func TestForgottenProgramTakesItsNameBack(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", "role/worker", "user/bob")
		r.guardedKey("pay", naming("Allow", "Principal", "role/worker", "user/bob"))
		r.newKey(atAWS, obj{})
		r.migrate(1, forth, "1 copied", "Run the same command again to see what to do")
		r.equal("placeholders", r.followPlaceholders(forth), 2)
		r.migrate(0, forth)
		for line, advice := range map[string]string{"app create worker": "delete-role --role-name worker", "user create bob": "delete-user --user-name bob"} {
			if code, out := r.tryToManage(line + " --no-rights"); code != 1 || !strings.Contains(out, advice) {
				r.Errorf("%s: exit code %d, want 1 and %q:\n%s", line, code, advice, out)
			}
		}
		r.callIAM("kmsd", "DeleteRole", obj{"RoleName": "worker"})
		r.manage("app create worker --no-rights")
		r.migrate(0, forth, "should name user/kmsd-app/worker in place of role/worker")
	})
}

func TestHandOverSinceThePlanStopsTheKey(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.manage("app create worker --no-rights")
		key := r.guardedKey("pay", naming("Allow", "ArnEquals", "role/worker"))
		r.afterThePlan(func() {
			r.callIAM("kmsd", "TagUser", obj{"UserName": "worker", "Tags": []obj{{"Key": "kmsd:run-by", "Value": "guests/AROA"}}})
		})
		r.migrate(1, forth, "it has changed since the plan")
		r.equal("pairs", len(r.pairsOf(key)), 0)
	})
}
