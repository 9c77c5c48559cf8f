package kmipapi_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"math"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/invalidcred"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/kmipapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// Attributes are readable without the KMS key. HMAC replaces a key of more than one block with its hash
// (RFC 2104, section 2), so the digest would be the key. A short key can be found from its digest.
func TestTheDigestNeverRevealsAKey(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	for size, hasDigest := range map[int]bool{8: false, 15: false, 16: true, 64: true, 65: false, 128: false} {
		key := bytes.Repeat([]byte{7}, size)
		block := rawBlock(key)
		block.CryptographicAlgorithm, block.CryptographicLength = kmip.CryptographicAlgorithmHMACSHA256, 256
		id := c.register(registerObject(&kmip.SymmetricKey{KeyBlock: block}))
		var want []byte
		if sum := sha256.Sum256(key); hasDigest {
			want = sum[:]
		}
		got, _ := c.value(id, kmip.AttributeNameDigest).(kmip.Digest)
		c.same("the digest", got.DigestValue, want)
	}
}

func TestLocateCountsTheWorkOfPolicies(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.Service = k.NewServiceWith(func(c *service.Config) {
		c.Operations[slices.IndexFunc(c.Operations, func(r *service.Operation) bool { return r.Name == "Locate" })] = kmipapi.LightLocate()
	})
	k.handler = kmipapi.NewHandler(k.Service, k.Now)
	usual := k.client("db")
	usual.fill("db", 99)
	usual.same("objects", len(usual.locate()), 100)
	patterns := `"arn:aws:kmip:*:*:object/*0?x*"` + strings.Repeat(`,"arn:aws:kmip:*:*:object/*0?x*"`, 1999)
	c := k.clientWith("slow", "db", allowAll, `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"kmip:Get","Resource":[`+patterns+`]}}`)
	c.same("by name", len(c.locate(name("key-model"))), 1)
	c.want(kmip.ResultReasonGeneralFailure, new(payloads.LocateRequestPayload))
}

func TestABatchEndsWithItsContext(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	ctx, cancel := context.WithCancel(t.Context())
	c.Lost = func(fsm.Command) error { cancel(); return nil }
	request := c.message(createAES(), createAES(), createAES())
	request.Header.BatchErrorContinuationOption = kmip.BatchErrorContinuationOptionContinue
	_, keep := c.handler.Handle(ctx, c.peer, ttlv.MarshalTTLV(request))
	c.same("objects, and whether the connection stays open", []any{len(c.locate()), keep}, []any{1, true})
}

func TestNoMessageKeepsARevokedClientConnected(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	c.handler.Invalid = new(invalidcred.Counter)
	check := func(want bool) {
		for what, request := range map[string]*kmip.RequestMessage{
			"an unsupported operation": c.message(handmade(kmip.OperationPoll)),
			"an unsupported version":   c.in(kmip.ProtocolVersion{ProtocolVersionMajor: 2}).message(get("")),
		} {
			_, keep := c.exchange(ttlv.MarshalTTLV(request))
			c.same("the connection stays open after "+what, keep, want)
			c.same("an invalid credential after "+what, len(c.handler.Invalid.Take().Listed) == 1, !want)
		}
	}
	check(true)
	c.Apply(t, fsm.DeleteKMIPClient{Account: testkit.Account, Name: "db"})
	check(false)
}

func TestCustomAttributesKeepTheirValues(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	for _, value := range []any{big.NewInt(-2), big.NewInt(0), big.NewInt(math.MinInt64), big.NewInt(128), math.MaxUint32 * time.Second} {
		a := attribute("x-value", value)
		c.same("the attribute", ttlv.MarshalTTLV(c.attributes(c.create(a), "x-value")[0]), ttlv.MarshalTTLV(a))
	}
}

func TestInvalidTransparentKeysAreNotConverted(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	for _, d := range []*big.Int{big.NewInt(0), big.NewInt(-1), new(big.Int).Lsh(big.NewInt(1), 300)} {
		block := rawBlock(nil)
		block.KeyFormatType, block.CryptographicAlgorithm, block.CryptographicLength = kmip.KeyFormatTypeTransparentECPrivateKey, kmip.CryptographicAlgorithmEC, 256
		block.KeyValue.Plain.KeyMaterial = kmip.KeyMaterial{
			TransparentECPrivateKey: &kmip.TransparentECPrivateKey{RecommendedCurve: kmip.RecommendedCurveP_256, D: *d},
		}
		id := c.register(registerObject(&kmip.PrivateKey{KeyBlock: block}))
		for _, format := range []kmip.KeyFormatType{kmip.KeyFormatTypePKCS_8, kmip.KeyFormatTypeECPrivateKey} {
			c.want(kmip.ResultReasonKeyFormatTypeNotSupported, &payloads.GetRequestPayload{UniqueIdentifier: id, KeyFormatType: format})
		}
	}
}
