package xksclient

import (
	"bytes"
	"context"
	"slices"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/wire/xks"
)

// Cause is the request metadata, which identifies the KMS call that caused a proxy request
// (appendix B).
type Cause struct {
	Principal  string `json:"awsPrincipalArn,omitempty"`
	KeyARN     string `json:"kmsKeyArn,omitempty"`
	Operation  string `json:"kmsOperation"`
	RequestID  string `json:"kmsRequestId"`
	ViaService string `json:"kmsViaService,omitempty"`
}

// request has the members of all four requests.
type request struct {
	Cause     Cause  `json:"requestMetadata"`
	Plaintext []byte `json:"plaintext,omitempty"`
	Data      []byte `json:"additionalAuthenticatedData,omitempty"`
	Algorithm string `json:"encryptionAlgorithm,omitempty"`
	Integrity string `json:"ciphertextDataIntegrityValueAlgorithm,omitempty"`
	parts
}

// parts is a crypto.External with the protocol's names.
type parts struct {
	Metadata   []byte `json:"ciphertextMetadata,omitempty"`
	IV         []byte `json:"initializationVector,omitempty"`
	Ciphertext []byte `json:"ciphertext,omitempty"`
	Tag        []byte `json:"authenticationTag,omitempty"`
}

const algorithm = "AES_GCM"

func wellFormed(ok bool) error {
	if !ok {
		return Malformed
	}
	return nil
}

// Health returns nil if at least one of the proxy's key managers is active or degraded.
func (c *Client) Health(ctx context.Context, p *Proxy, operation, requestID string) error {
	var out xks.GetHealthStatusResponse
	return c.call(ctx, p, "GetHealthStatus", "/health", &request{Cause: Cause{Operation: operation, RequestID: requestID}}, &out, func() error {
		if out.FleetSize < 1 || len(out.FleetDetails) == 0 || len(out.FleetDetails) > xks.MaxManagers {
			return Malformed
		}
		var verdict error = Unhealthy
		for _, m := range out.FleetDetails {
			switch m.Health {
			case xks.HealthActive, xks.HealthDegraded:
				verdict = nil
			case xks.HealthUnavailable:
			default:
				return Malformed
			}
		}
		return verdict
	})
}

// word matches the key specs, usages and states that are safe to quote in errors.
var word = lazyre.New(`^[\w -]{1,32}$`)

// maxUsages is how many usages a key may have (GetKeyMetadata).
const maxUsages = 10

// Key describes an external key.
func (c *Client) Key(ctx context.Context, p *Proxy, cause Cause, id string) (out xks.GetKeyMetadataResponse, err error) {
	err = c.call(ctx, p, "GetKeyMetadata", "/keys/"+id+"/metadata", &request{Cause: cause}, &out, func() error {
		odd := slices.ContainsFunc(append([]string{out.Spec, out.Status}, out.Usage...), func(w string) bool { return !word.MatchString(w) })
		return wellFormed(!odd && out.Usage != nil && len(out.Usage) <= maxUsages)
	})
	return out, err
}

// Encrypt adds an external key's layer of encryption to a blob that was made with the canonical
// context. It requests the integrity value, with which the proxy guarantees that it can decrypt its
// response. The value covers associated data that is unique to this request, so a response to
// another request is Malformed.
func (c *Client) Encrypt(ctx context.Context, p *Proxy, cause Cause, id string, blob, canonical []byte) (double []byte, err error) {
	var out struct {
		parts
		Integrity []byte `json:"ciphertextDataIntegrityValue"`
	}
	in := &request{Cause: cause, Algorithm: algorithm, Integrity: "SHA_256"}
	in.Plaintext, in.Data = crypto.SplitBlob(blob, canonical)
	err = c.call(ctx, p, "Encrypt", "/keys/"+id+"/encrypt", in, &out, func() error {
		answer := xks.EncryptResponse{Ciphertext: out.Ciphertext, Metadata: out.Metadata, IV: out.IV, Tag: out.Tag}
		ok := bytes.Equal(out.Integrity, answer.IntegrityValue(in.Data))
		if ok {
			double, ok = crypto.DoubleBlob(blob, (*crypto.External)(&out.parts))
		}
		return wellFormed(ok)
	})
	return double, err
}

// Decrypt decrypts the result of crypto.Blob.Outer with an external key. It checks only the
// plaintext's length.
func (c *Client) Decrypt(ctx context.Context, p *Proxy, cause Cause, id string, x *crypto.External, data []byte) ([]byte, error) {
	var out struct {
		Plaintext []byte `json:"plaintext"`
	}
	in := &request{Cause: cause, Algorithm: algorithm, Data: data, parts: parts(*x)}
	err := c.call(ctx, p, "Decrypt", "/keys/"+id+"/decrypt", in, &out, func() error { return wellFormed(len(out.Plaintext) == len(x.Ciphertext)) })
	return out.Plaintext, err
}
