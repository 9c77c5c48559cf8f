package trailapi_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestLookupEventsOfSecretsAndParameters(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	for _, call := range [][3]string{
		{"secretsmanager", "CreateSecret", `{"Name":"shop/db","SecretString":"v"}`},
		{"secretsmanager", "GetSecretValue", `{"SecretId":"shop/db"}`},
		{"secretsmanager", "CreateSecret", `{"Name":"shop/db-backup"}`},
		{"ssm", "PutParameter", `{"Name":"/shop/url","Value":"v","Type":"String"}`},
		{"ssm", "GetParametersByPath", `{"Path":"/shop"}`},
		{"ssm", "PutParameter", `{"Name":"bare","Value":"v","Type":"String"}`},
	} {
		if a := s.Raw(t, testkit.Root, call[0], call[1], call[2]); a.Err != nil || a.Refusal != nil {
			t.Fatal(call[1], a.Err, a.Refusal)
		}
	}
	for _, tt := range []struct{ key, value, want string }{
		{"ResourceName", "shop/db", "GetSecretValue CreateSecret"},
		{"ResourceName", "shop/db-backup", "CreateSecret"},
		{"ResourceName", "/shop/url", "GetParametersByPath PutParameter"},
		{"ResourceName", "bare", "PutParameter"},
		{"ResourceType", "AWS::SecretsManager::Secret", "CreateSecret GetSecretValue CreateSecret"},
		{"ResourceType", "AWS::SSM::Parameter", "PutParameter GetParametersByPath PutParameter"},
	} {
		if got, code := lookup(t, s, testkit.Root, by(tt.key, tt.value)); got.names() != tt.want {
			t.Errorf("%s: got %q %s, want %q", tt.value, got.names(), code, tt.want)
		}
		if got, _ := lookup(t, s, testkit.Other, by(tt.key, tt.value)); got.names() != "" {
			t.Errorf("%s: another account finds %q", tt.value, got.names())
		}
	}
}

func TestSearchFindsASecretByTheEndOfItsARN(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	s.do(testkit.Root, "CreateSecret", `"Name":"shop/db"`)
	s.do(testkit.Root, "CreateSecret", `"Name":"shop/db-backup"`)
	s.do(testkit.Root, "DescribeSecret", `"SecretId":"shop/db"`)
	secret, _ := s.Machine.View().Secret(testkit.Account, testkit.Region, "shop/db")
	_, suffixed, _ := strings.Cut(secret.ARN(), ":secret:")
	wantFound(t, s.Solo, testkit.Root, `"secret":"`+suffixed+`"`, "DescribeSecret CreateSecret")
	wantFound(t, s.Solo, testkit.Root, `"secret":"shop/db-backup"`, "CreateSecret")
	wantFound(t, s.Solo, testkit.Root, `"secret":"shop/db-AAAAAA"`, "")
}
