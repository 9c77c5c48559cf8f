package kmsapi

import (
	"slices"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
)

// algorithms lists the algorithms that a key supports, given its spec and usage. Exactly one of the
// lists is non-empty (AWS: KeyMetadata).
type algorithms struct {
	encryption    []string
	signing       []string
	keyAgreement  []string
	mac           []string
	encapsulation []string
}

func algorithmsOf(k *fsm.Key) (a algorithms) {
	switch k.Usage {
	case awstypes.EncryptDecrypt:
		a.encryption = texts(k.Spec.EncryptionAlgorithms())
	case awstypes.SignVerify:
		a.signing = texts(k.Spec.SigningAlgorithms())
	case awstypes.KeyAgreement:
		a.keyAgreement = texts(k.Spec.KeyAgreementAlgorithms())
	case awstypes.GenerateVerifyMac:
		a.mac = texts(k.Spec.MacAlgorithms())
	case awstypes.EncapsulateDecapsulate:
		a.encapsulation = texts(k.Spec.EncapsulationAlgorithms())
	}
	return a
}

func texts[T ~string](list []T) []string {
	out := make([]string, len(list))
	for i, s := range list {
		out[i] = string(s)
	}
	return out
}

// checkSpec rejects an algorithm that the key's spec does not support. The pipeline has already
// checked the key's state and usage.
func checkSpec[T ~string](algorithm T, key *service.Key, have []T) error {
	if slices.Contains(have, algorithm) {
		return nil
	}
	return &awstypes.Error{Code: awstypes.CodeInvalidKeyUsage,
		Message: "Algorithm " + string(algorithm) + " is incompatible with key spec " + string(key.Spec) + "."}
}
