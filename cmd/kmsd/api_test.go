package main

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
		s.wantAbsent(s.line(3, "", `api DescribeKey {"KeyId":"alias/none"}`, "does not exist"), "alias/NAME")
		s.line(3, "", `api DescribeKey {"KeyId":"shop"}`, "as alias/NAME")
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
