package peernet_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster/peernet"
)

func TestFramesRoundTrip(t *testing.T) {
	t.Parallel()
	for _, size := range []int{0, 1, 1000, peernet.MaxFrame - 5} {
		var buf bytes.Buffer
		body := bytes.Repeat([]byte{7}, size)
		if err := peernet.WriteRequest(&buf, 2, 1500*time.Millisecond, body); err != nil {
			t.Fatalf("size %d: %v", size, err)
		}
		kind, left, got, err := peernet.ReadRequest(&buf)
		if err != nil || kind != 2 || left != 1500*time.Millisecond || !bytes.Equal(got, body) || buf.Len() != 0 {
			t.Errorf("size %d: kind %d, left %v, %d bytes, %v", size, kind, left, len(got), err)
		}
		if err := peernet.WriteReply(&buf, 3, body); err != nil {
			t.Fatal(err)
		}
		status, got, err := peernet.ReadReply(&buf)
		if err != nil || status != 3 || !bytes.Equal(got, body) {
			t.Errorf("size %d: status %d, %d bytes, %v", size, status, len(got), err)
		}
	}
	if err := peernet.WriteRequest(io.Discard, 2, 0, make([]byte, peernet.MaxFrame-4)); err == nil {
		t.Error("a frame that no one may read was written")
	}
}

// An endlessReader reader counts the bytes that were read from it.
type endlessReader struct{ taken int }

func (e *endlessReader) Read(p []byte) (int, error) {
	e.taken += len(p)
	for i := range p {
		p[i] = 0xff
	}
	return len(p), nil
}

func TestFrameLengthIsBoundedBeforeItIsRead(t *testing.T) {
	t.Parallel()
	e := new(endlessReader)
	if _, _, _, err := peernet.ReadRequest(e); err == nil || e.taken != 4 {
		t.Errorf("ReadRequest: %v after %d bytes, want an error after 4", err, e.taken)
	}
	short := binary.BigEndian.AppendUint32(nil, 4)
	if _, _, _, err := peernet.ReadRequest(bytes.NewReader(append(short, 1, 2, 3, 4))); err == nil {
		t.Error("a request without its head was read")
	}
	cut := binary.BigEndian.AppendUint32(nil, 100)
	if _, _, err := peernet.ReadReply(bytes.NewReader(append(cut, 0, 1))); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a cut reply: %v, want unexpected EOF", err)
	}
}

func FuzzReadRequest(f *testing.F) {
	f.Add([]byte{0, 0, 0, 5, 1, 0, 0, 0, 9})
	f.Add([]byte{0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, data []byte) {
		r := bytes.NewReader(data)
		kind, left, body, err := peernet.ReadRequest(r)
		if err != nil {
			return
		}
		var out bytes.Buffer
		if err := peernet.WriteRequest(&out, kind, left, body); err != nil {
			t.Fatal(err)
		}
		if want := data[:len(data)-r.Len()]; !bytes.Equal(out.Bytes(), want) {
			t.Errorf("%x was read as what is written as %x", want, out.Bytes())
		}
	})
}
