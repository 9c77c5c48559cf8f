package commandtest

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestAPISendsOneCall(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		var key struct{ Plaintext, CiphertextBlob string }
		generated := s.line(0, "", `api GenerateDataKey {"KeyId":"alias/shop","KeySpec":"AES_256"}`)
		mustWork(t, json.Unmarshal([]byte(generated.out), &key))
		for _, line := range []string{"api Decrypt", "api kms:decrypt -"} {
			if got := s.line(0, "\ufeff{\r\n\"CiphertextBlob\":\""+key.CiphertextBlob+"\"}\r\n", line); !strings.Contains(got.out, key.Plaintext) {
				t.Errorf("%s: got %+v", line, got)
			}
		}
		s.line(0, "", `api generate-random {"NumberOfBytes":3}`, `"Plaintext": "\S{4}"`)
		s.line(0, "", "api ListKeys", s.key)
		s.line(0, "", `api kms:TagResource {"KeyId":"`+s.key+`","Tags":[{"TagKey":"a","TagValue":"b"}]}`, `^\{\}\n$`)
		s.line(0, "", "key show shop", "a=b")
		s.line(0, `{"Name":"db","SecretString":"first"}`, "api CreateSecret")
		s.line(0, `{"SecretId":"db","SecretString":"second"}`, "api PutSecretValue")
		s.line(0, "", "secret get db", "^second$")
		s.line(0, "", `api PutParameter {"Name":"/a","Value":"v","Type":"String"}`, `"Version": 1`)

		s.line(2, "", "api TagResource", "kms:TagResource or secretsmanager:TagResource")
		s.line(2, "", "api iam:ListUsers", "is no operation")
		s.wantAbsent(s.line(3, "", `api DescribeKey {"KeyId":"alias/none"}`, "does not exist"), "by its ARN")
		s.line(3, "", `api ListGrants {"KeyId":"shop"}`, "by its ARN")
		s.line(3, "", `api CreateAlias {"AliasName":"alias/a","TargetKeyId":"shop"}`, "by its ARN")
		for _, request := range []string{`{SecretString:hunter2}`, `"hunter2"`, `{"a":"hunter2"} {}`, "null", "{\"a\":\"hunter2\xff\"}"} {
			s.wantAbsent(s.line(2, request, "api CreateSecret", "the request"), "hunter2")
		}
		s.wantAbsent(s.line(2, "", `api {"SecretString":"hunter2"}`, "is no operation"), "hunter2")
		s.wantAbsent(s.line(2, "", `api CreateSecret {"Name":"a", "SecretString":"hunter2"}`, "single quotes"), "hunter2")
		s.as(s.app(0, "create job --no-rights"), func() { s.line(3, "", "api ListKeys", "no permission") })
		delete(s.env, "AWS_ENDPOINT_URL")
		s.line(2, "", "api ListKeys", "endpoint")
	})
}

func TestAPIRefusesWhatTheServerWouldIgnore(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", s.key)
		s.putParameter("/p", s.key)
		key := `"KeyId":"` + s.key + `",`
		grant := key + `"Operations":["Decrypt"],"GranteePrincipal":"arn:aws:iam::` + s.account + `:root",`
		const secret = `"Name":"new","SecretString":"hunter2",`
		for _, c := range []struct{ operation, members, want string }{
			{"DeleteSecret", `"SecretId":"db","ForceDeleteWithoutRecovery":true,"DryRun":true`, `"DryRun"\s+Valid members: SecretId, Rec`},
			{"DeleteParameter", `"Name":"/p","DryRun":true`, `"DryRun"\s+Valid members: Name\n`},
			{"ScheduleKeyDeletion", key + `"DryRun":true`, `no member "DryRun"`},
			{"CreateGrant", grant + `"Constraint":{}`, `no member "Constraint"`},
			{"CreateGrant", grant + `"Constraints":{"EncryptionContext":{"a":"b"}}`, `Grant.Constraints has no .*\n.*EncryptionContextSubset`},
			{"CreateGrant", grant + `"EncryptionContextSubset":{"a":"b"}`, "no member"},
			{"CreateGrant", grant + `"Constraints":{"KeyId":"a"}`, "no member"},
			{"CreateGrant", grant + `"dryRun":true`, "write it as DryRun"},
			{"CreateGrant", grant + `"DryRun":true,"Dry\u0052un":null`, `"DryRun" twice`},
			{"CreateGrant", grant + `"Constraints":{"EncryptionContextSubset":{"a":"b","a":"c"}}`, `"a" twice`},
			{"GetParameter", `"Name":"/p","Version":1`, `no member "Version"`},
			{"PutSecretValue", `"SecretId":"db","SecretString":"hunter2","KmsKeyId":"alias/shop"`, `no member "KmsKeyId"`},
			{"Decrypt", `"CiphertextBlob":"eA==","Plaintext":"hunter2"`, `no member "Plaintext"`},
			{"CreateKey", `"Spec":"RSA_2048"`, `no member "Spec"`},
			{"CreateKey", `"Enabled":false`, `no member "Enabled"`},
			{"CreateKey", `"\u001b[2J":null`, `no member "\\x1b\[2J"`},
			{"CreateSecret", secret + `"KeyId":"alias/shop"`, `no member "KeyId"`},
			{"CreateSecret", secret + `"Tags":[{"Key":"a"}, {"Key":"b","TagValue":"c"}]`, `Tags\[1\] has no member "TagValue"`},
			{"PutSecretValue", `"SecretId":"db","SecretString":"hunter2","VersionStage":"AWSPENDING"`, `no member "VersionStage"`},
			{"PutParameter", `"Name":"/p","Value":"hunter2","Overwrite":true,"KmsKeyId":"alias/shop"`, `no member "KmsKeyId"`},

			{"CreateSecret", `"Name":"new","SecretString":{"hunter2":"hunter2"}`, "SecretString must be a string, not an object"},
			{"CreateGrant", grant + `"DryRun":"hunter2"`, "DryRun must be a boolean, not a string"},
			{"CreateGrant", key + `"Operations":"Decrypt"`, "Operations must be a list"},
			{"Encrypt", `"Plaintext":[1]`, "Plaintext must be a string in base64"},
			{"Encrypt", `"EncryptionContext":{"a":[]}`, `EncryptionContext\["a"\] must be a string`},
			{"ImportKeyMaterial", `"ValidTo":"2030-01-01"`, "ValidTo must be a number of seconds"},
		} {
			s.wantAbsent(s.line(2, "{"+c.members+"}", "api "+c.operation, c.want), "hunter2")
		}
		s.line(0, "", "secret get db", "^v$")
		s.line(0, "", "parameter get /p", "^v$")
		s.line(3, "", "secret get new")
		s.line(0, `{"KeyId":"`+s.key+`"}`, "api ListGrants", `"Grants": \[\]`)

		context := `"EncryptionContextSubset": { "any name": "a", "n": 1, "N": true }`
		s.wantAbsent(s.line(0, "{"+grant+`"Name" : null , "Constraints": {`+context+"}}", "api CreateGrant"), "warning")
	})
}

func TestAPIDeletesNoValueForOneOfItsVersions(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, `{"Name":"/p","Type":"String","Value":"v"}`, "api PutParameter")
		s.line(2, `{"Name":"/p","Version":1}`, "api DeleteParameter", `no member "Version"`)
		s.line(2, `{"SecretId":"db","Versions":["1"]}`, "api DeleteSecret", `no member "Versions"`)
		s.line(0, `{"Name":"db","SecretString":"kept"}`, "api CreateSecret")
		s.line(2, `{"SecretId":"db","Region":"eu-west-1"}`, "api DeleteSecret", `no member "Region"`)
		s.line(0, `{"SecretId":"db"}`, "api GetSecretValue", "kept")
		s.line(0, "", "parameter get /p", "^v$")
	})
}
