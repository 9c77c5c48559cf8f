package kmsapi

import (
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/kms"
)

func publicKeyOps() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.GetPublicKeyRequest, wire.GetPublicKeyResponse]{
			Service: serviceName, Name: "GetPublicKey", Stale: true, Encrypts: true,
			Keys: []service.KeyRule[wire.GetPublicKeyRequest]{{
				ID:      func(in *wire.GetPublicKeyRequest) string { return in.KeyId },
				Aliases: true, Action: "kms:GetPublicKey", CrossAccount: true, States: service.Complete,
				Granted: granted[wire.GetPublicKeyRequest](awstypes.GrantGetPublicKey, nil),
			}},
			GrantTokens: func(in *wire.GetPublicKeyRequest) []string { return in.GrantTokens },
			Params:      func(in *wire.GetPublicKeyRequest, p *audit.Params) { p.String("keyId", in.KeyId) },
			Read:        getPublicKey,
		}.Operation(),
	}
}

// getPublicKey returns the stored public key, which needs no check. It refuses a key whose
// material was not imported yet, was deleted or has expired.
func getPublicKey(_ context.Context, r *service.Request, _ *wire.GetPublicKeyRequest) (*wire.GetPublicKeyResponse, error) {
	key := &r.Keys[0]
	if key.State == awstypes.PendingImport || key.ImportExpired(max(r.Now, r.View.Time())) {
		return nil, &awstypes.Error{Code: awstypes.CodeInvalidState, Message: key.ARN + " is pending import."}
	}
	if !key.Spec.Asymmetric() {
		return nil, &awstypes.Error{Code: awstypes.CodeUnsupportedOperation}
	}
	can := algorithmsOf(key.Key)
	return &wire.GetPublicKeyResponse{
		KeyId: &key.ARN, PublicKey: current(r, key).Public,
		CustomerMasterKeySpec: string(key.Spec), KeySpec: string(key.Spec), KeyUsage: string(key.Usage),
		EncryptionAlgorithms: can.encryption, SigningAlgorithms: can.signing,
		KeyAgreementAlgorithms: can.keyAgreement, EncapsulationAlgorithms: can.encapsulation,
	}, nil
}
