package kmipapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const refused = kmip.ResultReasonPermissionDenied

func deactivate(id string) kmip.OperationPayload {
	return revoke(id, kmip.RevocationReasonCodeSuperseded)
}
func compromise(id string) kmip.OperationPayload {
	return revoke(id, kmip.RevocationReasonCodeKeyCompromise)
}

// TestStates follows the state diagram of §3.22.
func TestStates(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	type step = func(id string) kmip.OperationPayload
	const (
		preActive, isActive, deactivated = kmip.StatePreActive, kmip.StateActive, kmip.StateDeactivated
		compromised, destroyed, both     = kmip.StateCompromised, kmip.StateDestroyed, kmip.StateDestroyedCompromised
		gone                             = kmip.ResultReasonItemNotFound
	)
	for _, test := range []struct {
		state kmip.State
		path  []step
		after [4]kmip.State        // Activate, Revoke, Revoke as compromised, Destroy; 0 is a failure
		uses  [3]kmip.ResultReason // Get, Encrypt, Decrypt
	}{
		{preActive, nil, [4]kmip.State{isActive, 0, compromised, destroyed}, [3]kmip.ResultReason{success, refused, refused}},
		{isActive, []step{activate}, [4]kmip.State{0, deactivated, compromised, 0}, [3]kmip.ResultReason{}},
		{deactivated, []step{activate, deactivate}, [4]kmip.State{0, deactivated, compromised, destroyed}, [3]kmip.ResultReason{1: refused}},
		{compromised, []step{activate, compromise}, [4]kmip.State{0, compromised, compromised, both}, [3]kmip.ResultReason{1: refused}},
		{destroyed, []step{destroy}, [4]kmip.State{0, 0, both, 0}, [3]kmip.ResultReason{gone, gone, gone}},
		{both, []step{compromise, destroy}, [4]kmip.State{0, 0, both, 0}, [3]kmip.ResultReason{gone, gone, gone}},
	} {
		for i, next := range []step{activate, deactivate, compromise, destroy} {
			id := c.create()
			for _, s := range test.path {
				c.want(success, s(id))
			}
			for j, use := range []kmip.OperationPayload{get(id), encryptBlock(id), decryptBlock(id)} {
				c.want(test.uses[j], use)
			}
			failed, want := c.send(c.message(next(id)))[0].Err() != nil, test.after[i]
			if want == 0 {
				want = test.state
			}
			c.same(fmt.Sprint(ttlv.EnumStr(test.state), ", step ", i), []any{failed, c.value(id, kmip.AttributeNameState)}, []any{test.after[i] == 0, want})
		}
	}
}

func TestDatesChangeTheState(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	later := func(name kmip.AttributeName, hours time.Duration) kmip.Attribute {
		return attribute(name, c.Now().Add(hours*time.Hour))
	}
	id := c.create(later(kmip.AttributeNameActivationDate, 5), later(kmip.AttributeNameDeactivationDate, 2))
	c.want(success, modify(id, later(kmip.AttributeNameActivationDate, 1)))
	for _, state := range []kmip.State{kmip.StatePreActive, kmip.StateActive, kmip.StateDeactivated} {
		c.same("located by state", c.locate(attribute(kmip.AttributeNameState, state)), []string{id})
		c.Advance(time.Hour)
	}
	c.want(refused, modify(id, later(kmip.AttributeNameDeactivationDate, 1)))
	c.want(refused, modify(id, later(kmip.AttributeNameActivationDate, 1)))
	c.want(refused, encryptBlock(id))
}

func TestJumpOfTheClockIsNotStoredAsAState(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	id := c.create(attribute(kmip.AttributeNameActivationDate, c.Now()), attribute(kmip.AttributeNameDeactivationDate, c.Now().AddDate(0, 0, 2)))
	c.Advance(72 * time.Hour)
	c.want(success, get(id))
	c.want(refused, encryptBlock(id))
	c.Advance(-72 * time.Hour)
	c.Apply(t, fsm.RepairTime{To: c.Now().UnixMilli()})
	c.want(success, encryptBlock(id))
}

func TestDestroyErasesAndFreesTheName(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	id := c.create(name("key"))
	c.want(kmip.ResultReasonInvalidField, createAES(name("key")))
	c.want(success, destroy(id))
	view := c.Machine.View()
	c.same("the erasure", view.Erasure().ModIndex, view.Index())
	c.same("objects with a value", view.Snapshot().KMIPObjects(), 0)
	c.want(kmip.ResultReasonItemNotFound, add(id, name("other")))
	second := c.create(name("key"))
	c.same("the name", c.locate(name("key")), []string{second})
}

func TestAttributeRules(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	c.create(name("taken"))
	contact := attribute(kmip.AttributeNameContactInformation, "operations")
	id := c.create(name("first"), name("second"), contact)
	third := name("third")
	third.AttributeIndex = new(int32(2))
	const invalid, missing = kmip.ResultReasonInvalidField, kmip.ResultReasonItemNotFound
	for _, test := range []struct {
		want    kmip.ResultReason
		request kmip.OperationPayload
	}{
		{kmip.ResultReasonIllegalOperation, add(id, contact)},
		{invalid, add(id, name("taken"))},
		{invalid, modify(id, name("taken"))},
		{invalid, add(id, name("\xff"))},
		{invalid, add(id, name(strings.Repeat("n", 1025)))},
		{invalid, add(id, attribute("x-\xff", "v"))},
		{invalid, add(id, attribute("Color", "red"))},
		{invalid, modify(id, attribute("x-absent", "v"))},
		{missing, modify(id, third)},
		{missing, remove(id, "x-absent", 0)},
		{refused, add(id, attribute("y-server", "v"))},
		{refused, modify(id, attribute(kmip.AttributeNameState, kmip.StateActive))},
		{refused, modify(id, attribute(kmip.AttributeNameCryptographicLength, int32(128)))},
		{refused, remove(id, kmip.AttributeNameUniqueIdentifier, 0)},
		{kmip.ResultReasonIndexOutofBounds, add(id, attribute("x-large", make([]byte, 16<<10)))},
		{invalid, createAES(attribute(kmip.AttributeNameState, kmip.StateActive))},
		{invalid, createAES(attribute(kmip.AttributeNameUniqueIdentifier, id))},
		{invalid, createAES(contact, contact)},
		{invalid, registerAES(make([]byte, 16), attribute(kmip.AttributeNameCryptographicLength, int32(256)))},
		{invalid, registerSecret(make([]byte, 65<<10))},
	} {
		before := c.Machine.View().StoredBytes()
		c.want(test.want, test.request)
		c.same("stored bytes", c.Machine.View().StoredBytes(), before)
	}
	c.want(success, remove(id, kmip.AttributeNameName, 0))
	second := name("second")
	second.AttributeIndex = new(int32(1))
	c.same("the remaining name keeps its index", c.attributes(id, kmip.AttributeNameName), []kmip.Attribute{second})
	for range 62 {
		c.want(success, add(id, attribute("x-many", "v")))
	}
	c.want(kmip.ResultReasonIndexOutofBounds, add(id, attribute("x-many", "v")))
	c.want(success, compromise(id))
}

func TestSensitiveAndUnextractableKeysStay(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	for reason, names := range map[kmip.ResultReason][2]kmip.AttributeName{
		kmip.ResultReasonSensitive:      {kmip.AttributeNameSensitive, kmip.AttributeNameAlwaysSensitive},
		kmip.ResultReasonNotExtractable: {kmip.AttributeNameExtractable, kmip.AttributeNameNeverExtractable},
	} {
		closed := reason == kmip.ResultReasonSensitive
		id := c.create(active, attribute(names[0], closed))
		c.want(reason, get(id))
		c.in(kmip.V1_2).want(refused, get(id))
		c.want(success, encryptBlock(id))
		c.same("at first", c.value(id, names[1]), true)
		c.want(success, modify(id, attribute(names[0], !closed)))
		c.want(success, modify(id, attribute(names[0], closed)))
		c.same("after it was open", c.value(id, names[1]), false)
	}
}

// A Get needs no write, but a Usage Limit is not exceeded without one.
func TestReadsWhileWritesFail(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	id := c.create(active, attribute(kmip.AttributeNameUsageLimits, kmip.UsageLimits{UsageLimitsTotal: 1, UsageLimitsUnit: kmip.UsageLimitsUnitObject}))
	c.Fault = func(fsm.Command) error { return awstypes.ErrUnavailable }
	c.get(get(id))
	c.want(kmip.ResultReasonGeneralFailure, encryptBlock(id))
	c.Fault = nil
	c.want(success, encryptBlock(id))
	c.want(refused, encryptBlock(id))
	c.want(refused, remove(id, kmip.AttributeNameUsageLimits, 0))

	c.get(get(id))
	index := c.Machine.View().Index()
	c.get(get(id))
	c.same("Fresh, and the log after a second Get", []any{c.value(id, kmip.AttributeNameFresh), c.Machine.View().Index()}, []any{false, index})
}

func TestSecretData(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	value := make([]byte, 64<<10)
	for range 2 { // with PyKMIP's default name
		id := c.register(registerSecret(value, name("Secret Data"), active))
		got, _ := c.get(&payloads.GetRequestPayload{UniqueIdentifier: id, KeyFormatType: kmip.KeyFormatTypeOpaque}).Secret()
		c.same("the value", string(got), string(value))
		c.same("a digest to test guesses against", c.value(id, kmip.AttributeNameDigest), nil)
		c.want(refused, encryptBlock(id))
	}
}

func TestPyKMIPGetsNoAttributeThatItCannotDecode(t *testing.T) {
	t.Parallel()
	c := start(t).client("db").in(kmip.V1_2)
	id := c.create()
	unreadable := func(a kmip.Attribute) bool { return a.AttributeName == kmip.AttributeNameOriginalCreationDate }
	c.same("unasked", slices.ContainsFunc(c.attributes(id), unreadable), false)
	c.same("by name", c.value(id, kmip.AttributeNameOriginalCreationDate), c.value(id, kmip.AttributeNameInitialDate))
}

// KMIP 1.4, section 4.20.
func TestOpaqueObjectsCanBeRevoked(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	for code, date := range map[kmip.RevocationReasonCode]kmip.AttributeName{
		kmip.RevocationReasonCodeSuperseded:    kmip.AttributeNameDeactivationDate,
		kmip.RevocationReasonCodeKeyCompromise: kmip.AttributeNameCompromiseDate,
	} {
		id := c.register(registerObject(&kmip.OpaqueObject{OpaqueDataType: 1, OpaqueDataValue: []byte("x")}))
		c.want(kmip.ResultReasonIllegalOperation, activate(id))
		c.want(success, revoke(id, code))
		c.want(success, revoke(id, code))
		c.same("the date and the reason", len(c.attributes(id, date, kmip.AttributeNameRevocationReason)), 2)
		c.same("the state", c.value(id, kmip.AttributeNameState), nil)
		c.get(get(id))
		c.want(success, destroy(id))
	}
}
