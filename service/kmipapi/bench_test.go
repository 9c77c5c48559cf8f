package kmipapi_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"
)

// repeat sends a request for the duration of a benchmark. Each response must contain the ID.
func (c *client) repeat(b *testing.B, payload kmip.OperationPayload, id string) {
	request, want := ttlv.MarshalTTLV(c.message(payload)), []byte(id)
	b.ReportAllocs()
	for b.Loop() {
		if response, _ := c.handler.Handle(b.Context(), c.peer, request); !bytes.Contains(response, want) {
			b.Fatalf("got %s", compact(tree(response)))
		}
	}
}

// BenchmarkUseKey compares two operations of KMIP. BenchmarkKMIPGet in server compares Get with KMS.
func BenchmarkUseKey(b *testing.B) {
	k := start(b)
	c := k.client("db")
	id := c.create(active)
	b.Run("Decrypt", func(b *testing.B) { c.repeat(b, decryptBlock(id), id) })
	b.Run("Get", func(b *testing.B) { c.repeat(b, get(id), id) })
}

func BenchmarkLocateByName(b *testing.B) {
	for _, n := range []int{100, 100_000} {
		b.Run(fmt.Sprint(n, "_objects"), func(b *testing.B) {
			c := start(b).client("db")
			id := c.fill("db", n)
			c.repeat(b, &payloads.LocateRequestPayload{Attribute: []kmip.Attribute{name("key-model")}}, id)
		})
	}
}

// BenchmarkLocateLastPage is the most expensive request of Percona's MySQL.
func BenchmarkLocateLastPage(b *testing.B) {
	for _, n := range []int{1000, 100_000} {
		b.Run(fmt.Sprint(n, "_objects"), func(b *testing.B) {
			c := start(b).client("db")
			c.fill("db", n)
			keys := attribute(kmip.AttributeNameObjectType, kmip.ObjectTypeSymmetricKey)
			c.repeat(b, &payloads.LocateRequestPayload{MaximumItems: 16, OffsetItems: int32(n - 15), Attribute: []kmip.Attribute{keys}}, copyID(n-1))
		})
	}
}
