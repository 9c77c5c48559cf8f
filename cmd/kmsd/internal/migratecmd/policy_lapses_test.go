package migratecmd_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// allowing returns a statement that allows a principal to use the key.
func allowing(principal string) string {
	return strings.Replace(naming("Allow", "Principal", principal), "kms:Decrypt", "kms:*", 1)
}

// readerWithoutKeyRights creates an application that only a key's policy can allow to decrypt.
func (r *rig) readerWithoutKeyRights(name string) (accessKey string) {
	accessKey = r.manage("app create " + name + " --no-rights")
	const policy = `{"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Resource": "*", "Action": "secretsmanager:GetSecretValue"}}`
	r.callIAM("kmsd", "PutUserPolicy", obj{"UserName": name, "PolicyName": "read", "PolicyDocument": policy})
	return accessKey
}

func TestReplacementEscapesNoRestriction(t *testing.T) {
	sweep.Long(t)
	const refused, isDenied, decrypts = "refused", "is denied", "decrypts"
	denyBy := func(operator, key, value string) string {
		return strings.Replace(denyIf(key, value), "StringLike", operator, 1)
	}
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", "role/shop-api", "user/shop-job", "role/other")
		r.addIdentities("kmsd", "role/other")
		accessKeys := map[string]string{"role/shop-api": r.readerWithoutKeyRights("shop-api"), "user/shop-job": r.readerWithoutKeyRights("shop-job")}
		denyShop := naming("Deny", "ArnLike", "role/shop-*")
		denyByTag := denyIf("aws:PrincipalTag/team", "shop")
		for i, c := range []struct{ allowed, statement, want string }{
			{"role/shop-api", denyShop, refused},
			{"role/shop-api", naming("Deny", "ArnEquals", "role/shop-ap?"), refused},
			{"role/shop-api", naming("Deny", "StringEquals", "arn:aws:iam::${aws:PrincipalAccount}:role/shop-api"), refused},
			{"role/shop-api", naming("Deny", "ArnLike", "role/shop-*", "user/kmsd-app/ci-*"), refused},
			{"role/shop-api", naming("Deny", "ArnNotLike", "root", "user/*"), refused},
			{"role/shop-api", naming("Allow", "ArnNotLike", "role/shop-*"), refused},
			{"role/shop-api", denyByTag, refused},
			{"role/shop-api", denyBy("ForAnyValue:StringNotEquals", "aws:PrincipalTag/team", "pay"), refused},
			{"role/shop-api", denyIf("aws:PrincipalType", "AssumedRole"), refused},
			{"role/shop-api", denyBy("Null", "aws:username", "true"), refused},
			{"role/shop-api", denyBy("Bool", "aws:MultiFactorAuthPresent", "false"), refused},
			{"user/shop-job", naming("Deny", "ArnLike", "user/shop-*"), refused},
			{"user/shop-job", denyByTag, refused},

			// These still work.
			{"role/shop-api", naming("Deny", "ArnLike", "role/shop-*", "user/kmsd-app/shop-*"), isDenied},
			{"role/shop-api", naming("Deny", "ArnLike", "*/shop-*"), isDenied},
			{"role/shop-api", naming("Deny", "ArnLike", "role/shop-*", "role/shop-api"), isDenied},
			{"user/shop-job", denyIf("aws:username", "shop-*"), isDenied},

			// These have never denied the program.
			{"role/shop-api", strings.Replace(denyShop, "kms:Decrypt", "kms:Decrpt", 1), decrypts},
			{"role/shop-api", naming("Deny", "StringEquals", "role/shop-*"), decrypts},
			{"role/shop-api", naming("Deny", "ArnLike", "role/ci-*"), decrypts},
			{"role/shop-api", denyIf("aws:username", "guest*"), decrypts},
			{"role/shop-api", strings.Replace(denyByTag, `"Principal": "*"`, `"Principal": {"AWS": "`+iamPrefix+`role/other"}`, 1), decrypts},
			{"user/shop-job", denyIf("aws:PrincipalType", "AssumedRole"), decrypts},
		} {
			name := fmt.Sprint("case", i)
			key := r.guardedKey(name) // some of the statements would deny storing its secret
			r.call(atAWS, "kms:PutKeyPolicy", obj{"KeyId": key, "Policy": keyPolicy(allowing(c.allowed), c.statement)})
			if c.want == refused {
				r.migrateWithoutWrites(1, forth+"--only keys "+name+"/", "its policy restricts "+c.allowed+" by .* may not restrict user/kmsd-app/", "by hand")
				r.equal(c.statement+" has pairs", len(r.pairsOf(key)), 0)
				continue
			}
			r.migrate(0, forth+name+"/")
			r.equal(c.statement+" decrypts", r.canRead(accessKeys[c.allowed], name+"/db"), c.want == decrypts)
		}
	})
}

func TestKeyWhoseDenyWouldLapseIsPairedByHand(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", "role/shop-api")
		accessKey := r.readerWithoutKeyRights("shop-api")
		key := r.guardedKey("shop", allowing("role/shop-api"), naming("Deny", "ArnLike", "role/shop-*"))
		r.migrateWithoutWrites(1, forth, "To pair alias/shop by hand")

		in := pairedWith(key)
		in["Policy"] = keyPolicy(allowing("user/kmsd-app/shop-api"), naming("Deny", "ArnLike", "role/shop-*", "user/kmsd-app/shop-*"))
		r.newKey(targetRegion, in)
		r.migrate(0, forth+"--update")
		r.want("shop/db", 1, 1)
		r.equal("the denied secret", r.canRead(accessKey, "shop/db"), false)
	})
}
