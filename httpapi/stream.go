package httpapi

import (
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// streamTimeout is how long a client may take to read each chunk of a streamed response.
const streamTimeout = 30 * time.Second

var typeBytes = []string{"application/octet-stream"}

// sendStream streams the response that write produces. If write fails, the connection is closed, so
// that no client mistakes a partial response for a complete one.
func (x *exchange) sendStream(write func(io.Writer) error) {
	defer x.conn.call()()
	err := write(&streamed{x})
	switch {
	case err == nil:
		x.observe(labelOK)
	case !x.sent:
		x.fail(x.clientError(err))
	default:
		x.log(slog.LevelWarn, "a streamed response was interrupted", err)
		x.observe(awstypes.CodeInternal)
		panic(http.ErrAbortHandler)
	}
}

// streamed is the body of a streamed response. Each write has its own deadline.
type streamed struct{ *exchange }

func (s *streamed) Write(p []byte) (int, error) {
	_ = http.NewResponseController(s.w).SetWriteDeadline(time.Now().Add(streamTimeout)) // not supported by some test ResponseWriters
	if !s.sent {
		s.sent = true
		s.w.Header()["Content-Type"] = typeBytes
		s.w.WriteHeader(http.StatusOK)
	}
	return s.w.Write(p)
}
