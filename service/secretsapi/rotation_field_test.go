package secretsapi_test

import (
	"regexp"
	"testing"
	"time"
)

func TestBuiltInRotatesTheChosenField(t *testing.T) {
	withLeader(t, func(t *testing.T, k *kit) {
		last := `{"password":"kept", "a b:c":"old","n":1.0}`
		k.create("db", obj{"SecretString": last})
		k.must("RotateSecret", rotation("db", builtIn+":a%20b:c", 2, monthly))
		for _, wait := range []time.Duration{0, 30 * 24 * time.Hour} {
			k.pass(wait)
			got := k.currentValue("db")
			if got == last || !regexp.MustCompile(`^{"password":"kept", "a b:c":"\w{32}","n":1.0}$`).MatchString(got) {
				t.Errorf("after %v: %s", wait, got)
			}
			last = got
		}
		for i, text := range []string{"plain", `{"password":"kept"}`, `{"token":`} {
			k.create(v(i), obj{"SecretString": text})
			k.must("RotateSecret", rotation(v(i), builtIn+":token", 2))
			k.pass(0)
			k.lastReason("RotationFailed", i+1, "not an object with the member")
			k.same(k.currentValue(v(i)), text)
		}
	})
}

func TestPoliciesOnTheBuiltInCoverItsFields(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("db")
	request := rotation("db", builtIn+":token", 2)
	function := obj{"Resource": builtIn}
	k.want(success, k.user("allowed", allow("secretsmanager:*"), allow("lambda:InvokeFunction", function)), "RotateSecret", request)
	for i, limit := range []obj{
		function, when("StringEquals", "secretsmanager:RotationLambdaARN", builtIn),
		when("StringEquals", "secretsmanager:resource/AllowRotationLambdaArn", builtIn),
	} {
		k.want(denied, k.user(v(i), allow("*"), deny("*", limit)), "RotateSecret", request)
	}
	for _, malformed := range []string{":", ":%zz", "-2:token"} {
		k.want(cannotInvoke, root, "RotateSecret", rotation("db", builtIn+malformed, 2))
	}
}

func TestAbandonedRotationCannotStoreItsValue(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("db")
	k.must("RotateSecret", rotation("db", builtIn, 2, monthly))
	k.put("db", 3)
	late := obj{"ClientRequestToken": v(2), "SecretString": "derived from 1", "VersionStages": []string{"AWSPENDING"}}
	k.want(badRequest, root, "PutSecretValue", id("db", late))
	k.hasStages("db", map[int]string{1: "AWSPREVIOUS", 3: "AWSCURRENT"})
}
