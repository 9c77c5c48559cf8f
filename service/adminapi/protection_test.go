package adminapi_test

import (
	"encoding/json"
	"strconv"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestGetParameterProtectionFindsTheStrongestVersion(t *testing.T) {
	t.Parallel()
	s := start(t)
	const plain, standard = "", "alias/aws/ssm"
	newKey := func() string {
		var created struct{ KeyMetadata struct{ Arn string } }
		if err := json.Unmarshal(s.Raw(t, testkit.Other, "kms", "CreateKey", "{}").Raw, &created); err != nil {
			t.Fatal(err)
		}
		return created.KeyMetadata.Arn
	}
	own, second := newKey(), newKey()
	author := testkit.Other
	colleague, _ := s.NewUser(t, tenant, "/colleague", allow("ssm:DescribeParameters", "*", ""))
	for i, c := range []struct {
		keys []string // of the versions
		who  testkit.Caller
		want *admin.SecureVersion
	}{
		{nil, author, nil},
		{[]string{plain, plain}, colleague, nil},
		{[]string{plain, standard, own, second}, colleague, nil},
		{[]string{own, plain, second}, colleague, nil},
		{[]string{standard, plain}, author, nil},
		{[]string{standard, plain, plain}, colleague, &admin.SecureVersion{Version: 1, KeyID: standard}},
		{[]string{own, standard}, author, &admin.SecureVersion{Version: 1, KeyID: own}},
		{[]string{own, second, standard, plain}, author, &admin.SecureVersion{Version: 2, KeyID: second}},
	} {
		name := "/shop/" + strconv.Itoa(i)
		for _, key := range c.keys {
			in := obj{"Name": name, "Value": "v", "Overwrite": true, "Type": "String"}
			if key != plain {
				in["Type"], in["KeyId"] = "SecureString", key
			}
			body, _ := json.Marshal(in)
			if a := s.Raw(t, author, "ssm", "PutParameter", string(body)); a.Refusal != nil {
				t.Fatal(a.Refusal)
			}
		}
		wantSame(t, mustAccess[admin.GetParameterProtectionResponse](t, s, c.who, "GetParameterProtection", obj{"name": name}).Stronger, c.want)
	}
}
