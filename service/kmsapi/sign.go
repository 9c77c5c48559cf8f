package kmsapi

import (
	"cmp"
	"context"
	"errors"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/kms"
)

func (a *api) signOps() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.SignRequest, wire.SignResponse]{
			Service: serviceName, Name: "Sign", QuotaOf: service.QuotaOfKey,
			Keys: []service.KeyRule[wire.SignRequest]{use(awstypes.SignVerify, func(in *wire.SignRequest) string { return in.KeyId }, "kms:Sign",
				func(in *wire.SignRequest, key string) []string {
					return signing(key, in.SigningAlgorithm, in.MessageType)
				})},
			DryRun:      func(in *wire.SignRequest) bool { return isTrue(in.DryRun) },
			GrantTokens: func(in *wire.SignRequest) []string { return in.GrantTokens },
			Params: func(in *wire.SignRequest, p *audit.Params) {
				signingParams(p, in.KeyId, in.MessageType, in.SigningAlgorithm)
			},
			Read: a.sign,
		}.Operation(),
		service.Op[wire.VerifyRequest, wire.VerifyResponse]{
			Service: serviceName, Name: "Verify", QuotaOf: service.QuotaOfKey, Stale: true,
			Keys: []service.KeyRule[wire.VerifyRequest]{use(awstypes.SignVerify, func(in *wire.VerifyRequest) string { return in.KeyId }, "kms:Verify",
				func(in *wire.VerifyRequest, key string) []string {
					return signing(key, in.SigningAlgorithm, in.MessageType)
				})},
			DryRun:      func(in *wire.VerifyRequest) bool { return isTrue(in.DryRun) },
			GrantTokens: func(in *wire.VerifyRequest) []string { return in.GrantTokens },
			Params: func(in *wire.VerifyRequest, p *audit.Params) {
				signingParams(p, in.KeyId, in.MessageType, in.SigningAlgorithm)
			},
			Read: a.verify,
		}.Operation(),
	}
}

// messageType is the message type of a request, by default RAW.
func messageType(sent string) awstypes.MessageType {
	return cmp.Or(awstypes.MessageType(sent), awstypes.MessageRaw)
}

func signingParams(p *audit.Params, keyID, sent, algorithm string) {
	p.String("keyId", keyID)
	p.String("messageType", string(messageType(sent)))
	p.String("signingAlgorithm", algorithm)
}

func (a *api) sign(_ context.Context, r *service.Request, in *wire.SignRequest) (*wire.SignResponse, error) {
	key, algorithm := &r.Keys[0], awstypes.SigningAlgorithm(in.SigningAlgorithm)
	if err := checkSpec(algorithm, key, key.Spec.SigningAlgorithms()); err != nil {
		return nil, err
	}
	h, err := a.privateKey(r, key)
	if err != nil {
		return nil, err
	}
	defer h.Release()
	kind := messageType(in.MessageType)
	signature, err := h.Opened().Sign(algorithm, kind, in.Message)
	if err != nil {
		return nil, signingError(err, key, algorithm, kind)
	}
	return &wire.SignResponse{KeyId: &key.ARN, Signature: signature, SigningAlgorithm: in.SigningAlgorithm}, nil
}

// verify succeeds only for valid signatures. All others give the same error (AWS: Verify).
func (a *api) verify(_ context.Context, r *service.Request, in *wire.VerifyRequest) (*wire.VerifyResponse, error) {
	key, algorithm := &r.Keys[0], awstypes.SigningAlgorithm(in.SigningAlgorithm)
	if err := checkSpec(algorithm, key, key.Spec.SigningAlgorithms()); err != nil {
		return nil, err
	}
	h, err := a.publicKey(r, key)
	if err != nil {
		return nil, err
	}
	defer h.Release()
	kind := messageType(in.MessageType)
	if err := h.Opened().Verify(algorithm, kind, in.Message, in.Signature); err != nil {
		return nil, signingError(err, key, algorithm, kind)
	}
	return &wire.VerifyResponse{KeyId: &key.ARN, SignatureValid: new(true), SigningAlgorithm: in.SigningAlgorithm}, nil
}

// signingError converts an error from package crypto into the error for the client.
func signingError(err error, key *service.Key, algorithm awstypes.SigningAlgorithm, kind awstypes.MessageType) error {
	switch {
	case errors.Is(err, crypto.ErrMessageType):
		with := "algorithm " + string(algorithm)
		if algorithm == awstypes.MLDSAShake256 {
			with = "key spec " + string(key.Spec)
		}
		return invalid("Message type " + string(kind) + " is incompatible with " + with + ".")
	case errors.Is(err, crypto.ErrMessageLength):
		return invalid("Digest is invalid length for algorithm " + string(algorithm) + ".")
	case errors.Is(err, crypto.ErrSignature):
		return &awstypes.Error{Code: awstypes.CodeKMSInvalidSignature}
	}
	return err
}
