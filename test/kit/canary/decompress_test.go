package canary_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/kmsd/kmsd/test/kit/canary"
)

// A secret is found in a compressed file, even after a skippable frame and before a torn end.
func TestCompressedFilesAreSearched(t *testing.T) {
	t.Parallel()
	text := []byte(secret[:10] + strings.Repeat("filler ", 100) + secret)
	var gz bytes.Buffer
	w := gzip.NewWriter(&gz)
	_, err := w.Write(text)
	check(t, errors.Join(err, w.Close()))
	encoder, err := zstd.NewWriter(nil)
	check(t, err)
	frame := encoder.EncodeAll(text, nil)
	skippable := []byte{0x5b, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 0}
	for name, data := range map[string][]byte{"log.gz": gz.Bytes(), "log.zst": slices.Concat(skippable, frame, frame[:9])} {
		path := filepath.Join(t.TempDir(), name)
		check(t, os.WriteFile(path, data, 0o600))
		found, _, err := canary.SearchFiles(filepath.Dir(path), every, canary.Canary{Name: "it", Secret: []byte(secret)})
		check(t, err)
		if !has(found, canary.Finding{Where: "the decompressed " + path, Offset: 710, Canary: "it", Form: "raw"}) {
			t.Errorf("%s: found %v", name, found)
		}
	}
}
