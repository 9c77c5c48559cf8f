package secretsapi

import (
	"cmp"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
)

// keyUse tells explanations which KMS call reads the current version of a secret, or stores a new one.
func keyUse(r *service.Request, record any, action string) *service.KeyUse {
	s, ok := record.(*fsm.Secret)
	if !ok {
		return nil
	}
	switch _, operation, _ := strings.Cut(action, ":"); operation {
	case "GetSecretValue":
		if v, ok := r.View.SecretVersion(s, s.Holder(fsm.StageCurrent)); ok {
			return decryptionOf(s, v)
		}
	case "PutSecretValue":
		if key := r.KMS(s.Account, s.Region).KeyARN(cmp.Or(s.KeyID, defaultKey)); key != "" {
			return &service.KeyUse{Key: key, Action: "kms:GenerateDataKey", Context: keyContext(s.ARN(), service.NewUUID())}
		}
	}
	return nil
}

// decryptionOf names all keys of a version, because unwrapDataKey accepts any of them.
func decryptionOf(s *fsm.Secret, v *fsm.SecretVersion) *service.KeyUse {
	use := &service.KeyUse{Key: v.Keys[0].KeyARN, Action: "kms:Decrypt", Context: keyContext(s.ARN(), v.ID)}
	for _, key := range v.Keys[1:] {
		use.Fallbacks = append(use.Fallbacks, key.KeyARN)
	}
	return use
}
