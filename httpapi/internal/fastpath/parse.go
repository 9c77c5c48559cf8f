package fastpath

import (
	"bytes"
	"net/http"
	"strconv"
	"strings"
)

const (
	// requestLine is the request line of every request on the fast path.
	requestLine = "POST / HTTP/1.1\r\n"
	// maxFields bounds the number of header fields.
	maxFields = 32
	// maxBody bounds the body, in bytes. It fits into the memory that httpapi allows every
	// connection, so the memory limit never leaves a body unread.
	maxBody = 16 << 10
)

// A head holds the parsed headers of a call, in the one form that SDKs send. It is
// reused for the next request.
type head struct {
	eligible func(http.Header) bool // Config.Eligible
	host     string                 // from an earlier request, which net/http has validated
	header   http.Header
	length   int64 // Content-Length
	values   [maxFields]string
	// names caches the previous request's header names, since a client sends them in the same order
	// each time.
	names [maxFields]struct{ sent, canonical string }
}

// parse parses the request line and headers at the start of text and returns their size in bytes.
// It never rejects a request: if they are incomplete or in any other form, it returns 0 and leaves
// the decision to net/http. Whatever it accepts, it must parse exactly as net/http would
// (FuzzParse).
func (h *head) parse(text []byte) int {
	end := bytes.Index(text, []byte("\r\n\r\n"))
	if end < len(requestLine) || !bytes.HasPrefix(text, []byte(requestLine)) {
		return 0
	}
	clear(h.header)
	h.length = 0
	n := 0
	for line := range strings.Lines(string(text[len(requestLine) : end+2])) {
		line, whole := strings.CutSuffix(line, "\r\n")
		if !whole || n == maxFields || !h.field(n, line) {
			return 0
		}
		n++
	}
	repeated := len(h.header) != n
	if repeated || h.header["Host"] == nil || h.length == 0 || !h.eligible(h.header) {
		return 0
	}
	delete(h.header, "Host") // as net/http does
	return end + 4
}

// field parses header line i and reports whether it has the usual form.
func (h *head) field(i int, line string) bool {
	sent, value, _ := strings.Cut(line, ":")
	value, spaced := strings.CutPrefix(value, " ")
	if !spaced || sent == "" || !plainValue(value) {
		return false
	}
	name := &h.names[i]
	if name.sent != sent {
		if strings.Trim(sent, "-0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz") != "" || len(sent) > 64 {
			return false
		}
		name.sent = strings.Clone(sent) // or each name could keep a whole head in memory
		name.canonical = http.CanonicalHeaderKey(name.sent)
	}
	h.values[i] = value
	h.header[name.canonical] = h.values[i : i+1 : i+1]
	switch name.canonical {
	case "Host":
		return value == h.host
	case "Content-Length":
		length, err := strconv.ParseUint(value, 10, 32)
		h.length = int64(length)
		return err == nil && value[0] != '0' && length <= maxBody
	case "Connection":
		return strings.EqualFold(value, "keep-alive")
	case "Transfer-Encoding", "Trailer", "Expect", "Upgrade", "Pragma": // net/http acts on these
		return false
	}
	return true
}

// plainValue reports whether a value is printable ASCII without a space at either end.
func plainValue(value string) bool {
	for i := range len(value) {
		if value[i]-' ' > '~'-' ' {
			return false
		}
	}
	return value != "" && value[0] != ' ' && value[len(value)-1] != ' '
}
