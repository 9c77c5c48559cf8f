package secretsapi_test

import "testing"

// Overwriting destroys a secret, so whatever forbids its forced deletion also forbids that.
func TestOverwritingNeedsTheRightToDelete(t *testing.T) {
	t.Parallel()
	k := start(t)
	force := obj{"ForceOverwriteReplicaSecret": true}
	for i, tt := range []struct {
		name                 string
		ofCaller, ofResource obj
	}{
		{name: "action", ofCaller: deny("secretsmanager:DeleteSecret")},
		{name: "force", ofCaller: deny("*", when("Bool", "secretsmanager:ForceDeleteWithoutRecovery", "true"))},
		{name: "tag", ofCaller: deny("*", when("StringEquals", "aws:ResourceTag/keep", "yes"))},
		{name: "region", ofCaller: deny("secretsmanager:*", when("StringEquals", "aws:RequestedRegion", west))},
		{name: "policy", ofResource: deny("secretsmanager:DeleteSecret", to("*"))},
	} {
		local := obj{"Name": tt.name, "SecretString": "local"}
		k.want(success, inWest, "CreateSecret", merged(local, []obj{tags("keep", "yes")}))
		statements := []obj{allow("*"), tt.ofCaller}
		if tt.ofResource != nil {
			statements = statements[:1]
			k.want(success, inWest, "PutResourcePolicy", id(tt.name, obj{"ResourcePolicy": policy(tt.ofResource)}))
		}
		who := k.user(v(i), statements...)
		for _, op := range []string{"CreateSecret", "ReplicateSecretToRegions"} {
			k.want(success, who, op, id(tt.name, obj{"Name": tt.name, "SecretString": "new"}, replicas(west), force))
			k.replicaIs(tt.name, "Failed")
			k.reads(inWest, id(tt.name), "local")
		}
	}
	k.same(len(k.Events(t, "EndSecretVersionDelete")), 0)
	k.must("ReplicateSecretToRegions", id("tag", replicas(west), force))
	k.reads(inWest, id("tag"), "new")
	k.same(column(toAny(k.Events(t, "EndSecretVersionDelete")), "awsRegion"), []string{west})
}

func TestCreateSecretConfirmsNoValueAgainstThePolicy(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("s")
	creator := k.user("creator", allow("secretsmanager:CreateSecret"))
	guess := obj{"Name": "s", "SecretString": "value 1", "ClientRequestToken": v(1)}
	k.want(success, creator, "CreateSecret", guess)
	k.setPolicy("s", deny("secretsmanager:*", to("arn:aws:iam::111122223333:user/creator")))
	taken := outcome{"ResourceExistsException", "The operation failed because the secret s already exists."}
	k.want(taken, creator, "CreateSecret", guess)
	k.want(taken, creator, "CreateSecret", merged(guess, []obj{{"SecretString": "wrong"}}))
}
