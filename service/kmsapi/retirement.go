package kmsapi

import (
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
)

// checkCiphertextMaterial refuses a caller's ciphertext under retired material. The built-in services are
// exempt: their ciphertexts come from the state, where a holder of the material cannot put one.
func checkCiphertextMaterial(r *service.Request, key *service.Key, materialID string) error {
	if materialID == key.CurrentMaterial || r.ViaService() != "" {
		return nil
	}
	return checkNotRetired(r, key, materialID, "this ciphertext needs it")
}

// checkMaterialToUse refuses a call after which a key would encrypt with retired material. That is possible for
// a key from a backup that predates its rotation. Because of this check, decrypting need not look up the current material.
func checkMaterialToUse(r *service.Request, key *service.Key, materialID string) error {
	return checkNotRetired(r, key, materialID, "the key would encrypt with it")
}

func checkNotRetired(r *service.Request, key *service.Key, materialID, use string) error {
	if _, retired := r.View.Retirement(key.ID, materialID); !retired {
		return nil
	}
	undo := "kmsd key retire-material " + r.View.Primary(key.Key).ARN() + " --material " + materialID + " --undo"
	return &awstypes.Error{
		Code:    awstypes.CodeInvalidState,
		Message: "The key material " + materialID + " of " + key.ARN + " is retired, and " + use + ". Its administrator can undo that: " + undo,
	}
}
