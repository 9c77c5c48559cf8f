package secretsapi_test

import "testing"

func TestOnlyTheRootUserUndoesALockout(t *testing.T) {
	t.Parallel()
	k := start(t)
	admin, locking := k.user("admin", allow("*")), policy(deny("*", to("*")))
	arn := k.create("s")
	k.setPolicy("s", deny("*", to("*")))
	k.want(denied, root, "GetSecretValue", id(arn))
	for _, op := range []string{"GetResourcePolicy", "PutResourcePolicy", "DeleteResourcePolicy"} {
		body := id(arn, obj{"ResourcePolicy": locking})
		k.want(denied, admin, op, body)
		k.want(denied, other, op, body)
		k.want(success, root, op, body)
	}
	k.reads(admin, id(arn), "value 1")
}

func TestTheRootUserUndoesTheLockoutOfAParameter(t *testing.T) {
	t.Parallel()
	k := start(t)
	const arn = "arn:aws:ssm:us-east-1:111122223333:parameter/p"
	k.ssm(success, root, "PutParameter", obj{"Name": "p", "Value": "v", "Type": "String", "Tier": "Advanced"})
	put := k.ssm(success, root, "PutResourcePolicy", obj{"ResourceArn": arn, "Policy": policy(deny("*", to("*")))})
	k.ssm(denied, root, "GetParameter", obj{"Name": "p"})
	k.ssm(denied, k.user("admin", allow("*")), "DeleteResourcePolicy", merged(put, []obj{{"ResourceArn": arn}}))
	k.ssm(success, root, "DeleteResourcePolicy", merged(put, []obj{{"ResourceArn": arn}}))
	k.ssm(success, root, "GetParameter", obj{"Name": "p"})
}
