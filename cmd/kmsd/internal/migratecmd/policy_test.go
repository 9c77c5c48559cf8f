package migratecmd_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
)

func TestUpdateCopiesNothingPastALaterDenyOfTheKey(t *testing.T) {
	withAWS(t, func(r *rig) {
		key := r.newKey(atAWS, obj{}, "pay")
		for _, name := range []string{"pay/db", "/pay/token", "pay/quiet"} {
			r.putUnder(atAWS, name, key, 1)
		}
		r.migrate(0, forth)
		r.call(atAWS, "kms:PutKeyPolicy", obj{"KeyId": key, "Policy": denyGuests})
		for _, name := range []string{"pay/db", "/pay/token", "pay/new"} {
			r.putUnder(atAWS, name, key, 2)
		}
		r.migrateWithoutWrites(1, forth+"--update", "alias/pay has a Deny that the target lacks", "3 refused")

		stricter := keyPolicy(denyIf("aws:username", "intern"), denyIf("aws:username", "guest*"))
		r.call(targetRegion, "kms:PutKeyPolicy", obj{"KeyId": r.pairOf(key), "Policy": stricter})
		r.migrate(0, forth+"--update", "3 copied")
		r.put(targetRegion, "pay/db", 3, 3)
		r.migrateWithoutWrites(1, back+"--update pay/db", "has a Deny that the target lacks")
		r.migrate(0, back+"--overwrite --exact pay/db", "1 copied")
	})
}

func TestUpdateDemandsNoDenyThatCannotMove(t *testing.T) {
	withAWS(t, func(r *rig) {
		key := r.newKey(atAWS, obj{"Policy": keyPolicy(denyIf("aws:SourceVpce", "vpce-1"))})
		r.newKey(targetRegion, pairedWith(key))
		r.putUnder(atAWS, "db", key, 1)
		r.migrate(0, forth+"--update", "the policies differ", "1 copied")
	})
}

func TestUpdateCopiesNothingPastALaterDenyOfTheValue(t *testing.T) {
	withAWS(t, func(r *rig) {
		setPolicy := func(region, policy string) {
			r.call(region, "secretsmanager:PutResourcePolicy", obj{"SecretId": "db", "ResourcePolicy": policy})
		}
		deny := resourcePolicy("Deny", "secretsmanager:GetSecretValue", "*")
		r.put(atAWS, "db", 1, 1)
		r.migrate(0, forth)
		setPolicy(atAWS, deny)
		setPolicy(targetRegion, strings.Replace(deny, "guest*", "intern", 1))
		r.put(atAWS, "db", 2, 2)
		r.migrateWithoutWrites(1, forth+"--update", "resource policy has a Deny that the target lacks")
		setPolicy(targetRegion, deny)
		r.migrate(0, forth+"--update")
		r.want("db", 2, 2)
	})
}

func TestPoliciesAreComparedAfterTheReplacement(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", "role/worker", "user/intern")
		r.manage("app create worker --no-rights")
		denyWorker := naming("Deny", "Principal", "role/worker")
		key := r.guardedKey("pay", denyWorker)
		replaced := keyPolicy(naming("Deny", "Principal", "user/kmsd-app/worker"))
		pair := r.newKey(targetRegion, obj{"Policy": replaced}, "pay")
		r.migrate(0, forth, "1 to adopt", "role/worker +user/kmsd-app/worker")

		r.deny("", "Action=Get") // a catch-up needs no permission for IAM
		for n, side := range []string{atAWS, targetRegion} {
			direction := []string{forth, back}[n]
			r.put(side, "pay/db", n+2, n+2)
			r.wantNoAdvice(direction+"--update", "differ")
			r.migrate(0, direction+"--update pay/", "1 copied")
		}
		r.intercept(r.node.ServeHTTP)

		// A word-for-word copy of a Deny applies to nobody once its user has become a person.
		denyIntern := naming("Deny", "ArnEquals", "user/intern")
		r.call(atAWS, "kms:PutKeyPolicy", obj{"KeyId": key, "Policy": keyPolicy(denyWorker, denyIntern)})
		copied := keyPolicy(naming("Deny", "Principal", "user/kmsd-app/worker"), denyIntern)
		r.call(targetRegion, "kms:PutKeyPolicy", obj{"KeyId": pair, "Policy": copied})
		r.manage("user create intern --no-rights")
		r.put(atAWS, "pay/db", 4, 4)
		r.migrateWithoutWrites(1, forth+"--update", "name user/kmsd-user/intern in place of user/intern", "has a Deny that the target lacks")
		r.call(targetRegion, "kms:PutKeyPolicy", obj{"KeyId": pair, "Policy": strings.Replace(copied, "user/intern", "user/kmsd-user/intern", 1)})
		r.migrate(0, forth+"--update", "1 copied")
	})
}

func TestPairWhoseDenyAppliesToNobodyIsMarked(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", "role/worker")
		deny := naming("Deny", "ArnEquals", "role/worker")
		in := pairedWith(r.guardedKey("pay", deny))
		in["Policy"] = keyPolicy(deny)
		r.newKey(targetRegion, in, "pay")
		r.guardedKey("sales", naming("Allow", "Principal", "role/worker"))
		r.migrate(1, forth+"--dry-run", "its copy denies role/worker, which the target lacks", "kmsd app create worker")
		r.equal("placeholders", r.followPlaceholders(forth), 0)

		r.addPlaceholder("worker")
		r.migrate(0, forth+"--dry-run pay/", "its copy denies the placeholder role/worker")
		r.deny("", "GetUser")
		r.migrate(0, forth+"--dry-run pay/", "not checked: whether its Deny of role/worker applies")
	})
}

func TestDenyOfAWildcardIsMarkedUntilItIsAdapted(t *testing.T) {
	withAWS(t, func(r *rig) {
		key := r.guardedKey("pay", naming("Deny", "ArnLike", "role/ci-*"))
		accessKey := r.manage("app create ci-deploy --read-secrets pay/")
		r.migrate(0, forth+"--only keys", "create .*Deny of the wildcard")
		r.migrate(0, forth, "unchanged .*Deny of the wildcard")
		adapted := keyPolicy(naming("Deny", "ArnLike", "role/ci-*", "user/kmsd-app/ci-*"))
		r.call(targetRegion, "kms:PutKeyPolicy", obj{"KeyId": r.pairOf(key), "Policy": adapted})
		r.wantNoAdvice(forth, "wildcard")
		r.equal("the denied secret", r.canRead(accessKey, "pay/db"), false)
		r.put(atAWS, "pay/db", 2, 2)
		r.migrate(0, forth+"--update", "1 copied")
		r.put(targetRegion, "pay/db", 3, 3)
		r.migrateWithoutWrites(1, back+"--update pay/", "has a Deny that the target lacks")
	})
}

func TestOutdatedExemptionDoesNotStopAnUpdate(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.manage("app create early --no-rights")
		r.guardedKey("pay", naming("Deny", "ArnNotEquals", "root", "role/early", "role/late"))
		r.migrate(0, forth)
		r.manage("app create late --no-rights")
		r.put(atAWS, "pay/db", 2, 2)
		r.migrate(0, forth+"--update", "name user/kmsd-app/late in place of role/late", "1 copied")
	})
}

func TestKeyWhoseDenyAppliesToNobodyIsNotAdopted(t *testing.T) {
	withAWS(t, func(r *rig) {
		deny := naming("Deny", "ArnEquals", "role/worker")
		r.guardedKey("pay", deny)
		r.newKey(targetRegion, obj{"Policy": keyPolicy(deny)}, "pay")
		r.migrateWithoutWrites(1, forth, "kmsd app create worker")
		r.manage("app create worker --no-rights")
		r.migrateWithoutWrites(1, forth, "that key has another policy")
	})
}

func TestAdvisedResourcePolicyFollowsAnApplication(t *testing.T) {
	withAWS(t, func(r *rig) {
		deny := strings.Replace(naming("Deny", "ArnEquals", "role/worker"), "kms:Decrypt", "secretsmanager:GetSecretValue", 1)
		policy := `{"Version": "2012-10-17", "Statement": ` + deny + `}`
		r.put(atAWS, "pay/db", 1, 1)
		r.call(atAWS, "secretsmanager:PutResourcePolicy", obj{"SecretId": "pay/db", "ResourcePolicy": policy})
		r.addIdentities("aws", "role/worker")
		r.newKey(atAWS, obj{"Policy": keyPolicy(naming("Allow", "Principal", "role/worker"))})
		r.migrateWithoutWrites(1, forth, "kmsd app create worker", "Fill in an adapted POLICY")
		r.equal("placeholders", r.followPlaceholders(forth), 0)
		r.addPlaceholder("worker")
		r.migrateWithoutWrites(1, forth+"pay/", "adapted POLICY, because its policy denies the placeholder role/worker")
		r.callIAM("kmsd", "DeleteRole", obj{"RoleName": "worker"})

		accessKey := r.manage("app create worker --read-secrets pay/")
		_, out := r.run(forth)
		for _, command := range regexp.MustCompile(`kmsd api (\S+) '(.*)'`).FindAllStringSubmatch(out, -1) {
			var in obj
			r.check(json.Unmarshal([]byte(command[2]), &in))
			r.call(targetRegion, command[1], in)
		}
		r.migrate(0, forth+"--overwrite")
		r.equal("the denied secret", r.canRead(accessKey, "pay/db"), false)
		r.put(atAWS, "pay/db", 2, 2)
		r.migrate(0, forth+"--update", "1 copied")

		r.call(targetRegion, "secretsmanager:PutResourcePolicy", obj{"SecretId": "pay/db", "ResourcePolicy": policy})
		r.migrate(0, forth, "resource policy lacks a Deny")
		r.manage("app delete worker --yes")
		r.migrate(0, forth, "pay/db .*its copy denies role/worker, which the target lacks")

		exempting := strings.NewReplacer("ArnEquals", "ArnNotLike", "role/worker", "role/work*", "GetSecretValue", "PutSecretValue").Replace(policy)
		r.put(atAWS, "other", 1, 1)
		r.call(atAWS, "secretsmanager:PutResourcePolicy", obj{"SecretId": "other", "ResourcePolicy": exempting})
		r.migrate(1, forth+"other", "its Deny exempts the wildcard")
	})
}

func TestDenyOfDeletionAloneBlocksNothing(t *testing.T) {
	withAWS(t, func(r *rig) {
		onlyDeletion := resourcePolicy("Deny", "secretsmanager:DeleteSecret", "*")
		for name, policy := range map[string]string{
			"rotating":   onlyDeletion,
			"also-reads": strings.Replace(onlyDeletion, `"secretsmanager:DeleteSecret"`, `["secretsmanager:DeleteSecret", "secretsmanager:GetSecretValue"]`, 1),
			"all-others": strings.Replace(onlyDeletion, `"Action"`, `"NotAction"`, 1),
		} {
			r.put(atAWS, name, 1, 1)
			r.call(atAWS, "secretsmanager:PutResourcePolicy", obj{"SecretId": name, "ResourcePolicy": policy})
		}
		r.migrate(1, forth, "create +secret +rotating .*not copied: resource policy", "2 refused, 1 copied")
		r.put(atAWS, "rotating", 2, 2)
		r.migrate(0, forth+"--update rotating")
		r.want("rotating", 2, 2)
	})
}
