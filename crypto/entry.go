package crypto

import (
	"cmp"
	"encoding/binary"
	"fmt"
)

// MaxEntry is the largest sealed log entry in bytes.
const MaxEntry = 256 << 10

const (
	entryInfo     = "kmsd/entry/v1"
	entryFormat   = 1
	entryHeadSize = 1 + 4 + 2 + 1 + reqKeySize + 4 + saltSize
	reqKeySize    = 16

	// EntryOverhead is how much larger than its body a sealed entry is, in bytes.
	EntryOverhead = entryHeadSize + nonceSize + tagSize
)

// EntryHeader is the unencrypted part of a log entry. It has what is needed to choose the key, to
// reject an entry from a later version, and to describe an undecodable entry in an error.
type EntryHeader struct {
	ClusterVersion uint32
	Type           uint16 // the command's type and version, as in fsm
	Version        uint8
	ReqKey         [reqKeySize]byte
	Term           uint32 // the keyring term; SealEntry overwrites it
}

// SealEntry seals the body of a command for the log: format ‖ header ‖ salt ‖ nonce ‖
// ciphertext ‖ tag. Everything before the nonce, the cluster ID and the restore epoch are
// authenticated. Before the first Load it uses term 0, which is meant only for the cluster's first
// entry. A caller that opens an entry of term 0 must check that it is that entry. SealEntry returns
// ErrTooLarge if the result would exceed MaxEntry.
func (k *Keyring) SealEntry(h EntryHeader, body []byte) ([]byte, error) {
	if len(body) > MaxEntry-EntryOverhead {
		return nil, fmt.Errorf("sealing a log entry of %d bytes: %w", len(body), ErrTooLarge)
	}
	t := k.terms.Load().current
	t.seals.Add(1)
	h.Term = t.number
	out := h.append(make([]byte, 0, EntryOverhead+len(body)))
	out = append(out, Random(saltSize)...)
	key := deriveKey(t.key.Bytes(), out[entryHeadSize-saltSize:], entryInfo, keySize)
	defer Wipe(key)
	if err := k.verifyTerm(t); err != nil {
		return nil, err
	}
	return sealGCM(key, out, body, k.entryAAD(out)), nil
}

// OpenEntry reverses SealEntry. On an error it still returns as much of the header as it could
// read, for use in messages, but the header is then unauthenticated. It returns ErrUnknownTerm,
// ErrDamaged, or ErrOpen for any other failure.
func (k *Keyring) OpenEntry(data []byte) (EntryHeader, []byte, error) {
	h, head, box, err := parseEntry(data)
	if err != nil {
		return h, nil, err
	}
	terms, err := k.candidates(h.Term)
	if err != nil {
		return h, nil, fmt.Errorf("opening a log entry: %w", err)
	}
	for _, t := range terms {
		key := deriveKey(t.key.Bytes(), head[entryHeadSize-saltSize:], entryInfo, keySize)
		body, err := openGCM(key, nil, box, k.entryAAD(head))
		Wipe(key)
		if err == nil {
			return h, body, nil
		}
	}
	return h, nil, cmp.Or(k.Verify(), ErrOpen)
}

func parseEntry(data []byte) (h EntryHeader, head, box []byte, err error) {
	if len(data) < EntryOverhead || len(data) > MaxEntry || data[0] != entryFormat {
		return h, nil, nil, ErrOpen
	}
	h.ClusterVersion = binary.BigEndian.Uint32(data[1:])
	h.Type = binary.BigEndian.Uint16(data[5:])
	h.Version = data[7]
	h.ReqKey = [reqKeySize]byte(data[8:])
	h.Term = binary.BigEndian.Uint32(data[8+reqKeySize:])
	return h, data[:entryHeadSize], data[entryHeadSize:], nil
}

// append encodes the entry's header up to, but not including, the salt.
func (h *EntryHeader) append(dst []byte) []byte {
	dst = append(dst, entryFormat)
	dst = binary.BigEndian.AppendUint32(dst, h.ClusterVersion)
	dst = binary.BigEndian.AppendUint16(dst, h.Type)
	dst = append(dst, h.Version)
	dst = append(dst, h.ReqKey[:]...)
	return binary.BigEndian.AppendUint32(dst, h.Term)
}

func (k *Keyring) entryAAD(head []byte) []byte {
	aad := appendField(make([]byte, 0, 160), entryInfo)
	aad = appendField(aad, head)
	aad = appendField(aad, k.clusterID)
	return binary.BigEndian.AppendUint64(aad, k.epoch.Load())
}
