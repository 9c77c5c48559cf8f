package migratecmd_test

import (
	"bytes"
	"fmt"
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestKeysAreCreatedLikeTheSources(t *testing.T) {
	withAWS(t, func(r *rig) {
		tags := keyTags("team", "pay", "kmsd:prefix", "pay/", "KMSD:Other", "x", "stack", "s")
		pay := r.newKey(atAWS, obj{"Description": "Payments", "Policy": denyGuests, "Tags": tags}, "pay", "cards")
		r.call(atAWS, "kms:EnableKeyRotation", obj{"KeyId": pay, "RotationPeriodInDays": 100})
		r.call(atAWS, "kms:CreateGrant", obj{"KeyId": pay, "GranteePrincipal": iamPrefix + "root", "Operations": []string{"Decrypt"}})
		unnamed := r.newKey(atAWS, obj{})
		for _, name := range names {
			r.putUnder(atAWS, name+"-pay", "alias/pay", 1)
			r.putUnder(atAWS, name+"-unnamed", path.Base(unnamed), 2)
			r.put(atAWS, name, 3, 3)
		}
		r.migrateWithoutWrites(0, forth+"--dry-run", `create +alias/cards +`+pay+`.*"kmsd:prefix" \(reserved\), grants to .*root`, "8 to create")
		r.equal("keys after a dry run", len(r.call(targetRegion, "kms:ListKeys", obj{})["Keys"].([]any)), 1)

		r.replaceInResponses("ListResourceTags", `"stack"`, `"AWS:cloudformation:stack-name"`)
		r.migrate(0, forth, "8 copied", pay+" +arn:aws:kms:")
		pair := obj{"KeyId": r.pairOf(pay)}
		r.equal("policy", r.call(targetRegion, "kms:GetKeyPolicy", pair)["Policy"], r.call(atAWS, "kms:GetKeyPolicy", obj{"KeyId": pay})["Policy"])
		r.equal("description", r.call(targetRegion, "kms:DescribeKey", pair)["KeyMetadata"].(obj)["Description"], "Payments")
		r.equal("tags", column(r.call(targetRegion, "kms:ListResourceTags", pair)["Tags"], "TagKey"), []string{"kmsd:source-key", "team"})
		r.equal("rotation", r.call(targetRegion, "kms:GetKeyRotationStatus", pair)["RotationPeriodInDays"], 100.0)
		r.equal("aliases", r.aliasesOf(targetRegion, r.pairOf(pay)), "alias/cards alias/pay")
		for _, name := range names {
			r.want(name+"-pay", 1, 1)
			r.equal(name, r.keyOf(targetRegion, name+"-pay"), r.pairOf(pay))
			r.equal(name, r.keyOf(targetRegion, name+"-unnamed"), r.pairOf(unnamed))
			r.equal(name, r.keyOf(targetRegion, name), r.keyOf(atAWS, name))
		}
		r.migrate(0, forth, "unchanged .*not copied: grants to")
		r.call(targetRegion, "kms:CreateGrant", obj{"KeyId": pair["KeyId"], "GranteePrincipal": iamPrefix + "root", "Operations": []string{"Decrypt"}})
		r.migrate(0, forth, pay+" +"+r.pairOf(pay)+" +-\n")
		r.migrateWithoutWrites(0, forth, "8 unchanged")
	})
}

func TestSelectionOfKeys(t *testing.T) {
	withAWS(t, func(r *rig) {
		keys := map[string]string{}
		for _, name := range []string{"pay", "pay/cards", "payroll", "of-secret", "of-old-version", "of-other-value"} {
			keys[name] = r.newKey(atAWS, obj{}, name)
		}
		r.putUnder(atAWS, "pay/db", "alias/of-secret", 1)
		r.putUnder(atAWS, "/pay/token", keys["of-old-version"], 1)
		r.putUnder(atAWS, "/pay/token", "alias/aws/ssm", 2)
		r.putUnder(atAWS, "other", keys["of-other-value"], 1)
		r.migrate(0, forth+"--dry-run --only secrets pay/", "alias/of-secret", "Plan: 2 to create")
		r.migrate(0, forth+"--dry-run --exact alias/pay", "Plan: 1 to create")
		r.migrate(0, forth+"--only keys pay/", "Result: 4 copied")
		for name, arn := range keys {
			r.equal(name+" is left out", r.pairsOf(arn) == nil, name == "payroll" || name == "of-other-value")
		}
		r.equal("the secret", r.current("pay/db"), nil)
		r.migrate(0, forth+"--only keys", "Result: 2 copied, 4 unchanged")
		r.migrate(2, forth+"--only keys --key shop", "cannot be used")
	})
}

func TestUnusableKeysAreSkipped(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.call(atAWS, "kms:DisableKey", obj{"KeyId": r.newKey(atAWS, obj{})})
		r.call(atAWS, "kms:ScheduleKeyDeletion", obj{"KeyId": r.newKey(atAWS, obj{})})
		r.newKey(atAWS, obj{"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"})
		r.newKey(atAWS, obj{"KeySpec": "HMAC_256", "KeyUsage": "GENERATE_VERIFY_MAC"})
		r.migrateWithoutWrites(0, forth, "Plan: 4 skipped", "Disabled", "PendingDeletion", "ECC_NIST_P256", "HMAC_256")
	})
}

func TestRefusedKeyBlocksOnlyItsValuesUntilPairedByHand(t *testing.T) {
	withAWS(t, func(r *rig) {
		withOrigin := func(origin string) func(string) {
			return func(string) { r.replaceInResponses("DescribeKey", `"AWS_KMS"`, `"`+origin+`"`) }
		}
		denying := func(key, value string) obj {
			return obj{"Policy": keyPolicy(denyIf(key, value)), "Tags": keyTags("kmsd:level", "1")}
		}
		var fullTags []string
		for i := range 50 {
			fullTags = append(fullTags, fmt.Sprint("k", i), "v")
		}
		for i, c := range []struct {
			reason string
			key    obj
			fault  func(arn string)
		}{
			{"multi-Region", obj{"MultiRegion": true}, nil},
			{"imported", obj{}, withOrigin("EXTERNAL")},
			{"custom key store", obj{}, withOrigin("AWS_CLOUDHSM")},
			{"does not list it", obj{}, func(arn string) { r.replaceInResponses("ListKeys", path.Base(arn), kmsclient.NewToken()) }},
			{"policy is unreadable", obj{}, func(arn string) { r.deny("GetKeyPolicy", arn) }},
			{"leave no room", obj{"Tags": keyTags(fullTags...)}, nil},
			{"names .*:key/1", denying("kms:EncryptionContext:a", "arn:aws:kms:us-east-1:111122223333:key/1"), nil},
			{"names .*:secret:", denying("kms:EncryptionContext:a", "arn:aws:secretsmanager:*:*:secret:db-AbCdEf"), nil},
			{"names .*SecretARN", denying("kms:EncryptionContext:SecretARN", "*db-AbCdEf"), nil},
			{"names .*KMSD:level", denying("aws:RequestTag/KMSD:level", "1"), nil},
			{"names aws:sourcevpce", denying("aws:sourcevpce", "vpce-1"), nil},
			{"names aws:PrincipalOrgID", denying("aws:PrincipalOrgID", "o-1"), nil},
			{"names aws:userid", denying("aws:userid", "AROAEXAMPLE:*"), nil},
			{"names ..ec2:", denying("aws:username", "${ec2:RoleDelivery}"), nil},
			{"names lambda:", denying("lambda:SourceFunctionArn", "*"), nil},
		} {
			prefix := fmt.Sprint("case", i, "/")
			arn := r.newKey(atAWS, c.key)
			r.putUnder(atAWS, prefix+"db", arn, 1)
			r.put(atAWS, prefix+"other", 2, 2)
			r.intercept(r.node.ServeHTTP)
			if c.fault != nil {
				c.fault(arn)
			}
			r.migrate(1, forth+prefix, "refused .*"+c.reason, "kmsd key update KEY --tag kmsd:source-key="+arn, "2 refused, 1 copied")
			r.equal(c.reason, r.current(prefix+"db"), nil)
			pair := r.newKey(targetRegion, pairedWith(arn))
			r.migrate(0, forth+prefix)
			r.equal(c.reason, r.keyOf(targetRegion, prefix+"db"), pair)
		}
	})
}

func TestKeyThatTheSourceDoesNotList(t *testing.T) {
	withAWS(t, func(r *rig) {
		key := r.newKey(atAWS, obj{})
		r.putUnder(atAWS, "pay/db", key, 1)
		r.replaceInResponses("ListSecrets", path.Base(key), kmsclient.NewToken())
		r.migrate(0, forth+"--only keys pay/", "skipped .*it is deleted")
		r.replaceInResponses("ListSecrets", testkit.Account+":key/", "999999999999:key/")
		r.migrate(1, forth+"--only keys pay/", "refused .*it belongs to another account", "by hand")
	})
}

func TestPolicyOfAnotherPartitionIsRefused(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.newKey(atAWS, obj{"Policy": denyGuests}, "strict")
		r.newKey(atAWS, obj{}, "plain")
		r.pretendPartition("aws-us-gov")
		r.migrate(1, forth, "alias/strict .*partition aws-us-gov, and the target has only aws", "1 refused, 1 copied")
		r.wantNoAdvice(forth, "PutKeyPolicy")
	})
}

func TestOnlyADefaultPolicyChangesAccountOrRegion(t *testing.T) {
	withAWS(t, func(r *rig) {
		plain := r.newKey(source, obj{"Policy": keyPolicy()})
		r.newKey(source, obj{"Policy": denyGuests})
		r.newKey(source, obj{"Policy": strings.Replace(keyPolicy(), `"Resource"`, `"Condition": {"StringNotLike": {"aws:username": "guest*"}}, "Resource"`, 1)})
		r.migrate(1, "aws --yes --from-profile kmsd --from-region "+source, "another account or Region", "2 refused, 1 copied")
		if policy := r.call(targetRegion, "kms:GetKeyPolicy", obj{"KeyId": r.pairOf(plain)})["Policy"]; strings.Contains(policy.(string), "Mine") {
			r.Errorf("the source's default policy was sent: %s", policy)
		}

		r.call(targetRegion, "kms:CreateAlias", obj{"AliasName": "alias/plain", "TargetKeyId": r.pairOf(plain)})
		ids := strings.Join(column(r.call(targetRegion, "kms:ListKeys", obj{})["Keys"], "KeyId"), "|")
		r.replaceInResponses("ListKeys", testkit.Account+"(:key/("+ids+"))", "999999999999$1")
		r.newKey(atAWS, obj{"Policy": denyGuests})
		r.newKey(atAWS, obj{})
		r.migrate(1, forth, "another account or Region", "1 refused, 1 copied")
	})
}

func TestPrefixCannotEscapeAPolicyThatNamesParameters(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.newKey(atAWS, obj{"Policy": keyPolicy(denyIf("kms:EncryptionContext:PARAMETER_ARN", "*:parameter/prod/*"))})
		r.migrateWithoutWrites(1, forth+"--prefix imported/", "names .*PARAMETER_ARN")
		r.migrate(0, forth, "1 copied")
	})
}

func TestLockoutCheckIsNotBypassed(t *testing.T) {
	withAWS(t, func(r *rig) {
		policy := keyPolicy(`{"Effect": "Deny", "Principal": "*", "Action": "kms:PutKeyPolicy", "Resource": "*"}`)
		key := r.newKey(atAWS, obj{"Policy": policy, "BypassPolicyLockoutSafetyCheck": true})
		r.putUnder(atAWS, "db", key, 1)
		writes := r.writesOf(func() { r.migrate(1, forth, "Result: 2 failed", "let you call kms:PutKeyPolicy") })
		r.equal("writes", writes, []string{"CreateKey"})
		r.equal("pairs", len(r.pairsOf(key)), 0)
	})
}

func TestOnlyAnEqualKeyIsAdopted(t *testing.T) {
	withAWS(t, func(r *rig) {
		for reason, change := range map[string]obj{
			"other aliases":  {"action": "CreateAlias", "AliasName": "alias/second"},
			"other tags":     {"action": "TagResource", "Tags": keyTags("kmsd:prefix", "pay/")},
			"another policy": {"action": "PutKeyPolicy", "Policy": keyPolicy(denyIf("aws:username", "guest"))},
			"has grants":     {"action": "CreateGrant", "GranteePrincipal": iamPrefix + "root", "Operations": []string{"Decrypt"}},
			"Disabled":       {"action": "DisableKey"},
		} {
			name := change["action"].(string)
			r.newKey(atAWS, obj{"Policy": denyGuests}, name)
			taken := r.newKey(targetRegion, obj{"Policy": denyGuests}, name)
			change["KeyId"], change["TargetKeyId"] = taken, taken
			r.call(targetRegion, "kms:"+name, change)
			r.migrateWithoutWrites(1, forth+name, "is taken by "+taken+".*"+reason, "by hand")
		}
		key := r.newKey(atAWS, obj{"Policy": denyGuests, "Tags": keyTags("a", "1")}, "pay")
		relaid := strings.NewReplacer(`["kms:*"]`, `"kms:*"`, "Mine", "Theirs").Replace(denyGuests)
		equal := r.newKey(targetRegion, obj{"Policy": relaid, "Tags": keyTags("a", "1")}, "pay")
		r.putUnder(atAWS, "pay/db", key, 1)
		r.migrateWithoutWrites(0, forth+"--dry-run pay/", "1 to adopt")
		r.stop(1, lost, forth+"pay/")
		r.migrate(0, forth+"pay/")
		r.equal("the pair", r.pairOf(key), equal)
		r.equal("the secret's key", r.keyOf(targetRegion, "pay/db"), equal)
	})
}

func TestPairsAreOneToOne(t *testing.T) {
	withAWS(t, func(r *rig) {
		twice := r.newKey(atAWS, obj{}, "twice")
		r.newKey(targetRegion, pairedWith(twice))
		r.newKey(targetRegion, pairedWith(twice))
		r.putUnder(atAWS, "twice/db", twice, 1)
		r.migrateWithoutWrites(1, forth+"twice/", "several pairs", "2 refused")

		shared := r.newKey(targetRegion, pairedWith(r.newKey(atAWS, obj{}, "merged/a")))
		r.newKey(atAWS, pairedWith(shared), "merged/b")
		r.migrateWithoutWrites(1, forth+"merged/", "also paired with", "2 refused")

		mutual := r.newKey(atAWS, obj{"Policy": denyGuests, "Tags": keyTags("level", "1")}, "mutual")
		pair := r.newKey(targetRegion, pairedWith(mutual), "mutual")
		r.call(atAWS, "kms:TagResource", obj{"KeyId": mutual, "Tags": pairedWith(pair)["Tags"]})
		var stderr bytes.Buffer
		r.stderr = &stderr
		r.migrateWithoutWrites(0, forth+"mutual", "unchanged .*the policies differ; its pair lacks some of its tags")
		r.equal("a warning", strings.Contains(stderr.String(), "may read the copies: alias/mutual"), true)
		r.call(targetRegion, "kms:ScheduleKeyDeletion", obj{"KeyId": pair})
		r.migrateWithoutWrites(1, forth+"mutual", "its pair is in the state PendingDeletion")
	})
}

func TestOneServiceAtTwoAddressesIsRefused(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.node = r.proxyTo(r.cluster)
		r.migrateWithoutWrites(1, forth, "the same service")
	})
}

func TestMovedAliasStays(t *testing.T) {
	withAWS(t, func(r *rig) {
		old := r.newKey(atAWS, obj{}, "pay")
		r.migrate(0, forth)
		r.putUnder(atAWS, "db", old, 1)
		successor := r.newKey(atAWS, obj{})
		r.moveAlias(atAWS, "pay", successor)
		r.migrate(1, forth, "alias/pay names another key in the source", "the alias has moved")
		r.newKey(targetRegion, pairedWith(successor))
		r.migrateWithoutWrites(0, forth, "alias/pay names another key in the target")
		r.equal("aliases", r.aliasesOf(targetRegion, r.pairOf(old)), "alias/pay")
		r.equal("the secret's key", r.keyOf(targetRegion, "db"), r.pairOf(old))
	})
}

func TestStopAtEveryWriteLeavesOneKey(t *testing.T) {
	withAWS(t, func(r *rig) {
		for n, stopped := 1, true; stopped; n++ {
			name := fmt.Sprint("run", n)
			key := r.newKey(atAWS, obj{}, name, name+"/b")
			r.call(atAWS, "kms:EnableKeyRotation", obj{"KeyId": key})
			token := "/" + name + "/token"
			r.putUnder(atAWS, token, "alias/aws/ssm", 1)
			r.putUnder(atAWS, token, key, 2)
			_, stopped = r.stop(n, lost, forth+name+"/")
			r.migrate(0, forth+name+"/")
			pair := r.pairOf(key)
			r.equal("aliases", r.aliasesOf(targetRegion, pair), r.aliasesOf(atAWS, key))
			r.equal("rotation", r.call(targetRegion, "kms:GetKeyRotationStatus", obj{"KeyId": pair})["KeyRotationEnabled"], true)
			r.equal("the parameter's key", r.keyOf(targetRegion, token), pair)
			r.want(token, 2, 2)
		}
	})
}

func TestNewKeyThatIsNotFoundAtFirst(t *testing.T) {
	withAWS(t, func(r *rig) {
		key := r.newKey(atAWS, obj{}, "pay")
		visible := time.Now().Add(20 * time.Second)
		r.intercept(func(w http.ResponseWriter, request *http.Request) {
			if operation(request) == "CreateAlias" && time.Now().Before(visible) {
				refuse(w, http.StatusBadRequest, "NotFoundException")
				return
			}
			r.node.ServeHTTP(w, request)
		})
		r.migrate(1, forth+"--wait 1s", "wait five minutes")
		r.migrate(0, forth)
		r.equal("aliases", r.aliasesOf(targetRegion, r.pairOf(key)), "alias/pay")
	})
}

func TestUnreadableTagsCauseNoSecondKey(t *testing.T) {
	withAWS(t, func(r *rig) {
		key := r.newKey(atAWS, obj{})
		r.deny("ListResourceTags", r.newKey(targetRegion, obj{}, "locked"))
		r.migrate(0, forth, "1 copied")
		r.deny("ListResourceTags", r.pairOf(key))
		r.migrate(1, forth, "may already be its pair")
		r.pairOf(key)
	})
}

// An IAM policy may deny a key by its alias.
func TestNoValueGoesUnderAKeyThatLacksAnAlias(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.putUnder(atAWS, "db", r.newKey(atAWS, obj{}, "pay"), 1)
		r.deny("CreateAlias", "")
		r.migrate(1, forth, "2 failed")
		r.equal("the secret", r.current("db"), nil)
	})
}

func TestChangeSinceThePlanStopsThatKey(t *testing.T) {
	withAWS(t, func(r *rig) {
		changed := r.newKey(atAWS, obj{"Policy": keyPolicy(denyIf("aws:username", "a"))})
		pairedMeanwhile := r.newKey(atAWS, obj{})
		other := r.newKey(atAWS, obj{})
		r.putUnder(atAWS, "db", changed, 1)
		r.putUnder(atAWS, "/token", other, 1)
		r.afterThePlan(func() {
			r.call(atAWS, "kms:PutKeyPolicy", obj{"KeyId": changed, "Policy": denyGuests})
			r.newKey(targetRegion, pairedWith(pairedMeanwhile))
			r.putUnder(atAWS, "/token", r.newKey(atAWS, obj{}), 1)
		})
		r.migrate(1, forth+"--current-only", changed+" +it has changed since the plan", "4 failed, 1 copied")
		r.equal("pairs of the changed key", len(r.pairsOf(changed)), 0)
		r.pairOf(pairedMeanwhile)
		for _, name := range names {
			r.equal(name, r.current(name), nil)
		}
	})
}
