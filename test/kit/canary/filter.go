package canary

import (
	"encoding/binary"
	"math/bits"
)

// Every pattern has at least minSecret bytes. Wherever it occurs, it therefore contains one of the
// words that begin at a multiple of the stride.
const (
	wordSize = 8
	stride   = minSecret - wordSize + 1
)

// A wordFilter is a Bloom filter of a text's words. It rules out most of the hundreds of patterns
// without another pass over the text.
type wordFilter struct {
	set   []uint64
	shift int
}

func sampleWords(text []byte) wordFilter {
	size := bits.Len(uint(4*len(text) + 64))
	f := wordFilter{set: make([]uint64, 1<<size/64), shift: 64 - size}
	for at := 0; at+wordSize <= len(text); at += stride {
		bit := f.bit(text[at:])
		f.set[bit/64] |= 1 << (bit % 64)
	}
	return f
}

func (f wordFilter) bit(word []byte) uint64 {
	return binary.LittleEndian.Uint64(word) * 0x9e3779b97f4a7c15 >> f.shift
}

func (f wordFilter) mayContain(pattern []byte) bool {
	for at := range stride {
		if bit := f.bit(pattern[at:]); f.set[bit/64]&(1<<(bit%64)) != 0 {
			return true
		}
	}
	return false
}
