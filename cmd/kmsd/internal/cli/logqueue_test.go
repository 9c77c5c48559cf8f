package cli

import (
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/testtext"
)

// A slowReader simulates the reader of the log. It accepts one write for each token.
type slowReader struct {
	testtext.Buffer
	writing chan struct{} // signals that a write has started
	tokens  chan error    // what the next write returns
}

func (s *slowReader) Write(p []byte) (int, error) {
	s.writing <- struct{}{}
	if err := <-s.tokens; err != nil {
		return 0, err
	}
	return s.Buffer.Write(p)
}

func plainText(w io.Writer) slog.Handler {
	return slog.NewTextHandler(w, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}})
}

const lostLine = `level=WARN msg="log lines were dropped because the log output was blocked or failing" lines=`

func TestLogQueueDropsLinesWhenFull(t *testing.T) {
	t.Parallel()
	r := &slowReader{writing: make(chan struct{}, 10), tokens: make(chan error, 10)}
	q := newLogQueue(r, plainText)
	line := strings.Repeat("x", maxLogQueue/4-1) + "\n"
	write := func(text string) {
		if n, err := io.WriteString(q, text); n != len(text) || err != nil {
			t.Fatalf("Write = %d, %v", n, err)
		}
	}
	write("first\n")
	<-r.writing // it hangs
	for range 6 {
		write(line) // 4 fit
	}
	write("short\n") // follows dropped lines, so it is also dropped to preserve the order
	if got := q.Dropped(); got != 3 {
		t.Errorf("%d lines are lost, want 3", got)
	}
	for range 3 {
		r.tokens <- nil
	}
	q.flush(waitTimeout)
	write("last\n")
	r.tokens <- nil
	q.flush(waitTimeout)
	want := "first\n" + strings.Repeat(line, 4) + lostLine + "3\n" + "last\n"
	if got := string(r.Bytes()); got != want {
		t.Errorf("the reader got %d bytes, want %d: ...%q", len(got), len(want), got[max(0, len(got)-200):])
	}
}

func TestLogQueueSurvivesItsReader(t *testing.T) {
	t.Parallel()
	r := &slowReader{writing: make(chan struct{}, 10), tokens: make(chan error, 10)}
	q := newLogQueue(r, plainText)
	r.tokens <- errors.New("broken pipe")
	_, _ = io.WriteString(q, "nobody\nreads\n")
	q.flush(waitTimeout)
	r.tokens <- nil
	r.tokens <- nil
	_, _ = io.WriteString(q, "somebody does\n")
	q.flush(waitTimeout)
	if got, want := string(r.Bytes()), "somebody does\n"+lostLine+"2\n"; got != want || q.Dropped() != 2 {
		t.Errorf("the reader got %q and %d lines are lost, want %q and 2", got, q.Dropped(), want)
	}
}

func TestLogQueueKeepsTheOrder(t *testing.T) {
	t.Parallel()
	var out testtext.Buffer
	q := newLogQueue(&out, plainText)
	var want strings.Builder
	for i := range 1000 {
		text := strings.Repeat("x", i%50) + "\n"
		want.WriteString(text)
		_, _ = io.WriteString(q, text)
	}
	q.flush(waitTimeout)
	if string(out.Bytes()) != want.String() {
		t.Error("the log is not what was written")
	}
}

// TestLogQueueFlushTimesOut checks that a reader that hangs does not keep the process alive.
func TestLogQueueFlushTimesOut(t *testing.T) {
	t.Parallel()
	r := &slowReader{writing: make(chan struct{}, 1), tokens: make(chan error)}
	q := newLogQueue(r, plainText)
	_, _ = io.WriteString(q, "unread\n")
	q.flush(time.Millisecond)
	r.tokens <- nil
	q.flush(waitTimeout)
}
