package webidentity

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/json"
	"math/big"

	"github.com/go-jose/go-jose/v4"
)

// Issue returns a token issued by this cluster, in JWS Compact Serialization. The algorithm is
// RS256 or ES384. sign hashes and signs a message as AWS KMS does, so that the private key stays
// with the caller.
func Issue(keyID, algorithm string, payload []byte, sign func(message []byte) ([]byte, error)) (string, error) {
	header, err := json.Marshal(map[string]string{"alg": algorithm, "kid": keyID, "typ": "JWT"})
	if err != nil {
		return "", err
	}
	encode := base64.RawURLEncoding.EncodeToString
	message := encode(header) + "." + encode(payload)
	signature, err := sign([]byte(message))
	if err == nil && algorithm == string(jose.ES384) {
		signature, err = derToJWS(signature)
	}
	if err != nil {
		return "", err
	}
	return message + "." + encode(signature), nil
}

// p384Size is the size of a P-384 scalar, in bytes.
const p384Size = 48

// derToJWS converts a DER ECDSA signature to the JWS form, R followed by S (RFC 7518, section 3.4).
func derToJWS(der []byte) ([]byte, error) {
	var numbers struct{ R, S *big.Int }
	if _, err := asn1.Unmarshal(der, &numbers); err != nil {
		return nil, err
	}
	out := make([]byte, 2*p384Size)
	numbers.R.FillBytes(out[:p384Size])
	numbers.S.FillBytes(out[p384Size:])
	return out, nil
}

// PublicKey returns the members of the JSON Web Key (RFC 7517) for a SubjectPublicKeyInfo.
func PublicKey(keyID, algorithm string, der []byte) (members map[string]string, err error) {
	key, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		return nil, err
	}
	text, err := jose.JSONWebKey{Key: key, KeyID: keyID, Algorithm: algorithm, Use: "sig"}.MarshalJSON()
	if err == nil {
		err = json.Unmarshal(text, &members)
	}
	return members, err
}
