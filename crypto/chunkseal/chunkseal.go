// Package chunkseal seals a text that is longer than a keyring accepts, as a sequence of chunks that
// each have their length in front.
//
// Trust: Open accepts any input. Each chunk is bound to the previous one and to whether it is the last,
// so an attacker without the keyring cannot drop, reorder or combine chunks.
package chunkseal

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
)

const (
	chunkSize  = 64 << 10 // the most that a keyring seals in one call
	lengthSize = 4
)

// Keyring seals and opens one chunk.
type Keyring interface {
	Seal(purpose, id string, plaintext []byte) ([]byte, error)
	Open(purpose, id string, sealed []byte) ([]byte, error)
}

func chunkID(id string, previous []byte, last bool) string {
	return fmt.Sprintf("%x/%x/%t", sha256.Sum256([]byte(id)), sha256.Sum256(previous), last)
}

// Seal encrypts a text, and binds it to a purpose and an ID.
func Seal(k Keyring, purpose, id string, text []byte) (sealed []byte, err error) {
	var chunk []byte
	for last := false; !last; {
		n := min(len(text), chunkSize)
		last = n == len(text)
		if chunk, err = k.Seal(purpose, chunkID(id, chunk, last), text[:n]); err != nil {
			return nil, err
		}
		sealed, text = append(binary.BigEndian.AppendUint32(sealed, uint32(len(chunk))), chunk...), text[n:]
	}
	return sealed, nil
}

// Open reverses Seal.
func Open(k Keyring, purpose, id string, sealed []byte) ([]byte, error) {
	var previous []byte
	text := make([]byte, 0, len(sealed))
	for len(sealed) >= lengthSize {
		end := lengthSize + int(binary.BigEndian.Uint32(sealed))
		if end > len(sealed) {
			break
		}
		chunk, last := sealed[lengthSize:end], end == len(sealed)
		opened, err := k.Open(purpose, chunkID(id, previous, last), chunk)
		if err != nil {
			return nil, err
		}
		if text = append(text, opened...); last {
			return text, nil
		}
		previous, sealed = chunk, sealed[end:]
	}
	return nil, errors.New("chunkseal: the input is truncated")
}
