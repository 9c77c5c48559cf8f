package esdk

import (
	"bufio"
	"encoding/binary"
	"io"
)

// MaxFrameLength bounds the memory for decryption: a frame must be complete before it can be
// authenticated. The SDKs write frames of 4 KiB by default.
const MaxFrameLength = 4 << 20

// bodyReader parses what follows the header.
type bodyReader struct {
	src         *bufio.Reader
	content     io.Reader // src, through the signature's hash if there is one
	verifier    *verifier
	frameLength uint32
	format1     bool
	// next is the frame whose ciphertext comes next in content.
	next    frame
	nonce   [nonceSize]byte
	scratch [maxFramePrefix]byte
}

func newBodyReader(m *Message) *bodyReader {
	b := &bodyReader{src: m.src, content: m.src, verifier: m.verifier, frameLength: m.FrameLength, format1: m.Suite.IsFormat1()}
	if b.verifier != nil {
		b.content = io.TeeReader(b.src, b.verifier.digest)
	}
	return b
}

// advance reads the fields before the next frame's ciphertext, and sets b.next.
func (b *bodyReader) advance() error {
	if b.frameLength == 0 {
		return b.advanceUnframed()
	}
	prefix := b.scratch[:4+nonceSize]
	if err := readFull(b.content, prefix); err != nil {
		return err
	}
	label, length := labelRegular, b.frameLength
	if binary.BigEndian.Uint32(prefix) == finalMarker {
		if err := readFull(b.content, b.scratch[len(prefix):]); err != nil {
			return err
		}
		prefix = b.scratch[4:]
		label, length = labelFinal, binary.BigEndian.Uint32(prefix[4+nonceSize:])
	}
	if found, want := binary.BigEndian.Uint32(prefix), b.next.sequence+1; found != want {
		return corrupt("frame %d is in the place of frame %d", found, want)
	}
	if length > b.frameLength {
		return corrupt("the final frame exceeds the frame length")
	}
	return b.accept(label, prefix[4:4+nonceSize], uint64(length))
}

func (b *bodyReader) advanceUnframed() error {
	prefix := b.scratch[:nonceSize+8]
	if err := readFull(b.content, prefix); err != nil {
		return err
	}
	return b.accept(labelUnframed, prefix[:nonceSize], binary.BigEndian.Uint64(prefix[nonceSize:]))
}

func (b *bodyReader) accept(label string, nonce []byte, length uint64) error {
	sequence := b.next.sequence + 1
	if b.nonce = [nonceSize]byte(nonce); !b.format1 && b.nonce != nonceOf(sequence) {
		return corrupt("frame %d has the wrong nonce", sequence)
	}
	if length > MaxFrameLength {
		return Unsupported("it has a frame or unframed body of %d bytes, and the limit is %d MiB", length, MaxFrameLength>>20)
	}
	b.next = frame{label: label, sequence: sequence, length: int(length)}
	return nil
}

// finish checks what follows the last frame: the signature, if any, and the end of the input.
func (b *bodyReader) finish() error {
	if b.verifier != nil {
		if err := b.verifier.checkFooter(b.src); err != nil {
			return err
		}
	}
	switch _, err := b.src.ReadByte(); err {
	case io.EOF:
		return nil
	case nil:
		return corrupt("data follows the end of the message")
	default:
		return err
	}
}
