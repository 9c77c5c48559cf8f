package bounded_test

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/kmsd/kmsd/internal/sys/bounded"
)

func TestReadFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "input")
	if _, err := bounded.ReadFile(path, 4); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: got %v", err)
	}
	if err := os.WriteFile(path, []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	if data, err := bounded.ReadFile(path, 4); err != nil || string(data) != "text" {
		t.Errorf("at the limit: got %q, %v", data, err)
	}
	data, err := bounded.ReadFile(path, 3)
	if data != nil || !bounded.IsTooLong(err) || err.Error() != path+": it is longer than 3 bytes" {
		t.Errorf("above the limit: got %q, %v", data, err)
	}
}

func TestReadAllStopsAtTheLimit(t *testing.T) {
	in := strings.NewReader(strings.Repeat("x", 100))
	if _, err := bounded.ReadAll(in, 9); !bounded.IsTooLong(err) || in.Len() != 90 {
		t.Errorf("got %v with %d bytes left", err, in.Len())
	}
}

func TestReadAllReturnsNoPartOfAFailedRead(t *testing.T) {
	in := io.MultiReader(strings.NewReader("part"), iotest.ErrReader(io.ErrClosedPipe))
	if data, err := bounded.ReadAll(in, 9); data != nil || !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %q, %v", data, err)
	}
}
