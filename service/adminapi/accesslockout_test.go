package adminapi_test

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestCheckOfAResourcePolicyFindsALockout(t *testing.T) {
	t.Parallel()
	s := start(t)
	var secret struct{ ARN string }
	if err := json.Unmarshal(s.Raw(t, testkit.Other, "secretsmanager", "CreateSecret", `{"Name":"db"}`).Raw, &secret); err != nil {
		t.Fatal(err)
	}
	s.Raw(t, testkit.Other, "ssm", "PutParameter", `{"Name":"db","Value":"v","Type":"String","Tier":"Advanced"}`)
	parameter := "arn:aws:ssm:us-east-1:" + tenant + ":parameter/db"
	author, _ := s.NewUser(t, tenant, "/author", allow("*", "*", ""))
	s.NewUser(t, tenant, "/colleague", allow("*", "*", ""))
	const users = "arn:aws:iam::" + tenant + ":user/"
	for _, c := range []struct {
		name                   string
		who                    testkit.Caller
		arn, principal, action string
		condition              obj
		locks                  bool
	}{
		{"everybody", author, secret.ARN, "*", "secretsmanager:*", nil, true},
		{"the author by name", author, secret.ARN, users + "author", "secretsmanager:PutResourcePolicy", nil, true},
		{"reading the policy", author, secret.ARN, "*", "secretsmanager:Get*", nil, true},
		{"a parameter", author, parameter, "*", "ssm:*", nil, true},
		{"a colleague", author, secret.ARN, users + "colleague", "secretsmanager:*", nil, false},
		{"only the value", author, secret.ARN, "*", "secretsmanager:GetSecretValue", nil, false},
		{"only a parameter's value", author, parameter, "*", "ssm:GetParameter*", nil, false},
		{"the root user", testkit.Other, secret.ARN, "*", "secretsmanager:*", nil, false},
		{"all but the author", author, secret.ARN, "*", "secretsmanager:*", obj{"ArnNotEquals": obj{"aws:PrincipalArn": users + "author"}}, false},
		{"some calls", author, secret.ARN, "*", "secretsmanager:PutResourcePolicy", obj{"BoolIfExists": obj{"secretsmanager:BlockPublicPolicy": "false"}}, false},
	} {
		statement := obj{"Effect": "Deny", "Principal": obj{"AWS": c.principal}, "Action": c.action, "Resource": "*"}
		if c.condition != nil {
			statement["Condition"] = c.condition
		}
		text, _ := json.Marshal(statement)
		in := obj{"resourceArn": c.arn, "policy": policyOf(string(text))}
		codes := problemCodes(mustAccess[admin.CheckKeyPolicyResponse](t, s, c.who, "CheckKeyPolicy", in))
		if slices.Contains(codes, admin.ProblemLockout) != c.locks {
			t.Errorf("%s: the problems are %v, want a lockout: %t", c.name, codes, c.locks)
		}
	}
}
