package migratecmd_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	withoutMFA = `"BoolIfExists": {"AWS:multifactorauthpresent": "false"}`
	mfaRemark  = "AWS:multifactorauthpresent, which is never true in kmsd.*--require-claim"
)

func conditional(effect, action, condition string) string {
	const format = `{"Effect": %q, "Principal": {"AWS": %q}, "Action": %q, "Resource": "*", "Condition": {%s}}`
	return fmt.Sprintf(format, effect, testkit.Account, action, condition)
}

func TestKeyWithADoubtfulConditionIsCopiedWithARemark(t *testing.T) {
	withAWS(t, func(r *rig) {
		type row struct{ effect, condition, remark string }
		cases := []row{
			{"Deny", withoutMFA, mfaRemark},
			{"Allow", `"Bool": {"AWS:multifactorauthpresent": "true"}`, mfaRemark},
			{"Allow", `"StringNotEquals": {"aws:Future": "a"}`, "restricts by aws:Future,"},
			{"Deny", `"StringEquals": {"aws:username": "${aws:OriginIdentity/Subject}"}`, "restricts by aws:OriginIdentity/Subject,"},
			{"Deny", `"StringEquals": {"aws:A": "a", "aws:B": "b"}, "StringLike": {"aws:A": "a"}`, "restricts by aws:A and aws:B,"},
			{"Allow", `"StringEquals": {"aws:Future": "a"}`, ""},
			{"Deny", `"StringEquals": {"KMS:encryptioncontext:a b": "${aws:username, 'b'}${*}"}`, ""},
		}
		for key := range strings.FieldsSeq(`aws:OriginIdentity/Subject aws:TransactionContext/a aws:WorkloadAttestation/a
			AWS:identitycenterinstancearn aws:IdentityStoreArn sts:IdentityTokenScope kms:Future future:Key`) {
			cases = append(cases, row{"Deny", `"StringEquals": {"` + key + `": "a"}`, "restricts by " + key + ","})
		}
		var patterns []string
		for i, c := range cases {
			name := fmt.Sprintf("case%02d", i)
			r.newKey(atAWS, obj{"Policy": keyPolicy(conditional(c.effect, "kms:DisableKey", c.condition))}, name)
			if c.remark == "" {
				patterns = append(patterns, "create +alias/"+name+" .* - +-\n")
			} else {
				patterns = append(patterns, "create +alias/"+name+" .*its policy .*"+c.remark)
			}
		}
		r.migrate(0, forth, append(patterns, fmt.Sprintf("Result: %d copied", len(cases)))...)
	})
}

func TestValuesGetTheRemarksOnTheirKey(t *testing.T) {
	withAWS(t, func(r *rig) {
		var warnings strings.Builder
		r.stderr = &warnings
		key := r.guardedKey("pay", conditional("Deny", "kms:DisableKey", withoutMFA), denyIf("aws:OriginIdentity/Subject", "guest"))
		r.putUnder(atAWS, "/pay/token", key, 1)
		const remarks = ".*" + mfaRemark + ".*restricts by aws:OriginIdentity/Subject"
		r.migrate(0, forth, "create +alias/pay"+remarks, "pay/db .*its key alias/pay"+remarks, "/pay/token .*its key alias/pay"+remarks, "3 copied")
		r.equal("a warning", strings.Contains(warnings.String(), "check their remarks: alias/pay\n"), true)

		r.putUnder(atAWS, "pay/db", key, 2)
		r.migrate(0, forth+"--update", "unchanged +alias/pay"+remarks, "update .*its key alias/pay"+remarks, "/pay/token +0 +-\n", "1 copied")
		r.call(targetRegion, "kms:PutKeyPolicy", obj{"KeyId": r.pairOf(key), "Policy": keyPolicy()})
		r.wantNoAdvice(forth, "which")
	})
}

func TestResourcePolicyWithADoubtfulConditionGetsARemark(t *testing.T) {
	withAWS(t, func(r *rig) {
		const condition = withoutMFA + `, "StringNotEquals": {"aws:IdentityStoreArn": "a"}`
		const remarks = ".*" + mfaRemark + ".*restricts by aws:IdentityStoreArn"
		for _, effect := range []string{"Allow", "Deny"} {
			policy := func(action string) string {
				return `{"Version": "2012-10-17", "Statement": [` + conditional(effect, action, condition) + `]}`
			}
			r.put(atAWS, effect+"/db", 1, 1)
			r.call(atAWS, "secretsmanager:PutResourcePolicy", obj{"SecretId": effect + "/db", "ResourcePolicy": policy("secretsmanager:RotateSecret")})
			r.call(atAWS, "ssm:PutParameter", obj{"Name": "/" + effect + "/host", "Value": "v", "Type": "String", "Tier": "Advanced"})
			arn := "arn:aws:ssm:" + targetRegion + ":" + testkit.Account + ":parameter/" + effect + "/host"
			r.call(atAWS, "ssm:PutResourcePolicy", obj{"ResourceArn": arn, "Policy": policy("ssm:GetParameters")})
		}
		r.migrate(0, forth+"Allow/", "create +secret"+remarks, "create +parameter"+remarks, "2 copied")

		r.migrateWithoutWrites(1, forth+"Deny/", "Create Deny/db"+remarks, "Create /Deny/host"+remarks)
		_, out := r.run(forth + "Deny/")
		for _, command := range regexp.MustCompile(`kmsd api (\S+) '(.*)'`).FindAllStringSubmatch(out, -1) {
			var in obj
			r.check(json.Unmarshal([]byte(command[2]), &in))
			r.call(targetRegion, command[1], in)
		}
		r.migrate(0, forth+"--overwrite Deny/", "overwrite +secret"+remarks, "overwrite +parameter"+remarks, "2 copied")
	})
}

const allKeys = "arn:aws:kms:" + targetRegion + ":" + testkit.Account + ":key/*"

func onResource(policy, resource string) string {
	return strings.ReplaceAll(policy, `"Resource": "*"`, `"Resource": "`+resource+`"`)
}

func TestPolicyForAllKeysIsCopied(t *testing.T) {
	withAWS(t, func(r *rig) {
		key := r.newKey(atAWS, obj{"Policy": onResource(denyGuests, allKeys)}, "all")
		r.putUnder(atAWS, "all/db", key, 1)
		r.migrate(0, forth, "2 copied")
		r.equal("the policy", r.policyOf(targetRegion, r.pairOf(key)), r.policyOf(atAWS, key))

		// Whoever has paired such a key by hand has probably written the Deny with another Resource.
		r.call(targetRegion, "kms:PutKeyPolicy", obj{"KeyId": r.pairOf(key), "Policy": denyGuests})
		r.putUnder(atAWS, "all/db", key, 2)
		r.migrate(0, forth+"--update", "the policies differ", "1 copied")

		deny := denyIf("aws:username", "guest*")
		r.newKey(atAWS, obj{"Policy": keyPolicy(onResource(deny, allKeys+"1"))}, "some/ending")
		r.newKey(atAWS, obj{"Policy": keyPolicy(onResource(deny, strings.Replace(allKeys, "*", "1*", 1)))}, "some/beginning")
		r.newKey(atAWS, obj{"Policy": keyPolicy(denyIf("kms:EncryptionContext:a", allKeys))}, "some/condition")
		r.migrateWithoutWrites(1, forth+"some/", "does not mean the same", "Plan: 3 refused")
	})
}
