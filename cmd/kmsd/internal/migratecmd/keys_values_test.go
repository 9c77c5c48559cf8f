package migratecmd_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestValueWithAStaleAliasIsRefused(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.newKey(atAWS, obj{"Policy": denyGuests}, "pay")
		for _, name := range names {
			r.putUnder(atAWS, name, "alias/pay", 1)
		}
		open := r.newKey(atAWS, obj{})
		r.moveAlias(atAWS, "pay", open)
		for _, name := range names {
			r.migrateWithoutWrites(1, forth+name, "refused .*alias/pay.*save the .* again")
			r.put(atAWS, name, 2, 2)
			r.migrate(0, forth+name, `not copied: version \S+ \(it may be under another key\)`)
			r.want(name, 2, 1)
			r.equal(name, r.keyOf(targetRegion, name), r.pairOf(open))
		}
	})
}

func TestAliasThatMovesDuringTheRun(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.newKey(atAWS, obj{}, "pay")
		strict := r.newKey(atAWS, obj{"Policy": denyGuests})
		r.putUnder(atAWS, "/token", "alias/pay", 1)
		r.intercept(func(w http.ResponseWriter, request *http.Request) {
			if operation(request) == "DescribeParameters" {
				r.call(atAWS, "kms:UpdateAlias", obj{"AliasName": "alias/pay", "TargetKeyId": strict})
				r.put(atAWS, "/token", 2, 2)
			}
			r.node.ServeHTTP(w, request)
		})
		r.migrate(1, forth+"--dry-run token", "may be under another key")
	})
}

func TestOlderVersionsKeepTheirKeysOrStayBehind(t *testing.T) {
	withAWS(t, func(r *rig) {
		strict := r.newKey(atAWS, obj{"Policy": denyGuests})
		open := r.newKey(atAWS, obj{})
		for _, name := range names {
			r.putUnder(atAWS, name, strict, 1)
			r.put(atAWS, name, 2, 3)
		}
		r.call(atAWS, "secretsmanager:UpdateSecret", obj{"SecretId": "db", "KmsKeyId": open}) // the two labeled versions get both keys
		r.putUnder(atAWS, "/token", open, 4)
		r.migrate(0, forth, `db .*not copied: version \S+ \(it may be under another key\)\n`)
		r.want("db", 3, 2)

		r.putUnder(atAWS, "/token", "alias/aws/ssm", 5)
		r.migrate(0, forth+"--update")
		r.putUnder(atAWS, "/token", strict, 5) // the value is the same, but fewer may read it
		r.migrateWithoutWrites(1, forth, "--update")
		r.migrate(0, forth+"--update")
		history := r.call(targetRegion, "ssm:GetParameterHistory", obj{"Name": "/token"})["Parameters"]
		pair := r.pairOf(strict)
		r.equal("keys", column(history, "KeyId"), []string{pair, pair, pair, r.pairOf(open), "alias/aws/ssm", pair})

		r.putUnder(atAWS, "db", strict, 6)
		r.migrateWithoutWrites(1, forth+"--update db", "exists under another key.*--key arn:.* --only secrets --exact db")
		r.putUnder(targetRegion, "/token", "alias/shop", 5)
		r.migrateWithoutWrites(0, forth+"--update token", "only the target has changed")
		r.migrateWithoutWrites(1, forth+"--overwrite token", "exists under another key")
	})
}

func TestSecretWithoutRecordedKeysIsRefused(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.put(atAWS, "db", 1, 1)
		r.replaceInResponses("ListSecretVersionIds", "KmsKeyIds", "Absent")
		r.migrate(1, forth, "save the secret again")
		r.equal("the secret", r.current("db"), nil)
	})
}

func TestKeyOfAnotherServiceIsNeverCreated(t *testing.T) {
	withAWS(t, func(r *rig) {
		key := r.newKey(atAWS, obj{}, "rds")
		r.putUnder(atAWS, "db", key, 1)
		r.replaceInResponses("ListAliases", "alias/rds", "alias/aws/rds")
		r.migrate(1, forth, "alias/aws/rds belongs to another service", "Plan: 1 refused")
		r.equal("pairs", len(r.pairsOf(key)), 0)
	})
}

func resourcePolicy(effect, action, resource string) string {
	return fmt.Sprintf(`{"Version": "2012-10-17", "Statement": [{"Effect": %q, "Principal": {"AWS": "%sroot"}, "Action": %q, "Resource": %q,
		"Condition": {"StringLike": {"aws:username": "guest*"}}}]}`, effect, iamPrefix, action, resource)
}

func TestDenyBlocksAValueUntilTheTargetHasAPolicy(t *testing.T) {
	withAWS(t, func(r *rig) {
		const parameterARN = "arn:aws:ssm:" + targetRegion + ":" + testkit.Account + ":parameter/token"
		key := r.newKey(atAWS, obj{})
		r.putUnder(atAWS, "db", key, 0)
		r.put(atAWS, "db", 1, 1)
		r.call(atAWS, "ssm:PutParameter", obj{"Name": "/token", "Value": "password1", "Type": "SecureString", "KeyId": key, "Tier": "Advanced"})
		policy := resourcePolicy("Deny", "secretsmanager:GetSecretValue", "*")
		r.call(atAWS, "secretsmanager:PutResourcePolicy", obj{"SecretId": "db", "ResourcePolicy": policy})
		r.call(atAWS, "ssm:PutResourcePolicy", obj{"ResourceArn": parameterARN, "Policy": resourcePolicy("Deny", "ssm:GetParameter", parameterARN)})
		r.migrate(1, forth, "has a Deny", "again once its key exists", "2 refused, 1 copied")
		for _, name := range names {
			r.addTags(atAWS, name, 1)
			_, out := r.run(forth + name)
			for _, command := range regexp.MustCompile(`kmsd api (\S+) '(.*)'`).FindAllStringSubmatch(out, -1) {
				r.migrateWithoutWrites(1, forth+"--overwrite "+name, "the target has no policy")
				var in obj
				r.check(json.Unmarshal([]byte(command[2]), &in))
				r.call(targetRegion, command[1], in)
			}
			r.migrateWithoutWrites(1, forth+name, "--overwrite")
			r.migrate(0, forth+"--overwrite "+name)
			r.equal(name, r.current(name), "password1")
			r.equal("its key", r.keyOf(targetRegion, name), r.pairOf(key))
			r.equal("its tag", r.tagOf(targetRegion, name, "k0"), "v")
		}
		previous := r.call(targetRegion, "secretsmanager:GetSecretValue", obj{"SecretId": "db", "VersionStage": "AWSPREVIOUS"})
		r.equal("the previous value", previous["SecretString"], "password0")
		r.migrate(0, back+"db", "unchanged +secret +db +db +0 +not copied")
		id := obj{"SecretId": "db"}
		r.equal("policy", r.call(targetRegion, "secretsmanager:GetResourcePolicy", id)["ResourcePolicy"], r.call(atAWS, "secretsmanager:GetResourcePolicy", id)["ResourcePolicy"])
	})
}

func TestStopAtEveryWriteIntoAPlaceholder(t *testing.T) {
	withAWS(t, func(r *rig) {
		for n, stopped := 1, true; stopped; n++ {
			name := fmt.Sprint("db", n)
			r.put(atAWS, name, 1, 2)
			r.call(targetRegion, "secretsmanager:CreateSecret", obj{"Name": name})
			r.call(targetRegion, "secretsmanager:PutResourcePolicy", obj{"SecretId": name, "ResourcePolicy": resourcePolicy("Deny", "secretsmanager:*", "*")})
			_, stopped = r.stop(n, lost, forth+"--overwrite --exact "+name)
			r.migrate(0, forth+"--overwrite --exact "+name)
			r.want(name, 2, 2)
			previous := r.call(targetRegion, "secretsmanager:GetSecretValue", obj{"SecretId": name, "VersionStage": "AWSPREVIOUS"})
			r.equal(name+"'s previous value", previous["SecretString"], "password1")
		}
	})
}

func TestOtherResourcePolicies(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.put(atAWS, "db", 1, 1)
		arn := r.call(atAWS, "secretsmanager:DescribeSecret", obj{"SecretId": "db"})["ARN"].(string)
		setPolicy := func(region, effect string) {
			r.call(region, "secretsmanager:PutResourcePolicy", obj{"SecretId": "db", "ResourcePolicy": resourcePolicy(effect, "secretsmanager:GetSecretValue", arn)})
		}
		r.deny("GetResourcePolicy", arn)
		r.migrate(1, forth, "unreadable and may have a Deny", "Fill in POLICY")
		r.equal("the secret", r.current("db"), nil)
		setPolicy(atAWS, "Allow")
		r.migrateWithoutWrites(0, forth+"--dry-run", "create .*not copied: resource policy")
		setPolicy(atAWS, "Deny")
		r.migrateWithoutWrites(0, forth+"--dry-run --key shop", "create .*not copied: resource policy")
		r.migrateWithoutWrites(1, forth, "adapted POLICY, because its policy names "+arn)
		r.call(targetRegion, "secretsmanager:CreateSecret", obj{"Name": "db"})
		setPolicy(targetRegion, "Deny")
		r.migrateWithoutWrites(1, forth+"--overwrite", "names the source's ARN")
		arn = "*"
		setPolicy(targetRegion, "Allow")
		r.migrate(0, forth+"--overwrite --dry-run", "policy has no Deny")
		r.deny("GetResourcePolicy", "")
		r.migrate(1, forth+"--overwrite", "its policy is unreadable")
		r.equal("the secret", r.current("db"), nil)
	})
}

func TestThereAndBack(t *testing.T) {
	withAWS(t, func(r *rig) {
		key := r.newKey(atAWS, obj{"Policy": denyGuests}, "pay")
		all := []string{"pay/db", "/pay/token", "pay/default", "/pay/default"}
		r.putUnder(atAWS, all[0], "alias/pay", 0)
		r.putUnder(atAWS, all[1], "alias/pay", 0)
		for n, side := range []string{atAWS, targetRegion, targetRegion, atAWS, targetRegion} {
			for _, name := range all {
				r.put(side, name, n+1, n+1)
			}
			toward, away := back, forth
			if side == targetRegion {
				toward, away = forth, back
			}
			if n > 0 {
				r.migrateWithoutWrites(0, toward+"--update pay/", "4 skipped")
			}
			r.migrate(0, away+"--update pay/")
			for _, name := range all {
				r.equal(name, r.served(atAWS, name), fmt.Sprint("password", n+1))
				r.equal(name, r.current(name), fmt.Sprint("password", n+1))
			}
		}
		r.equal("the later tag", r.tagOf(atAWS, all[0], "kmsd:synced")[:2], "5 ")
		r.equal("the earlier tag", r.tagOf(targetRegion, all[0], "kmsd:synced")[:2], "4 ")

		r.call(targetRegion, "kms:CreateAlias", obj{"AliasName": "alias/new", "TargetKeyId": r.pairOf(key)})
		r.putUnder(targetRegion, "pay/new", "alias/new", 1)
		r.migrate(0, back+"--update pay/", "not copied: alias/new")
		r.equal("a new secret's key", r.keyOf(atAWS, "pay/new"), key)
		r.equal("the original's aliases", r.aliasesOf(atAWS, key), "alias/pay")
	})
}

func TestOneKeyWarnsOfChangedAccess(t *testing.T) {
	withRig(t, func(r *rig) {
		key := r.newKey(source, obj{}, "pay")
		r.putUnder(source, "own/same/a", key, 1)
		r.putUnder(source, "/own/same/b", "alias/pay", 1)
		r.putUnder(source, "own/other", r.newKey(source, obj{}), 1)
		r.put(source, "db", 1, 1)
		r.put(source, "/token", 1, 1)
		for prefix, want := range map[string]string{"own/same/": "", "own/": "--key merges", "db": "--key replaces", "token": "--key replaces"} {
			var stderr bytes.Buffer
			r.stderr = &stderr
			r.migrate(0, fromAWS+prefix)
			r.equal(prefix, strings.Join(regexp.MustCompile(`--key \w+`).FindAllString(stderr.String(), -1), ""), want)
		}
	})
}
