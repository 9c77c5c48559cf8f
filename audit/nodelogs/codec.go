package nodelogs

import (
	"fmt"

	"github.com/klauspost/compress/zstd"
)

// A codec compresses lines for transfer between members before cluster version 9 (RFC 8878). It
// is safe for concurrent use, but runs one call at a time in each direction, which bounds its memory.
type codec struct {
	encoder *zstd.Encoder
	decoder *zstd.Decoder
}

func newCodec() (*codec, error) {
	// TLS and the hash chain make a checksum unnecessary. Even text without repetitions must
	// shrink; see maxLines.
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(maxBatch), zstd.WithEncoderCRC(false), zstd.WithAllLitEntropyCompression(true))
	if err != nil {
		return nil, err
	}
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxLines))
	return &codec{encoder, decoder}, err
}

func (c *codec) compress(lines []byte) []byte {
	return c.encoder.EncodeAll(lines, make([]byte, 0, len(lines)/8))
}

// decompress returns the lines of a response, or none for an empty one. It reuses buf if they fit,
// and refuses more than maxLines.
func (c *codec) decompress(answer, buf []byte) ([]byte, error) {
	lines, err := c.decoder.DecodeAll(answer, buf[:0])
	if err != nil {
		return nil, fmt.Errorf("reading the audit records of another member: %w", err)
	}
	return lines, nil
}
