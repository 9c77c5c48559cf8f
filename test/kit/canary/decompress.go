package canary

import (
	"bytes"
	"compress/gzip"
	"io"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// decompress returns the content of a compressed file up to any damage, such as an end that a crash
// has torn. It returns nil for other files.
func decompress(path string, data []byte) (text []byte) {
	switch name := filepath.Base(path); {
	case strings.Contains(name, ".zst"): // also .zst.torn
		r, _ := zstd.NewReader(bytes.NewReader(data), zstd.WithDecoderConcurrency(1)) // the option is valid
		defer r.Close()
		text, _ = io.ReadAll(r)
	case strings.Contains(name, ".gz"):
		if r, err := gzip.NewReader(bytes.NewReader(data)); err == nil {
			text, _ = io.ReadAll(r)
		}
	}
	return text
}
