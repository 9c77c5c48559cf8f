package kmipapi_test

import (
	"encoding/json"
	"testing"

	"github.com/ovh/kmip-go"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// move returns the numbers of changes and of resources left.
func (k *kit) move(who testkit.Caller, to string) (counts [2]int) {
	k.t.Helper()
	in := admin.MoveValuesRequest{From: k.key}
	if to != k.key {
		in.To = &to
	}
	for in.Marker == nil || *in.Marker != "" {
		var out admin.MoveValuesResponse
		body, _ := json.Marshal(in)
		if a := k.Admin(k.t, who, "MoveKMIPObjects", string(body)); json.Unmarshal(a.Raw, &out) != nil {
			k.t.Fatal(a.Refusal, a.Err)
		}
		counts, in.Marker = [2]int{counts[0] + out.Moved, counts[1] + len(out.Left)}, &out.NextMarker
	}
	return counts
}

func TestMoveObjects(t *testing.T) {
	t.Parallel()
	k := start(t)
	c, next := k.client("db"), k.NewKey(t)
	first, values := c.create(), map[string]kmip.Object{}
	for range 79 {
		id := c.create()
		values[id] = c.get(get(id)).Object
	}
	mover, _ := k.NewUser(t, testkit.Account, "mover", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["kmsd:Move*","kmsd:List*","kms:*"],"Resource":"*"}}`)
	k.same("without permissions on KMIP", k.move(mover, next), [2]int{0, 81})
	denied, _ := k.NewUser(t, testkit.Account, "denied", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"},`+
		`{"Effect":"Deny","Action":"kms:*","NotResource":"`+testkit.ARN(next)+`"}]}`)
	k.same("without permissions on the old key", k.move(denied, next), [2]int{0, 81})
	k.same("to another account's key", k.move(testkit.Root, testkit.OtherARN(k.NewKeyOf(t, testkit.Other))), [2]int{0, 81})

	k.Must(t, "RotateKeyOnDemand", testkit.JSON{"KeyId": k.key})
	k.same("to new material", k.move(testkit.Root, k.key), [2]int{80, 0})
	k.Fault = func(fsm.Command) error {
		k.Fault = nil
		c.want(success, destroy(first))
		return nil
	}
	k.same("to another key, with the client", k.move(testkit.Root, next), [2]int{79 + 1, 0})
	k.Must(t, "DisableKey", testkit.JSON{"KeyId": k.key})
	for id, value := range values {
		k.same("the value", c.get(get(id)).Object, value)
	}
	c.get(get(c.create()))
}

func TestMoveLocksNoClientOut(t *testing.T) {
	t.Parallel()
	k := start(t)
	next := testkit.ARN(k.NewKey(t))
	member := func(name, actions string) (*client, string) {
		role := k.NewIdentity(t, fsm.KindRole, testkit.Account, name, `{"Version":"2012-10-17","Statement":[`+
			`{"Effect":"Allow","Action":"kmip:*","Resource":"*"},{"Effect":"Allow","Action":[`+actions+`],"Resource":"`+k.key+`",`+
			`"Condition":{"StringLike":{"kms:ViaService":"kmip.*","kms:EncryptionContext:kmip:object":"*/db/*"}}}]}`)
		return k.client(name, func(c *fsm.KMIPClient) { c.RoleID, c.Group = role.ID, "db" }), role.ARN()
	}
	grant := func(role, operation string) {
		k.Must(t, "CreateGrant", testkit.JSON{"KeyId": next, "GranteePrincipal": role, "Operations": []string{operation}})
	}
	writer, writerRole := member("writer", `"kms:Decrypt","kms:GenerateDataKey"`)
	reader, readerRole := member("reader", `"kms:Decrypt"`)
	id := writer.create()
	k.client("other").create()

	k.same("only the other group", k.move(testkit.Root, next), [2]int{2, 3})
	grant(writerRole, "Decrypt")
	k.same("while the reader could not read", k.move(testkit.Root, next), [2]int{0, 3})
	grant(readerRole, "Decrypt")
	k.same("while the writer could not create", k.move(testkit.Root, next), [2]int{0, 3})
	reader.get(get(id))
	grant(writerRole, "GenerateDataKey")
	k.same("with all permissions", k.move(testkit.Root, next), [2]int{3, 0})
	k.Must(t, "DisableKey", testkit.JSON{"KeyId": k.key})
	reader.get(get(id))
	reader.get(get(writer.create()))
}
