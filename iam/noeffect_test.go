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
