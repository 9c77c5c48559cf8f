package esdk

import (
	"bufio"
	"crypto/cipher"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"io"
)

// batchSize is how much of a body a worker takes at a time, unless one frame is larger.
const batchSize = FrameLength

// readBufferSize is small, so that most of a large frame bypasses the buffer.
const readBufferSize = 16 << 10

// A Message is an encrypted stream whose header has been read.
type Message struct {
	Header
	// Base64 is set if the stream is in that encoding, as from aws-encryption-cli --encode.
	Base64   bool
	src      *bufio.Reader
	raw      []byte    // the header with its tag
	verifier *verifier // nil if the message is unsigned
	aead     cipher.AEAD
}

// Open reads the header of a message. The caller must not read from src afterward.
func Open(src io.Reader) (*Message, error) {
	m := &Message{src: bufio.NewReaderSize(src, readBufferSize)}
	magic, err := m.src.Peek(magicSize)
	if m.Base64 = err == nil && beginsInBase64(m.src); m.Base64 {
		m.src = bufio.NewReaderSize(base64.NewDecoder(base64.StdEncoding, &standardBase64{src: m.src}), readBufferSize)
		magic, err = m.src.Peek(magicSize)
	}
	if err != nil && err != io.EOF {
		return nil, err
	}
	if err := checkFormat(magic); err != nil {
		return nil, err
	}
	r := fieldReader{src: m.src}
	if magic[0] == formatVersion {
		m.Header = r.header()
	} else {
		m.Header = r.format1Header()
	}
	r.bytes(tagSize)
	if r.err != nil {
		return nil, r.err
	}
	m.raw = r.raw
	if m.verifier, err = newVerifier(&m.Header, m.raw); err != nil {
		return nil, err
	}
	return m, nil
}

// Authenticate checks the header against the data key, and prepares the message for Decrypt.
func (m *Message) Authenticate(dataKey []byte) error {
	if m.Suite.IsFormat1() {
		return m.authenticateFormat1(dataKey)
	}
	aead, commitment, err := deriveKeys(&m.Header, dataKey)
	if err != nil {
		return err
	}
	if subtle.ConstantTimeCompare(commitment, m.commitment) != 1 {
		return corrupt("its data key does not match the key commitment")
	}
	nonce, tagAt := nonceOf(0), len(m.raw)-tagSize
	if _, err := aead.Open(nil, nonce[:], m.raw[tagAt:], m.raw[:tagAt]); err != nil {
		return corrupt("its header fails authentication")
	}
	m.aead = aead
	return nil
}

// Decrypt writes the plaintext of an unlocked message to dst. The output is unverified until
// Decrypt returns nil. The last frame with any plaintext is written only after the signature and
// the end of the input have been checked, so a refused message never yields its whole plaintext.
// After an error, one read of the source may still be pending.
func (m *Message) Decrypt(dst io.Writer) error {
	aead := m.aead
	if aead == nil {
		return errors.New("esdk: the Message is locked or was already decrypted")
	}
	m.aead = nil
	body := newBodyReader(m)
	if err := body.advance(); err != nil {
		return err
	}
	// No frame is longer than the first. The second tag is that of an empty final frame.
	size := body.next.length + 2*tagSize
	if !body.next.last() {
		size = max(size, batchSize)
	}
	return runPipeline(dst, workerCount(int64(size)), func() worker {
		return &decryptWorker{body: body, size: size, cipher: frameCipher{aead: aead, messageID: m.MessageID}}
	})
}

// decryptWorker decrypts as many frames per batch as fit its buffer.
type decryptWorker struct {
	body   *bodyReader
	cipher frameCipher
	size   int
	buf    []byte // the ciphertext and tag of each frame
	// The batch runs from first to end. The frames between them are like first.
	first, end frame
}

func (w *decryptWorker) read() (last bool, err error) {
	if w.buf == nil {
		w.buf = make([]byte, w.size)
	}
	w.first = w.body.next
	for free := w.buf; ; {
		w.end = w.body.next
		if w.body.format1 {
			w.cipher.stored = append(w.cipher.stored, w.body.nonce)
		}
		size := w.end.length + tagSize
		if err := readFull(w.body.content, free[:size]); err != nil {
			return false, err
		}
		free = free[size:]
		if w.end.last() {
			return true, w.body.finish()
		}
		if err := w.body.advance(); err != nil {
			return false, err
		}
		// An empty final frame always joins the batch, which is thus held back until finish.
		if length := w.body.next.length; length > 0 && length+2*tagSize > len(free) {
			return false, nil
		}
	}
}

func (w *decryptWorker) transform() ([]byte, error) {
	read, written := 0, 0
	for f := w.first; ; f.sequence++ {
		if f.sequence == w.end.sequence {
			f = w.end
		}
		plaintext, err := w.cipher.open(f, w.buf[read:])
		if err != nil {
			return nil, err
		}
		if written != read { // close the gaps that the tags leave
			copy(w.buf[written:], plaintext)
		}
		read += f.length + tagSize
		written += f.length
		if f == w.end {
			return w.buf[:written], nil
		}
	}
}

func (w *decryptWorker) wipe() { clear(w.buf) }
