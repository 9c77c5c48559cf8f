package kmipapi_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestLocateMatches(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	type attributes = []kmip.Attribute
	mask := func(m kmip.CryptographicUsageMask) kmip.Attribute {
		return attribute(kmip.AttributeNameCryptographicUsageMask, m)
	}
	created := func(hours time.Duration) kmip.Attribute {
		return attribute(kmip.AttributeNameInitialDate, testkit.Began.Add(hours*time.Hour))
	}
	a := c.create(name("a"), name("alias"), mask(kmip.CryptographicUsageEncrypt|kmip.CryptographicUsageDecrypt), attribute("x-n", int32(1)))
	c.Advance(time.Hour)
	b := c.create(name("ab"), mask(kmip.CryptographicUsageEncrypt), attribute("x-n", "1"))
	c.Advance(time.Hour)
	secret := c.register(registerSecret([]byte("x"), name("")))
	for i, test := range []struct {
		filters attributes
		want    []string
	}{
		{nil, []string{a, b, secret}},
		{attributes{name("a")}, []string{a}},
		{attributes{name("")}, nil},
		{attributes{name("a"), name("alias")}, []string{a}},
		{attributes{name("a"), name("ab")}, nil},
		{attributes{attribute(kmip.AttributeNameName, kmip.Name{NameValue: "ab"})}, []string{b}},
		{attributes{attribute(kmip.AttributeNameName, kmip.Name{NameValue: "ab", NameType: kmip.NameTypeUri})}, nil},
		{attributes{attribute(kmip.AttributeNameObjectType, kmip.ObjectTypeSecretData)}, []string{secret}},
		{attributes{attribute(kmip.AttributeNameCryptographicLength, int32(256)), name("ab")}, []string{b}},
		{attributes{attribute(kmip.AttributeNameUniqueIdentifier, b)}, []string{b}},
		{attributes{attribute(kmip.AttributeNameDigest, c.value(b, kmip.AttributeNameDigest))}, []string{b}},
		{attributes{mask(kmip.CryptographicUsageEncrypt)}, []string{a, b}},
		{attributes{mask(kmip.CryptographicUsageDecrypt)}, []string{a}},
		{attributes{created(1)}, []string{b}},
		{attributes{created(1), created(5)}, []string{b, secret}},
		{attributes{attribute("x-n", int32(1))}, []string{a}},
		{attributes{attribute("x-unknown", "1")}, nil},
	} {
		c.same(fmt.Sprint("search ", i), c.locate(test.filters...), test.want)
	}
	c.want(kmip.ResultReasonInvalidField, &payloads.LocateRequestPayload{Attribute: slices.Repeat(attributes{name("a")}, 33)})
	c.want(kmip.ResultReasonInvalidField, &payloads.LocateRequestPayload{OffsetItems: -1})
}

// Percona's library pages with Offset Items in KMIP 1.0, and stops only at a short page.
func TestLocatePagesInVersion10(t *testing.T) {
	t.Parallel()
	c := start(t).client("db").in(kmip.V1_0)
	var want, got []string
	for range 40 {
		want = append(want, c.create())
	}
	for page := 16; page == 16 && len(got) < 100; {
		ids := c.want(success, handmade(kmip.OperationLocate, ttlv.Value{Tag: kmip.TagMaximumItems, Value: int32(16)},
			ttlv.Value{Tag: kmip.TagOffsetItems, Value: int32(len(got))})).(*payloads.LocateResponsePayload).UniqueIdentifier
		if got, page = append(got, ids...), len(ids); page == 16 {
			want = append(want, c.create()) // a new object does not shift the pages
		}
	}
	c.same("objects", got, want)
}

func TestScyllaDBLocatesTheNewestFirst(t *testing.T) {
	t.Parallel()
	k := start(t)
	c := k.client("db", func(c *fsm.KMIPClient) { c.Product = "scylladb" })
	k.same("no objects", c.locate(), []string(nil))
	shared := name("Symmetric Key")
	k.client("da").create(shared)
	k.client("db2").create(shared)
	first, second := c.create(shared), c.create()
	k.Advance(time.Hour)
	third := c.create(shared)
	k.same("all", c.locate(), []string{third, second, first})
	k.same("by name", c.locate(shared), []string{third, first})
	for offset, want := range []string{third, second, first} {
		page := c.want(success, &payloads.LocateRequestPayload{OffsetItems: int32(offset), MaximumItems: 1})
		k.same("a page", page.(*payloads.LocateResponsePayload).UniqueIdentifier, []string{want})
	}
	k.same("another product", k.clientWith("other", "db", allowAll).locate(), []string{first, second, third})
}

// fill adds n copies of an object to the client's group, named key-0 and so on. They cannot be decrypted.
// It returns the ID of the original, key-model.
func (c *client) fill(group string, n int) string {
	id := c.create(name("key-model"), active)
	model, _ := c.Machine.View().KMIPObject(fsm.KMIPGroup{Account: testkit.Account, Region: testkit.Region, Name: group}, id)
	c.ApplyAll(c.t, n, func(i int) fsm.Args {
		o, text := *model, fmt.Sprint("key-", i)
		value := ttlv.NewTTLVEncoder()
		value.TagAny(kmip.TagAttributeValue, name(text).AttributeValue)
		o.ModIndex, o.ID, o.Metadata.Attributes = 0, copyID(i), slices.Clone(o.Metadata.Attributes)
		o.Metadata.Attributes[0] = fsm.KMIPAttribute{Name: "Name", Value: value.Bytes(), Lookup: text}
		return fsm.CreateKMIPObjects{Objects: []fsm.KMIPObject{o}}
	})
	return id
}

func copyID(i int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012d", i) }

func TestLocateInALargeGroup(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	model := c.fill("db", 10_001)
	all := c.want(success, new(payloads.LocateRequestPayload)).(*payloads.LocateResponsePayload)
	c.same("the IDs and the count", []int{len(all.UniqueIdentifier), int(*all.LocatedItems)}, []int{10_000, 10_002})
	rest := c.want(success, &payloads.LocateRequestPayload{OffsetItems: 10_000}).(*payloads.LocateResponsePayload)
	c.same("the rest", rest.UniqueIdentifier, []string{copyID(9_999), copyID(10_000)})
	c.same("by name", c.locate(name("key-model")), []string{model})
}

func TestTheDefaultQuotaHolds100000Keys(t *testing.T) {
	t.Parallel()
	c := start(t).client("object-gateway")
	c.Admin(t, testkit.Root, "CreateKMIPObject", `{"client":"object-gateway","name":"bucket-0123456789"}`)
	if size := c.Machine.View().StoredBytes(); size == 0 || size*100_000 > fsm.DefaultBytesPerAccount {
		t.Errorf("a key counts with %d bytes", size)
	} else {
		t.Logf("a key counts with %d bytes", size)
	}
}
