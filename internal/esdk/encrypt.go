package esdk

import (
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"io"
)

// FrameLength is the size of the frames of a stream. A message can have 2³² − 1
// frames, which is 1 PiB.
const FrameLength = 256 << 10

// maxFramePrefix is the size of the fields before the final frame's ciphertext: the marker, the
// sequence number, the nonce and the length.
const maxFramePrefix = 4 + 4 + nonceSize + 4

// An Encrypter writes one message.
type Encrypter struct {
	Header
	raw  []byte // the header with its tag
	aead cipher.AEAD
}

// NewEncrypter prepares a message under a data key, which the header's keys must wrap.
func NewEncrypter(h Header, dataKey []byte) (*Encrypter, error) {
	aead, commitment, err := deriveKeys(&h, dataKey)
	if err != nil {
		return nil, err
	}
	h.commitment = commitment
	raw, err := h.marshal()
	if err != nil {
		return nil, err
	}
	nonce := nonceOf(0)
	tag := aead.Seal(nil, nonce[:], nil, raw)
	return &Encrypter{Header: h, raw: append(raw, tag...), aead: aead}, nil
}

// Encrypt reads src to its end and writes the message to dst. It works only once, because a second
// message would reuse the nonces. After an error, one read of src may still be pending.
func (e *Encrypter) Encrypt(dst io.Writer, src io.Reader) error {
	aead := e.aead
	if aead == nil {
		return errors.New("esdk: the Encrypter was already used")
	}
	e.aead = nil
	if _, err := dst.Write(e.raw); err != nil {
		return err
	}
	source := &plaintextSource{src: src, frameLength: int(e.FrameLength)}
	return runPipeline(dst, workerCount(int64(e.FrameLength)), func() worker {
		return &encryptWorker{source: source, cipher: frameCipher{aead: aead, messageID: e.MessageID}}
	})
}

// plaintextSource divides a stream into frames.
type plaintextSource struct {
	src         io.Reader
	frameLength int
	sequence    uint32
}

// next reads a frame into buf. The first frame that is not full is the final one.
func (s *plaintextSource) next(buf []byte) (frame, error) {
	s.sequence++
	f := frame{label: labelRegular, sequence: s.sequence}
	// io.ReadFull would not distinguish a short final frame from a source that fails with
	// io.ErrUnexpectedEOF.
	for f.length < s.frameLength {
		n, err := s.src.Read(buf[f.length:s.frameLength])
		f.length += n
		if err == io.EOF {
			f.label = labelFinal
			return f, nil
		}
		if err != nil {
			return f, err
		}
	}
	if f.sequence == finalMarker {
		return f, errors.New("the input exceeds the format's limit of 1 PiB: split it")
	}
	return f, nil
}

// contentOffset leaves room for a frame's prefix, and aligns the content to a cache line. At an
// offset of maxFramePrefix, reading a file took over twice as long on an AMD EPYC.
const contentOffset = 64

// encryptWorker encrypts one frame per batch.
type encryptWorker struct {
	source *plaintextSource
	cipher frameCipher
	frame  frame
	buf    []byte // room for the prefix, the frame's content and the tag
}

func (w *encryptWorker) read() (last bool, err error) {
	if w.buf == nil {
		w.buf = make([]byte, contentOffset+w.source.frameLength+tagSize)
	}
	w.frame, err = w.source.next(w.buf[contentOffset:])
	return w.frame.last(), err
}

func (w *encryptWorker) transform() ([]byte, error) {
	w.cipher.seal(w.frame, w.buf[contentOffset:])
	prefix := appendFramePrefix(make([]byte, 0, maxFramePrefix), w.frame)
	output := w.buf[contentOffset-len(prefix) : contentOffset+w.frame.length+tagSize]
	copy(output, prefix)
	return output, nil
}

func (w *encryptWorker) wipe() { clear(w.buf) }

func appendFramePrefix(b []byte, f frame) []byte {
	if f.last() {
		b = binary.BigEndian.AppendUint32(b, finalMarker)
	}
	b = binary.BigEndian.AppendUint32(b, f.sequence)
	nonce := nonceOf(f.sequence)
	b = append(b, nonce[:]...)
	if f.last() {
		b = binary.BigEndian.AppendUint32(b, uint32(f.length))
	}
	return b
}
