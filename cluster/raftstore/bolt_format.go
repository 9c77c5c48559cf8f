package raftstore

import (
	"bytes"
	"hash/crc32"
	"slices"

	"github.com/hashicorp/raft"
)

// raft-boltdb has no checksums, so they are stored in places that Raft and earlier releases ignore.
// Numbers are big-endian, and checksums are CRC-32C.
//
//	trailer of an entry's Extensions: checksum of the entry 4 ‖ entryMark
//	variable varDigest:               transaction ID 8 ‖ sum over entries and variables 4 ‖ their checksum 4
//
// The digest reveals a changed variable, and missing or outdated entries. It follows a write in a
// transaction of its own, and applies only if that is the file's last. Otherwise the process has crashed
// between the two, or an earlier release has written the file since.
const (
	bucketLogs = "logs"
	bucketVars = "conf"
	// bucketMark is empty. An earlier release's Rewrite drops it, but copies the digest to a file in which
	// its transaction ID has no meaning.
	bucketMark = "checked"
	varDigest  = "Digest"
	digestSize = 8 + 4 + 4
	entryMark  = "\xc1kmsdcrc"
)

func trailer(log *raft.Log) []byte {
	return append(bigEndian.AppendUint32(nil, crc32.Checksum(appendEntry(nil, log), castagnoli)), entryMark...)
}

func withTrailer(log raft.Log) *raft.Log {
	log.Extensions = slices.Concat(log.Extensions, trailer(&log))
	return &log
}

// stripTrailer undoes withTrailer, and reports whether the entry is intact or has no trailer.
func stripTrailer(log *raft.Log) bool {
	stored := log.Extensions
	at := len(stored) - len(entryMark) - 4
	if at < 0 || !bytes.HasSuffix(stored, []byte(entryMark)) {
		return true
	}
	log.Extensions = append([]byte(nil), stored[:at]...)
	return bytes.Equal(stored[at:], trailer(log))
}

// contents summarizes raft.db.
type contents struct {
	txid     uint64 // of the last transaction
	vars     map[string][]byte
	entries  map[uint64]uint32 // checksums, by index
	entrySum uint32
	marked   bool   // the file had bucketMark when it was checked
	stored   []byte // its varDigest at that time
}

// addEntry takes the encoded entry, or a part with its trailer. Only the trailer counts if there is one,
// so that damage to an entry that is no longer needed does not condemn the whole file.
func (c *contents) addEntry(index uint64, encoded []byte) {
	if at := bytes.LastIndex(encoded, []byte(entryMark)); at >= 4 {
		encoded = encoded[at-4 : at]
	}
	sum := checksum(bigEndian.AppendUint64(nil, index), encoded)
	c.entrySum += sum - c.entries[index]
	c.entries[index] = sum
}

func (c *contents) removeEntries(first, last uint64) {
	for index, sum := range c.entries {
		if first <= index && index <= last {
			c.entrySum -= sum
			delete(c.entries, index)
		}
	}
}

// digest returns the value of varDigest for a transaction.
func (c *contents) digest(txid uint64) []byte {
	sum := c.entrySum
	for name, value := range c.vars {
		sum += checksum(append([]byte(name), '='), value)
	}
	b := bigEndian.AppendUint32(bigEndian.AppendUint64(nil, txid), sum)
	return bigEndian.AppendUint32(b, checksum(nil, b))
}

// matches reports whether the stored digest is correct or does not apply.
func (c *contents) matches() bool {
	if !c.marked || c.stored == nil {
		return true
	}
	if len(c.stored) != digestSize || bigEndian.Uint32(c.stored[digestSize-4:]) != checksum(nil, c.stored[:digestSize-4]) {
		return false
	}
	return bigEndian.Uint64(c.stored) != c.txid || bytes.Equal(c.stored, c.digest(c.txid))
}
