package raftstore

import (
	"bytes"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

// raft.db has the layout of hashicorp/raft-boltdb, which earlier releases use, and checksums in places
// that it ignores. Numbers are big-endian, and checksums are CRC-32C.
//
//	bucket logs:   index 8 → entry in MessagePack ‖ its checksum 4 ‖ entryMark
//	bucket conf:   a variable's name → its value
//	bucket digest: keyDigest → transaction ID 8 ‖ digest 4 ‖ their checksum 4
//
// The digest is the sum of recordSum over logs and conf. If the transaction ID is not the file's last, an
// earlier release has written the file since, and the digest does not apply.
const (
	bucketLogs   = "logs"
	bucketVars   = "conf"
	bucketDigest = "digest"
	keyDigest    = "sum"
	digestSize   = 8 + 4 + 4
	entryMark    = "\xc1kmsdcrc"
	trailerSize  = 4 + len(entryMark)
)

var msgpack codec.MsgpackHandle

func indexKey(index uint64) []byte { return bigEndian.AppendUint64(nil, index) }

func appendChecksum(b []byte) []byte { return bigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)) }

func hasChecksum(b []byte) bool {
	return bigEndian.Uint32(b[len(b)-4:]) == crc32.Checksum(b[:len(b)-4], castagnoli)
}

func hasTrailer(value []byte) bool {
	return len(value) >= trailerSize && bytes.HasSuffix(value, []byte(entryMark))
}

// recordSum covers only the trailer of an entry that has one. Damage to an entry that is no longer needed
// then does not condemn the whole file.
func recordSum(key, value []byte) uint32 {
	if hasTrailer(value) {
		value = value[len(value)-trailerSize:]
	}
	return checksum(key, value)
}

func encodeDigest(txid uint64, digest uint32) []byte {
	return appendChecksum(bigEndian.AppendUint32(bigEndian.AppendUint64(nil, txid), digest))
}

func encodeLog(log *raft.Log) ([]byte, error) {
	var value []byte
	err := codec.NewEncoderBytes(&value, &msgpack).Encode(log)
	return append(appendChecksum(value), entryMark...), err
}

func decodeLog(index uint64, value []byte, log *raft.Log) error {
	*log = raft.Log{}
	intact := !hasTrailer(value) || hasChecksum(value[:len(value)-len(entryMark)])
	if !intact || codec.NewDecoder(bytes.NewReader(value), &msgpack).Decode(log) != nil || log.Index != index {
		return fmt.Errorf("entry %d in %s: %w", index, fileName, ErrDamaged)
	}
	return nil
}
