package iam_test

import (
	"testing"

	"github.com/kmsd/kmsd/iam"
)

func TestEmailFindings(t *testing.T) {
	t.Parallel()
	const address = `"StringLike":{"id.test/A:Email":"*@example.com"}`
	for _, tt := range []struct {
		effect, conditions string
		want               int
	}{
		{"Allow", address, 1},
		{"Allow", address + `,"Bool":{"id.test/A:email_verified":true}`, 0},
		{"Allow", address + `,"StringEquals":{"id.test/a:EMAIL_verified":"true"}`, 0},
		{"Allow", address + `,"Bool":{"id.test/A:email_verified":false}`, 1},
		{"Allow", address + `,"BoolIfExists":{"id.test/A:email_verified":true}`, 1},
		{"Allow", address + `,"Null":{"id.test/A:email_verified":false}`, 1},
		{"Allow", address + `,"StringEquals":{"id.test/A:email_verified":["true","false"]}`, 1},
		{"Allow", address + `,"ForAnyValue:StringNotEquals":{"id.test/A:email_verified":"true"}`, 1},
		{"Allow", address + `,"Bool":{"other.test:email_verified":true}`, 1},
		{"Allow", `"StringEquals":{"id.test/A:groups":"email"}`, 0},
		{"Allow", `"StringNotEquals":{"id.test/A:email":"a@example.com"}`, 0},
		{"Deny", address, 0},
	} {
		text := `{"Version":"2012-10-17","Statement":{"Effect":"` + tt.effect + `","Action":"sts:AssumeRoleWithWebIdentity",` +
			`"Principal":{"Federated":"arn:aws:iam::111122223333:oidc-provider/id.test/A"},"Condition":{` + tt.conditions + `}}}`
		if _, err := iam.Parse(text, iam.TrustPolicy); err != nil {
			t.Fatal(err)
		}
		if got := iam.EmailFindings(text); len(got) != tt.want {
			t.Errorf("%+v: got %+v", tt, got)
		}
	}
}
