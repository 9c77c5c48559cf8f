package kmipapi_test

import (
	"encoding/json"
	"testing"

	"github.com/ovh/kmip-go"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/adminapi/valuerestore"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// backUp returns a function that restores the object as it is now, and returns the code of the refusal.
func (c *client) backUp(id string) func(compromised *bool) string {
	return c.backUpOf(testkit.Account, id)
}

func (c *client) backUpOf(account, id string) func(compromised *bool) string {
	o, _ := c.Machine.View().KMIPObject(fsm.KMIPGroup{Account: account, Region: testkit.Region, Name: "db"}, id)
	return func(compromised *bool) string {
		request, _ := valuerestore.Seal(c.Keyring, &fsm.KeptValue{KMIPObject: o})
		request.Compromised, request.WithoutOwner = compromised, new(account != testkit.Account)
		body, _ := json.Marshal(request)
		if a := c.Admin(c.t, testkit.Root, "RestoreValue", string(body)); a.Refusal != nil {
			return a.Refusal.Code
		}
		return ""
	}
}

// rollBackTo rolls back as before cluster version 12, which keeps no compromise.
func (c *client) rollBackTo(backup *fsm.Snapshot) { c.rollBackWith(backup, fsm.RestoreState{}) }

func (c *client) rollBackWith(backup *fsm.Snapshot, rollback fsm.RestoreState) {
	rollback.Restore = [16]byte{1}
	for records := range backup.Parts() {
		c.Apply(c.t, fsm.StageState{Restore: rollback.Restore, Part: rollback.Parts, Records: records})
		rollback.Parts++
	}
	c.Apply(c.t, rollback)
}

func TestRestoreOfAnObject(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	id := c.create(name("key"))
	c.want(success, activate(id))
	restore, value := c.backUp(id), c.get(get(id))
	c.same("while it exists", restore(nil), awstypes.CodeAlreadyExists)

	c.want(success, deactivate(id))
	c.want(success, destroy(id))
	c.same("after Destroy", []any{restore(nil), c.value(id, kmip.AttributeNameState), c.locate(name("key")), c.get(get(id))},
		[]any{"", kmip.StateActive, []string{id}, value})

	c.want(success, modify(id, attribute(kmip.AttributeNameExtractable, false)))
	c.want(success, compromise(id))
	c.want(success, destroy(id))
	successor := c.create(name("key"))
	c.same("after a compromise",
		[]any{restore(new(false)), c.value(id, kmip.AttributeNameState), c.locate(name("key")), c.value(id, kmip.AttributeNameExtractable)},
		[]any{"", kmip.StateCompromised, []string{successor}, false})
}

func TestRestoreOfAForgottenObject(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	for compromised, want := range map[bool]kmip.State{true: kmip.StateCompromised, false: kmip.StatePreActive} {
		backup := c.Machine.Snapshot()
		id := c.create()
		restore := c.backUp(id)
		c.rollBackTo(backup)
		c.same("the state", []any{restore(nil), restore(&compromised), c.value(id, kmip.AttributeNameState)}, []any{awstypes.CodeConflict, "", want})
	}
}

func TestRestoreAfterARollbackErasedACompromise(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	id := c.create()
	restore := c.backUp(id)
	c.want(success, destroy(id))
	backup := c.Machine.Snapshot()
	c.want(success, compromise(id))
	c.rollBackTo(backup)
	c.same("the state", []any{restore(nil), restore(new(true)), c.value(id, kmip.AttributeNameState)},
		[]any{awstypes.CodeConflict, "", kmip.StateCompromised})
}

func TestRestoreAsUncompromisedNeedsTheOwner(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.key = testkit.OtherARN(k.NewKeyOf(t, testkit.Other))
	k.role = k.NewIdentity(t, fsm.KindRole, testkit.OtherAccount, "tenants", allowAll)
	c := k.client("db", func(c *fsm.KMIPClient) { c.Account = testkit.OtherAccount })
	group := fsm.KMIPGroup{Account: testkit.OtherAccount, Region: testkit.Region, Name: "db"}
	backup := c.Machine.Snapshot()
	alone, agreed := c.create(), c.create()
	restoreAlone, restoreAgreed := c.backUpOf(group.Account, alone), c.backUpOf(group.Account, agreed)
	c.rollBackTo(backup)
	c.Admin(t, testkit.Other, "AgreeToRestoreKey", `{"keyArn":"`+group.ObjectARN(agreed)+`"}`)
	c.same("without the owner", []any{restoreAlone(new(false)), restoreAlone(new(true)), c.value(alone, kmip.AttributeNameState)},
		[]any{awstypes.CodeConflict, "", kmip.StateCompromised})
	c.same("with the owner", []any{restoreAgreed(new(false)), c.value(agreed, kmip.AttributeNameState)}, []any{"", kmip.StatePreActive})
}
