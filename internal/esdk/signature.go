package esdk

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha512"
	"encoding/base64"
	"hash"
	"io"
)

// verifier checks the signature over a message's header and body.
type verifier struct {
	key    *ecdsa.PublicKey
	digest hash.Hash
}

// newVerifier returns nil for an unsigned message. raw is the whole header.
func newVerifier(h *Header, raw []byte) (*verifier, error) {
	encoded, hasKey := h.Context[publicKeyEntry]
	if !h.Suite.IsSigned() {
		if hasKey {
			// Someone who can only decrypt could otherwise reuse a signed message's wrapped key
			// for a forgery.
			return nil, corrupt("it has a verification key but no signature")
		}
		return nil, nil
	}
	curve, digest := elliptic.P384(), sha512.New384
	if suite, ok := format1Suites[h.Suite]; ok {
		curve, digest = suite.curve, suite.kdf
	}
	key := parsePublicKey(curve, encoded)
	if key == nil {
		return nil, corrupt("its verification key is missing or invalid")
	}
	v := &verifier{key: key, digest: digest()}
	v.digest.Write(raw)
	return v, nil
}

// parsePublicKey decodes a compressed point in base64, or returns nil.
func parsePublicKey(curve elliptic.Curve, encoded string) *ecdsa.PublicKey {
	coordinateSize := curve.Params().BitSize / 8
	compressed, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return nil
	}
	x, y := elliptic.UnmarshalCompressed(curve, compressed)
	if x == nil {
		return nil
	}
	point := make([]byte, 1+2*coordinateSize)
	point[0] = 4 // uncompressed
	x.FillBytes(point[1 : 1+coordinateSize])
	y.FillBytes(point[1+coordinateSize:])
	key, err := ecdsa.ParseUncompressedPublicKey(curve, point)
	if err != nil {
		return nil
	}
	return key
}

func (v *verifier) checkFooter(src io.Reader) error {
	r := fieldReader{src: src}
	signature := r.field()
	if r.err != nil {
		return r.err
	}
	if !ecdsa.VerifyASN1(v.key, v.digest.Sum(nil), signature) {
		return corrupt("its signature is invalid")
	}
	return nil
}
