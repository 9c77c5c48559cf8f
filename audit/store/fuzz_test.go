package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func FuzzParseMark(f *testing.F) {
	f.Add("7:" + strings.Repeat("ab", 32))
	f.Fuzz(func(t *testing.T, text string) {
		mark, ok := ParseMark(text)
		written := fmt.Sprintf("%d:%x", mark.Seq, mark.Hash)
		if ok && !strings.EqualFold(strings.TrimLeft(text, "0"), strings.TrimLeft(written, "0")) {
			t.Errorf("%q is read as %s", text, written)
		}
	})
}

// FuzzGzipMembers checks that a member stays readable whatever follows it, and that reading ends.
func FuzzGzipMembers(f *testing.F) {
	const line = "a record\n"
	var member bytes.Buffer
	writer := memberWriter{out: &member}
	if err := writer.flush([]byte(line)); err != nil {
		f.Fatal(err)
	}
	f.Add(member.Bytes())
	path := filepath.Join(f.TempDir(), "log.gz")
	f.Fuzz(func(t *testing.T, rest []byte) {
		if err := os.WriteFile(path, append(bytes.Clone(member.Bytes()), rest...), 0o600); err != nil {
			t.Fatal(err)
		}
		file, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		reader := &memberFile{file: file}
		text, err := io.ReadAll(reader)
		if !bytes.HasPrefix(text, []byte(line)) {
			t.Errorf("got %q, %v", text, err)
		}
		for errors.Is(err, errBlock) {
			_, err = io.ReadAll(reader)
		}
		reader.seek(1)
	})
}
