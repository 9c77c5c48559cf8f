package raftstore

import (
	"bytes"
	"hash/crc32"
	"math/bits"
)

// repairFrame returns the entries of the frame at the start of pages if exactly one of its bits is
// flipped, and otherwise nil. The last append would else pass for a torn write and be dropped, although
// it was acknowledged.
func repairFrame(pages, id []byte) []byte {
	if bytes.HasPrefix(pages, zeroPage[:frameHead]) {
		return nil
	}
	size := bigEndian.Uint32(pages[4:])
	for bit := range 33 { // the last round leaves the length as it is
		if entries := repairEntries(pages, id, size^(1<<bit)); entries != nil {
			return entries
		}
	}
	return nil
}

// repairEntries is repairFrame for a given length of the entries.
func repairEntries(pages, id []byte, size uint32) []byte {
	end := frameHead + int(size)
	if size == 0 || end+frameTail > len(pages) {
		return nil
	}
	body := append(bigEndian.AppendUint32(nil, size), pages[frameHead:end]...)
	entries, syndrome := body[4:], bigEndian.Uint32(pages)^checksum(id, body)
	if bits.OnesCount32(syndrome) > 1 && (size != bigEndian.Uint32(pages[4:]) || !flipBack(entries, syndrome)) {
		return nil
	}
	if crc32.ChecksumIEEE(entries) != bigEndian.Uint32(pages[end:]) {
		return nil
	}
	return entries
}

// flipBack flips the bit of data that changes its CRC-32C by syndrome, and reports whether there is one.
// A CRC is linear, so a bit's effect depends only on its distance from the end.
func flipBack(data []byte, syndrome uint32) bool {
	effect := uint32(1)
	for bit := 8*len(data) - 1; bit >= 0; bit-- {
		effect = effect>>1 ^ crc32.Castagnoli*(effect&1)
		if effect == syndrome {
			data[bit/8] ^= 1 << (bit % 8)
			return true
		}
	}
	return false
}
