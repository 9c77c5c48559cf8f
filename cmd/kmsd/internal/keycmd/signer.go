package keycmd

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"fmt"
	"io"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A signer is a crypto.Signer whose private key stays in KMS. With RSA, it uses PKCS #1 v1.5.
type signer struct {
	ctx    context.Context
	client *kmsclient.Client
	arn    string
	public crypto.PublicKey
}

func newSigner(ctx context.Context, client *kmsclient.Client, name string) (*signer, error) {
	key, err := fetchPublicKey(ctx, client, name)
	if err != nil {
		return nil, err
	}
	public, _ := x509.ParsePKIXPublicKey(key.PublicKey) // it fails for secp256k1
	switch public.(type) {
	case *rsa.PublicKey, *ecdsa.PublicKey, ed25519.PublicKey:
		if key.KeyUsage == awstypes.SignVerify {
			return &signer{ctx, client, key.KeyId, public}, nil
		}
	}
	return nil, fmt.Errorf("%q is %s for %s, but this needs a signing key of RSA, a NIST curve or Ed25519\n"+
		"Create one: kmsd key create NAME --type signing", name, key.KeySpec, key.KeyUsage)
}

// Public implements crypto.Signer.
func (s *signer) Public() crypto.PublicKey { return s.public }

// Sign implements crypto.Signer.
func (s *signer) Sign(_ io.Reader, data []byte, _ crypto.SignerOpts) ([]byte, error) {
	m := message{"ED25519_SHA_512", "RAW", data}
	switch s.public.(type) {
	case *rsa.PublicKey:
		m.algorithm, m.kind = awstypes.SigningAlgorithm(fmt.Sprint("RSASSA_PKCS1_V1_5_SHA_", 8*len(data))), "DIGEST"
	case *ecdsa.PublicKey:
		m.algorithm, m.kind = awstypes.SigningAlgorithm(fmt.Sprint("ECDSA_SHA_", 8*len(data))), "DIGEST"
	}
	if len(data) > maxRawMessage {
		return nil, fmt.Errorf("an Ed25519 key signs at most 4,096 bytes, and this has %d: use a P-256 key", len(data))
	}
	return m.sign(s.ctx, s.client, s.arn)
}

func (m message) sign(ctx context.Context, client *kmsclient.Client, arn string) ([]byte, error) {
	var out struct{ Signature []byte }
	err := client.Call(ctx, "kms:Sign", input{"KeyId": arn, "SigningAlgorithm": m.algorithm, "MessageType": m.kind, "Message": m.data}, &out)
	return out.Signature, err
}
