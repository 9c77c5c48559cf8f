package kmipapi

import (
	"context"
	"errors"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
)

// keyPairs creates key pairs.
type keyPairs struct {
	generate func(awstypes.KeySpec) (secret, public []byte, err error) // nil means crypto.GenerateKey
}

// A pairKind is an algorithm with a length.
type pairKind struct {
	algorithm kmip.CryptographicAlgorithm
	length    int32
}

var (
	rsaSpecs     = map[int32]awstypes.KeySpec{2048: awstypes.RSA2048, 3072: awstypes.RSA3072, 4096: awstypes.RSA4096}
	eccSpecs     = map[int32]awstypes.KeySpec{256: awstypes.ECCNistP256, 384: awstypes.ECCNistP384, 521: awstypes.ECCNistP521}
	curveLengths = map[kmip.RecommendedCurve]int32{
		kmip.RecommendedCurveP_256: 256, kmip.RecommendedCurveP_384: 384, kmip.RecommendedCurveP_521: 521,
	}
)

func kindOf(attributes []kmip.Attribute) pairKind {
	kind := pairKind{
		firstValue[kmip.CryptographicAlgorithm](attributes, kmip.AttributeNameCryptographicAlgorithm),
		firstValue[int32](attributes, kmip.AttributeNameCryptographicLength),
	}
	domain := firstValue[kmip.CryptographicDomainParameters](attributes, kmip.AttributeNameCryptographicDomainParameters)
	if domain.RecommendedCurve != 0 {
		kind.length = curveLengths[domain.RecommendedCurve]
	}
	return kind
}

// spec returns "" for a kind that cannot be generated.
func (k pairKind) spec() awstypes.KeySpec {
	switch k.algorithm {
	case kmip.CryptographicAlgorithmRSA:
		return rsaSpecs[k.length]
	case kmip.CryptographicAlgorithmEC, kmip.CryptographicAlgorithmECDSA, kmip.CryptographicAlgorithmECDH:
		return eccSpecs[k.length]
	}
	return ""
}

func (p keyPairs) create(ctx context.Context, r *service.Request, in *request[payloads.CreateKeyPairRequestPayload]) (fsm.Args, *response, error) {
	private, privateErr := merge(in.payload.CommonTemplateAttribute, in.payload.PrivateKeyTemplateAttribute)
	public, publicErr := merge(in.payload.CommonTemplateAttribute, in.payload.PublicKeyTemplateAttribute)
	if err := errors.Join(privateErr, publicErr); err != nil {
		return nil, nil, err
	}
	kind := kindOf(private)
	if kind.spec() == "" || kind != kindOf(public) {
		return nil, nil, invalidField("Both keys must be RSA with 2048, 3072 or 4096 bits, or on the curve P-256, P-384 or P-521.")
	}
	values, err := service.Heavy(ctx, r, func() ([2]kmip.Object, error) { return p.newPair(kind) })
	if err != nil {
		return nil, nil, err
	}
	privateID, publicID := newID(r, 0), newID(r, 1)
	command, err := store(ctx, r, r.KMIPClient(),
		draft{value: values[0], attributes: append(private, link(kmip.LinkTypePublicKeyLink, publicID)), generated: true},
		draft{value: values[1], attributes: append(public, link(kmip.LinkTypePrivateKeyLink, privateID)), generated: true})
	r.Record.ResponseElements.String("publicKeyUniqueIdentifier", publicID)
	return command, respondWithPair(privateID, publicID), err
}

// newPair returns a private and a public key: in PKCS #1 for RSA, and otherwise in PKCS #8 and X.509.
func (p keyPairs) newPair(kind pairKind) (pair [2]kmip.Object, err error) {
	if p.generate == nil {
		p.generate = crypto.GenerateKey
	}
	secret, public, err := p.generate(kind.spec())
	if err != nil {
		return pair, err
	}
	pair[0] = &kmip.PrivateKey{KeyBlock: newKeyBlock(kmip.KeyFormatTypePKCS_8, kmip.KeyMaterial{Bytes: &secret}, kind.algorithm, kind.length)}
	pair[1] = &kmip.PublicKey{KeyBlock: newKeyBlock(kmip.KeyFormatTypeX_509, kmip.KeyMaterial{Bytes: &public}, kind.algorithm, kind.length)}
	if kind.algorithm != kmip.CryptographicAlgorithmRSA {
		return pair, nil
	}
	defer crypto.Wipe(secret)
	return pair, errors.Join(convert(pair[0], kmip.KeyFormatTypePKCS_1), convert(pair[1], kmip.KeyFormatTypePKCS_1))
}

func link(kind kmip.LinkType, id string) kmip.Attribute {
	return kmip.Attribute{AttributeName: kmip.AttributeNameLink, AttributeValue: kmip.Link{LinkType: kind, LinkedObjectIdentifier: id}}
}

func respondWithPair(privateID, publicID string) *response {
	return respond(newest, &payloads.CreateKeyPairResponsePayload{PrivateKeyUniqueIdentifier: privateID, PublicKeyUniqueIdentifier: publicID})
}

func repeatCreateKeyPair(_ *service.Request, once *fsm.IdempotencyRecord) (*response, error) {
	return respondWithPair(once.IDs[0], once.IDs[1]), nil
}
