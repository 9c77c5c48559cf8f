package delivery

import (
	"context"
	"io"
	"time"
)

// settleEvery is how long a Stream or a Syslog waits before it settles lines. After a crash, the
// lines of that period may be sent twice.
const settleEvery = 10 * time.Second

// A Stream is a Target that writes each log line unchanged to an io.Writer, such as standard
// output. A line counts as delivered once it is written.
type Stream struct {
	w     io.Writer
	now   func() time.Time
	since time.Time // of the first line that is not settled; zero: none
	buf   []byte
}

var _ Target = (*Stream)(nil)

// NewStream returns a target that writes to w, which may hang.
func NewStream(w io.Writer, now func() time.Time) *Stream { return &Stream{w: w, now: now} }

// Resume implements Target.
func (s *Stream) Resume([]byte) error {
	s.since = time.Time{}
	return nil
}

// Send implements Target. If ctx is done, the Stream must not be used again, because the write may
// still be blocked.
func (s *Stream) Send(ctx context.Context, lines [][]byte) (bool, error) {
	s.buf = s.buf[:0]
	for _, line := range lines {
		s.buf = append(append(s.buf, line...), '\n')
	}
	if s.since.IsZero() {
		s.since = s.now()
	}
	written := make(chan error, 1)
	go func() {
		_, err := s.w.Write(s.buf)
		written <- err
	}()
	select {
	case err := <-written:
		return err == nil, err
	case <-ctx.Done():
		return false, context.Cause(ctx)
	}
}

// Due implements Target.
func (s *Stream) Due() bool { return !s.since.IsZero() && s.now().Sub(s.since) >= settleEvery }

// Settle implements Target.
func (s *Stream) Settle(context.Context) ([]byte, bool, error) {
	s.since = time.Time{}
	return nil, true, nil
}

// Close implements Target.
func (*Stream) Close() {}
