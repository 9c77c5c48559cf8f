package crypto

// valueFormat is the first byte of a sealed value.
const valueFormat = 1

// valueLabel separates sealed values from all other uses of a key.
const valueLabel = "kmsd/value/v1"

// SealValue encrypts a secret's value under a 32-byte data key with AES-256-GCM and a random nonce.
// The result is bound to the fields of identity.
func SealValue(dataKey, value []byte, identity ...string) []byte {
	return sealGCM(dataKey, []byte{valueFormat}, value, valueAAD(identity))
}

// OpenValue reverses SealValue. Its only error is ErrCiphertext.
func OpenValue(dataKey, sealed []byte, identity ...string) ([]byte, error) {
	if len(dataKey) != keySize || len(sealed) == 0 || sealed[0] != valueFormat {
		return nil, ErrCiphertext
	}
	value, err := openGCM(dataKey, nil, sealed[1:], valueAAD(identity))
	if err != nil {
		return nil, ErrCiphertext
	}
	return value, nil
}

func valueAAD(identity []string) []byte {
	const typicalSize = 160
	aad := appendField(make([]byte, 0, typicalSize), valueLabel)
	for _, field := range identity {
		aad = appendField(aad, field)
	}
	return aad
}
