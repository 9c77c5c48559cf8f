package kmipapi_test

import (
	"bytes"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// seedBatches cover every operation and type of object.
func seedBatches() [][]kmip.OperationPayload {
	all := &payloads.GetAttributesRequestPayload{}
	gcm := &kmip.CryptographicParameters{BlockCipherMode: kmip.BlockCipherModeGCM, RandomIV: new(true), IVLength: 96, TagLength: 16}
	limits := attribute(kmip.AttributeNameUsageLimits, kmip.UsageLimits{UsageLimitsTotal: 64, UsageLimitsUnit: kmip.UsageLimitsUnitByte})
	public := kmip.KeyBlock{KeyFormatType: kmip.KeyFormatTypeTransparentRSAPublicKey, CryptographicAlgorithm: kmip.CryptographicAlgorithmRSA, CryptographicLength: 8,
		KeyValue: &kmip.KeyValue{Plain: &kmip.PlainKeyValue{KeyMaterial: kmip.KeyMaterial{TransparentRSAPublicKey: new(kmip.TransparentRSAPublicKey)}}}}
	private := rawBlock([]byte("x"))
	private.KeyFormatType, private.CryptographicAlgorithm, private.CryptographicLength = kmip.KeyFormatTypePKCS_1, kmip.CryptographicAlgorithmRSA, 8
	oaep := &kmip.CryptographicParameters{PaddingMethod: kmip.PaddingMethodOAEP}
	cbc := &kmip.CryptographicParameters{BlockCipherMode: kmip.BlockCipherModeCBC, PaddingMethod: kmip.PaddingMethodPKCS5}
	return [][]kmip.OperationPayload{
		append([]kmip.OperationPayload{createAES(attribute("x-list", ttlv.Value{Value: ttlv.Struct{{Tag: 0x540001, Value: true}}}))}, onObject("")...),
		{registerAES(make([]byte, 16), active, limits), &payloads.EncryptRequestPayload{CryptographicParameters: gcm, Data: []byte("x")}, all},
		{registerSecret([]byte("x"), name("Secret Data")), &payloads.GetRequestPayload{KeyFormatType: kmip.KeyFormatTypeOpaque}},
		{registerObject(&kmip.PublicKey{KeyBlock: public}), &payloads.GetRequestPayload{KeyFormatType: kmip.KeyFormatTypePKCS_1}},
		{createPair(kmip.CryptographicAlgorithmEC, 256), &payloads.GetRequestPayload{KeyFormatType: kmip.KeyFormatTypeECPrivateKey}},
		{&payloads.LocateRequestPayload{MaximumItems: 1, Attribute: []kmip.Attribute{name("x"), active, limits}}},
		{new(payloads.DiscoverVersionsRequestPayload), &payloads.QueryRequestPayload{QueryFunction: []kmip.QueryFunction{1, 2, 3}}},
		{registerObject(&kmip.PrivateKey{KeyBlock: private}, active), &payloads.DecryptRequestPayload{CryptographicParameters: oaep, Data: []byte("x")}},
		{registerObject(&kmip.OpaqueObject{OpaqueDataType: 1, OpaqueDataValue: []byte("x")}, attribute("x-bytes", []byte("x")))},
		{createAES(active, attribute(kmip.AttributeNameCryptographicParameters, *cbc), attribute(kmip.AttributeNameLink, kmip.Link{LinkType: 0x101})),
			&payloads.DecryptRequestPayload{Data: make([]byte, 16), IVCounterNonce: make([]byte, 16)}},
	}
}

// survives requires a response that decodes and is no internal error, and that whatever was stored can be read.
func (c *client) survives(t *testing.T, request []byte) {
	response, _ := c.handler.Handle(t.Context(), c.peer, request)
	id, _ := find(tree(response), kmip.TagUniqueIdentifier).(string)
	reads := c.message(&payloads.GetAttributesRequestPayload{UniqueIdentifier: id}, get(id))
	again, _ := c.handler.Handle(t.Context(), c.peer, ttlv.MarshalTTLV(reads))
	if internal := []byte(awstypes.CodeInternal); bytes.Contains(slices.Concat(response, again), internal) && !bytes.Contains(request, internal) {
		t.Errorf("got %s and %s", compact(tree(response)), compact(tree(again)))
	}
}

func FuzzHandle(f *testing.F) {
	c := start(f).client("db")
	for _, items := range seedBatches() {
		f.Add(ttlv.MarshalTTLV(c.message(items...)))
	}
	f.Fuzz(c.survives)
}

// extremes returns other values for a field: the limits of its type, and one of another type.
func extremes(value any) []any {
	switch value.(type) {
	case int32:
		return []any{int32(0), int32(-1), int32(math.MaxInt32), ""}
	case int64:
		return []any{int64(0), int64(math.MinInt64), ""}
	case ttlv.Enum:
		return []any{ttlv.Enum(0), ttlv.Enum(math.MaxUint32), ""}
	case time.Time:
		return []any{time.Unix(math.MinInt64, 0), time.Unix(math.MaxInt64, 0), ""}
	case string:
		return []any{"", "\xff", []byte{}}
	}
	return []any{[]byte{}, ttlv.Struct{}}
}

// variants returns copies of a structure in which one field, at any depth, is missing or extreme.
func variants(s ttlv.Struct) (out []ttlv.Struct) {
	for i, field := range s {
		values := extremes(field.Value)
		for _, inner := range variants(fields(field)) {
			values = append(values, inner)
		}
		for _, value := range values {
			out = append(out, slices.Concat(s[:i], ttlv.Struct{{Tag: field.Tag, Value: value}}, s[i+1:]))
		}
		out = append(out, slices.Concat(s[:i], s[i+1:]))
	}
	return out
}

func TestMissingAndExtremeFields(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	c := start(t).client("db")
	for _, items := range seedBatches() {
		for _, variant := range variants(fields(tree(ttlv.MarshalTTLV(c.message(items...))))) {
			c.survives(t, ttlv.MarshalTTLV(ttlv.Value{Tag: kmip.TagRequestMessage, Value: variant}))
		}
	}
}
