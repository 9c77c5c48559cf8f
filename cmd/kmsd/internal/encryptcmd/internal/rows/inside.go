package rows

import (
	"cmp"
	"context"
	"errors"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

var errUnknownKey = errors.New("the ciphertext names no kmsd key of this account and Region: " +
	"pass --from-profile if it is another service's, or else --from-key and --key")

// inside moves rows within one service. It uses ReEncrypt, so it never sees a plaintext.
type inside struct {
	*service
	namedKeys
}

func prepareInside(ctx context.Context, c Config, s *service) (handler, error) {
	keys, err := resolveKeys(ctx, c, s, s)
	if err != nil {
		return nil, err
	}
	if regionOf(keys.from) != regionOf(keys.to) {
		return nil, cli.Usagef("--from-key and --key are in different Regions: pass --from-profile with a profile for the old key")
	}
	return inside{s, keys}.move, nil
}

// move also serves Check, because only ReEncrypt can prove without kms:Decrypt that a row opens.
func (m inside) move(ctx context.Context, r *row) result {
	destination := m.to
	if destination == "" {
		destination = claimedKey(r)
		if found, err := m.hasKey(ctx, destination); !found {
			return result{err: cmp.Or(err, errUnknownKey)}
		}
	}
	in := kmsclient.Input{"CiphertextBlob": r.ciphertext, "DestinationKeyId": destination}
	r.addContext(in, "SourceEncryptionContext")
	r.addContext(in, "DestinationEncryptionContext")
	var out struct {
		CiphertextBlob                                []byte
		SourceKeyId, KeyId                            string
		SourceKeyMaterialId, DestinationKeyMaterialId string
	}
	if err := m.call(ctx, "kms:ReEncrypt", in, &out); err != nil {
		return result{err: m.explain(err, r)}
	}
	sameKey := out.SourceKeyId == out.KeyId
	switch {
	case out.SourceKeyId == "" || len(out.CiphertextBlob) == 0:
		return result{err: errors.New("the response to ReEncrypt is incomplete")}
	case !sameKey && out.SourceKeyId != m.from:
		return underOtherKey(out.SourceKeyId)
	case sameKey && out.SourceKeyMaterialId == out.DestinationKeyMaterialId:
		return result{done: true, key: out.KeyId}
	}
	return result{key: out.SourceKeyId, newKey: out.KeyId, rewrapped: out.CiphertextBlob}
}
