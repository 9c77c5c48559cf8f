package iam_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/iam"
)

func TestIneffectiveDenies(t *testing.T) {
	t.Parallel()
	const (
		key       = "arn:aws:kms:us-east-1:111122223333:key/a"
		secret    = "arn:aws:secretsmanager:us-east-1:111122223333:secret:db-AbCdEf"
		parameter = "arn:aws:ssm:us-east-1:111122223333:parameter/db"
		typos     = `"Action":["kms:Decrpt","kms:Encrpt"],"Resource":"*"`
	)
	deny := func(elements string) string {
		return `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Principal":"*",` + elements + `}}`
	}
	on := func(action, resource string) string {
		return deny(`"Action":"` + action + `","Resource":"` + resource + `"`)
	}
	when := func(operator, name, value string) string {
		return deny(`"Action":"kms:Decrypt","Resource":"*","Condition":{"` + operator + `":{"` + name + `":"` + value + `"}}`)
	}
	besideSign := func(action string) string { return deny(`"Action":["kms:Sign","` + action + `"],"Resource":"*"`) }
	const mistyped = "kms:EncryptionContxt:a"
	inEurope := strings.NewReplacer("us-east-1", "eu-west-1").Replace
	for _, c := range []struct{ arn, stored, text, want string }{
		{key, "", on("kms:Decrypt", "*"), ""},
		{key, "", on("kms:Decrypt", key), ""},
		{key, "", on("kms:Decrpt", "*"), "no action of KMS"},
		{key, "", on("kms:Decrypt", "arn:aws:kms:us-east-1:111122223333:alias/a"), "does not cover the key"},
		{key, "", on("kms:Decrypt", inEurope(key)), "does not cover the key"},
		{key, "", deny(`"Action":"kms:Decrypt"`), "no Resource"},
		{key, "", strings.Replace(deny(typos), "Deny", "Allow", 1), ""},
		{key, deny(typos), deny(`"Sid":"Renamed",` + typos), ""},
		{key, deny(typos), on("kms:Decrpt", "*"), ""},
		{key, deny(typos), on("kms:Sing", "*"), "no action of KMS"},
		{key, strings.Replace(deny(typos), "Deny", "Allow", 1), deny(typos), "no action of KMS"},
		{key, "", besideSign("kms:Decrpt"), `Deny of "kms:Decrpt"`},
		{key, "", besideSign("kms:Decrpt*"), "no such action"},
		{key, "", besideSign("ksm:Decrypt"), "no such action"},
		{key, "", besideSign("kms:decry*"), ""},
		{key, "", besideSign("s3:GetObject"), ""},
		{key, "", besideSign("kmsd:ExplainAccess"), ""},
		{key, "", deny(`"NotAction":"kms:Decrpt","Resource":"*"`), ""},
		{key, deny(typos), besideSign("kms:Decrpt"), ""},
		{key, "", when("StringEquals", mistyped, "b"), "no call has the condition key"},
		{key, "", when("ForAnyValue:StringNotEquals", mistyped, "b"), "no call has"},
		{key, "", when("Bool", "aws:SecureTransprt", "false"), "no call has"},
		{key, "", when("StringEquals", "aws:SourceVpc", "b"), "no call has"},
		{key, "", deny(`"Sid":"Stop",` + typos), `It is statement 1, "Stop".`},
		{key, "", when("Bool", "aws:SecureTransport", "false"), ""},
		{key, "", when("Null", mistyped, "false"), "no call has"},
		{key, "", when("StringEquals", "aws:SourceVpce", "b"), "no call has"},
		{key, when("StringEquals", mistyped, "b"), when("StringEquals", mistyped, "b"), ""},
		{key, "", when("StringEquals", "kms:EncryptionContext:a", "b"), ""},
		{key, "", when("StringEquals", "aws:PrincipalTag/team", "b"), ""},
		{key, "", when("StringEquals", "login.example.com:sub", "b"), ""},
		{key, "", when("StringNotEquals", mistyped, "b"), ""},
		{key, "", when("StringEqualsIfExists", mistyped, "b"), ""},
		{key, "", when("ForAllValues:StringEquals", mistyped, "b"), ""},
		{key, "", when("Null", mistyped, "true"), ""},
		{secret, "", on("secretsmanager:GetSecretValue", secret), ""},
		{secret, "", on("secretsmanager:GetSecretValue", inEurope(secret)), ""},
		{secret, "", on("secretsmanager:GetSecretValue", strings.TrimSuffix(secret, "-AbCdEf")), "does not cover the secret"},
		{secret, "", on("kms:Decrypt", "*"), "no action of Secrets Manager"},
		{secret, "", deny(`"Action":"*","NotResource":"*"`), "does not cover the secret"},
		{parameter, "", on("ssm:GetParameter*", parameter), ""},
		{parameter, "", on("ssm:GetParameter*", inEurope(parameter)), "does not cover the parameter"},
	} {
		got := ""
		for _, f := range iam.IneffectiveDenies(c.text, c.stored, c.arn) {
			got += f.Detail
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s after %q: got %q, want %q", c.text, c.stored, got, c.want)
		}
	}
}
