package envelope_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
)

// TestReadErrorsAreNotTheEnd includes the error with which a truncated download ends.
func TestReadErrorsAreNotTheEnd(t *testing.T) {
	t.Parallel()
	for _, failure := range []error{iotest.ErrTimeout, io.ErrUnexpectedEOF} {
		var message bytes.Buffer
		src := io.MultiReader(bytes.NewReader(pattern(100)), iotest.ErrReader(failure))
		if err := encrypterFor(t, testHeader(32)).Encrypt(&message, src); err != failure {
			t.Errorf("encrypting: got %v, want %v", err, failure)
		}
		wantRefused(t, message.Bytes(), 100, "after %v", failure)
	}
	message := golden(t, "signed-100")
	for _, end := range []int{0, 50, len(message) - 150, len(message) - 1, len(message)} {
		src := io.MultiReader(bytes.NewReader(message[:end]), iotest.ErrReader(iotest.ErrTimeout))
		if err := decryptStream(io.Discard, src, gullibleKMS{}, envelope.Policy{}); err != iotest.ErrTimeout {
			t.Errorf("decrypting %d bytes: %v", end, err)
		}
	}
}

var errDiskFull = errors.New("disk full")

// fullDisk accepts a number of writes.
type fullDisk struct{ writes int }

func (d *fullDisk) Write(p []byte) (int, error) {
	if d.writes--; d.writes < 0 {
		return 0, errDiskFull
	}
	return len(p), nil
}

func TestWriteErrorDoesNotWaitForInput(t *testing.T) {
	t.Parallel()
	silent, hold := io.Pipe()
	defer hold.Close()
	disk := &fullDisk{writes: 3}
	err := encrypterFor(t, testHeader(32)).Encrypt(disk, io.MultiReader(bytes.NewReader(pattern(3*32)), silent))
	if err != errDiskFull || disk.writes != -1 {
		t.Errorf("got %v, with %d writes left", err, disk.writes)
	}
}

func TestMessagesAreProcessedOnce(t *testing.T) {
	t.Parallel()
	e := encrypterFor(t, testHeader(32))
	m, err := envelope.Open(bytes.NewReader(encrypt(t, e, 10)))
	must(t, err)
	if e.Encrypt(io.Discard, strings.NewReader("again")) == nil {
		t.Error("an Encrypter reused its nonces")
	}
	if m.Decrypt(io.Discard) == nil {
		t.Error("a locked message was decrypted")
	}
}
