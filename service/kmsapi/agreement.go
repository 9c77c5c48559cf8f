package kmsapi

import (
	"context"
	"errors"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/kms"
)

func (a *api) agreementOps() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.DeriveSharedSecretRequest, wire.DeriveSharedSecretResponse]{
			Service: serviceName, Name: "DeriveSharedSecret", QuotaOf: func(awstypes.KeySpec) service.Quota { return service.QuotaECC },
			Keys: []service.KeyRule[wire.DeriveSharedSecretRequest]{use(awstypes.KeyAgreement, func(in *wire.DeriveSharedSecretRequest) string { return in.KeyId },
				"kms:DeriveSharedSecret", func(in *wire.DeriveSharedSecretRequest, key string) []string {
					return parameter(key, "kms:keyagreementalgorithm", in.KeyAgreementAlgorithm)
				})},
			DryRun:      func(in *wire.DeriveSharedSecretRequest) bool { return isTrue(in.DryRun) },
			GrantTokens: func(in *wire.DeriveSharedSecretRequest) []string { return in.GrantTokens },
			Params: func(in *wire.DeriveSharedSecretRequest, p *audit.Params) {
				p.String("keyId", in.KeyId)
				p.String("keyAgreementAlgorithm", in.KeyAgreementAlgorithm)
			},
			Recipient: func(in *wire.DeriveSharedSecretRequest) []byte { return attestationOf(in.Recipient) },
			Read:      a.deriveSharedSecret,
		}.Operation(),
	}
}

// deriveSharedSecret derives a shared secret from the KMS key and the public key in the request.
// Every public key that is not on the key's curve gets the same error.
func (a *api) deriveSharedSecret(_ context.Context, r *service.Request, in *wire.DeriveSharedSecretRequest) (*wire.DeriveSharedSecretResponse, error) {
	key := &r.Keys[0]
	if err := checkSpec(awstypes.KeyAgreementAlgorithm(in.KeyAgreementAlgorithm), key, key.Spec.KeyAgreementAlgorithms()); err != nil {
		return nil, err
	}
	recipient, err := recipientOf(r, in.Recipient)
	if err != nil {
		return nil, err
	}
	h, err := a.privateKey(r, key)
	if err != nil {
		return nil, err
	}
	defer h.Release()
	secret, err := h.Opened().DeriveSharedSecret(in.PublicKey)
	switch {
	case errors.Is(err, crypto.ErrPublicKey):
		return nil, invalid("")
	case err != nil:
		return nil, err
	}
	secret, sealed, err := sealFor(recipient, secret)
	return &wire.DeriveSharedSecretResponse{
		KeyId: &key.ARN, SharedSecret: secret, CiphertextForRecipient: sealed, KeyAgreementAlgorithm: in.KeyAgreementAlgorithm, KeyOrigin: string(key.Origin),
	}, err
}
