package crypto

import (
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// MaxContext is how many bytes the keys and values of an encryption context may
// have together.
const MaxContext = 8192

// ErrContextTooLarge is returned for an encryption context of more than MaxContext bytes. It can be
// sent to the client unchanged.
var ErrContextTooLarge = &awstypes.Error{
	Code:    awstypes.CodeValidation,
	Message: "The encryption context is too large: its keys and values may have at most 8192 bytes together.",
}

// CanonicalContext returns the canonical encoding of an encryption context, which Material.Encrypt
// and Decrypt authenticate: keys in byte order, with each key and value length-prefixed. An empty
// context encodes to no bytes, like an absent one, and different contexts always have different
// encodings. Keys and values are not normalized. It returns ErrContextTooLarge above MaxContext.
func CanonicalContext(context map[string]string) ([]byte, error) {
	if len(context) == 0 {
		return nil, nil
	}
	size := 0
	var few [4]string // most contexts need no allocation for their keys
	keys := few[:0]
	for key, value := range context {
		keys = append(keys, key)
		size += len(key) + len(value)
		if size > MaxContext {
			return nil, ErrContextTooLarge
		}
	}
	out := make([]byte, 0, size+8*len(context))
	slices.Sort(keys)
	for _, key := range keys {
		out = appendField(out, key)
		out = appendField(out, context[key])
	}
	return out, nil
}
