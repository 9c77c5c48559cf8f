package httpapi

import (
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// firstBuffer bounds how many bytes are allocated on the strength of Content-Length. The buffer for
// a larger body grows as data arrives.
const firstBuffer = 4 << 10

// readBody reads the whole body before the request is processed. On failure it sends the response,
// closes the connection and reports false. The response is:
//
//   - 413 with an empty body, if the body exceeds bodyLimit.
//   - 503, if the memory limit is reached, or the body is truncated or takes longer than
//     bodyTimeout.
//   - SerializationException otherwise, which means invalid chunked encoding.
func (x *exchange) readBody() bool {
	limit := x.bodyLimit()
	if x.route.protocol == protocolStore {
		limit = connectionAllowance // twice what AWS KMS sends
	}
	if x.r.ContentLength > limit {
		x.refuseSize()
		return false
	}
	if x.r.Body == http.NoBody {
		return true
	}
	control := http.NewResponseController(x.w)
	_ = control.SetReadDeadline(time.Now().Add(bodyTimeout)) // not supported by some test ResponseWriters
	body, err := x.readAll(http.MaxBytesReader(x.w, x.r.Body, limit), x.r.ContentLength)
	next := time.Time{}
	if err != nil {
		next = time.Now() // net/http would wait for the rest of the body
	}
	_ = control.SetReadDeadline(next)
	_, tooLarge := errors.AsType[*http.MaxBytesError](err)
	switch {
	case err == nil:
		x.body = body
		return true
	case tooLarge:
		x.refuseSize()
	case errors.Is(err, errMemoryLimit), errors.Is(err, os.ErrDeadlineExceeded), x.endedEarly(err):
		x.refuse() // the connection failed, not the request, so SDKs should retry
	default:
		x.skipBody()
		x.fail(&awstypes.Error{Code: awstypes.CodeSerialization})
	}
	return false
}

// endedEarly reports whether err means that the client sent a shorter body than it announced. Over
// HTTP/2 that is the only way a read can fail. Go's client does this when an HTTP/2 connection
// closes, for example when a node stops: it retries the request without its body.
func (x *exchange) endedEarly(err error) bool {
	return x.r.ProtoMajor > 1 || errors.Is(err, io.ErrUnexpectedEOF)
}

// bodyLimit returns the maximum body size for the operation that the headers name, or maxBody if
// they name none. A body that fits into the connection's allowance is always read, so that the
// error response can say what is wrong with it.
func (x *exchange) bodyLimit() int64 {
	limit := int64(x.server.target(x.r.Header).MaxBody)
	if limit == 0 {
		return maxBody
	}
	return min(maxBody, max(connectionAllowance, limit))
}

// readAll is like io.ReadAll. announced is the Content-Length, or negative if unknown. Allocations
// are charged to the request, and errMemoryLimit is returned if they exceed the limit.
func (x *exchange) readAll(r io.Reader, announced int64) ([]byte, error) {
	var b []byte
	for {
		if len(b) == cap(b) {
			larger := max(firstBuffer, 2*int64(cap(b)))
			if announced >= int64(len(b)) {
				larger = min(larger, announced+1) // one extra byte to read EOF
			}
			if !x.take(larger) {
				return nil, errMemoryLimit
			}
			smaller := x.held - int64(cap(b))
			b = append(make([]byte, 0, larger), b...)
			x.release(smaller)
		}
		n, err := r.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		if err == io.EOF {
			return b, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// refuseSize sends an empty response for a body that is too large. It closes the connection, so
// that the rest of the body need not be read.
func (x *exchange) refuseSize() {
	if x.route.protocol == protocolStore {
		x.skipBody()
		x.fail(&awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: "The request exceeds this proxy's size limit."})
		return
	}
	x.observe(awstypes.CodeRequestTooLarge)
	x.skipBody()
	h := x.w.Header()
	h["x-amzn-ErrorType"] = []string{awstypes.CodeRequestTooLarge}
	x.write(http.StatusRequestEntityTooLarge, typeJSON, nil)
}
