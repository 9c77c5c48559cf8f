package envelope

import (
	"io"

	"github.com/kmsd/kmsd/internal/esdk"
)

// The parts of the message format that this package's callers need.
type (
	Encrypter  = esdk.Encrypter
	Header     = esdk.Header
	WrappedKey = esdk.WrappedKey
)

// The constants of the message format that this package's callers need.
const (
	MaxKeys     = esdk.MaxKeys
	ProviderKMS = esdk.ProviderKMS
	Signed      = esdk.Signed
	Unsigned    = esdk.Unsigned
)

// The reasons for which a message is malformed. They are wrapped with details.
var (
	ErrNotEncrypted = esdk.ErrNotEncrypted
	ErrUnsupported  = esdk.ErrUnsupported
	ErrTruncated    = esdk.ErrTruncated
	ErrCorrupt      = esdk.ErrCorrupt
)

// CheckContext reports whether a message can be written with this encryption context.
func CheckContext(context map[string]string) error { return esdk.CheckContext(context) }

// A Message is an encrypted stream whose header has been read, and which a KMS can unlock.
type Message struct{ *esdk.Message }

// Open reads the header of a message. The caller must not read from src afterward.
func Open(src io.Reader) (*Message, error) {
	m, err := esdk.Open(src)
	if err != nil {
		return nil, err
	}
	return &Message{m}, nil
}
