package delivery

import (
	"strconv"
	"time"

	"github.com/kmsd/kmsd/audit/search"
)

// The priorities of messages: 8 times the facility "log audit", and the severity (RFC 5424,
// section 6.2.1).
const (
	priorityDone    = 13*8 + 6 // informational
	priorityRefused = 13*8 + 4 // warning
)

// maxHost bounds the name of a host in a message (RFC 5424, section 6).
const maxHost = 255

// maxCounted is the longest message for which rsyslog honors octet counting by default (imtcp's
// maxFrameSize). It reads a longer one up to the next line feed.
const maxCounted = 200_000

// appendMessage appends an event as a syslog message (RFC 5424), preceded by its length in octets
// (RFC 5425, section 4.3). The message is the log line unchanged. It has no byte order mark, so
// that it begins with JSON. A message longer than maxCounted ends with a line feed, which is
// included in its length, so that both kinds of framing find the same end.
func appendMessage(dst []byte, host string, e *search.Event) []byte {
	var head [maxHost + 64]byte
	h := append(head[:0], '<')
	if e.Outcome() == search.OutcomeSucceeded {
		h = strconv.AppendInt(h, priorityDone, 10)
	} else {
		h = strconv.AppendInt(h, priorityRefused, 10)
	}
	h = append(h, ">1 "...)
	if e.Time == 0 {
		h = append(h, '-')
	} else {
		h = time.Unix(e.Time, 0).UTC().AppendFormat(h, time.RFC3339)
	}
	h = append(h, ' ')
	if host == "" || len(host) > maxHost {
		host = "-"
	}
	h = append(append(h, host...), " kmsd - audit - "...)
	size, end := len(h)+len(e.Line), ""
	if size > maxCounted {
		size, end = size+1, "\n"
	}
	dst = strconv.AppendInt(dst, int64(size), 10)
	dst = append(append(dst, ' '), h...)
	return append(append(dst, e.Line...), end...)
}
