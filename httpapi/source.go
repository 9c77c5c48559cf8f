package httpapi

import (
	"net/http"
	"net/netip"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// maxInvocationID bounds amz-sdk-invocation-id, in bytes. SDKs send 36.
const maxInvocationID = 128

// attemptHeader carries Call.AttemptID.
const attemptHeader = "X-Kmsd-Attempt-Id"

// sourceOf returns where the request came from: the peer of the connection, or the client in the
// PROXY header of a trusted proxy. HTTP headers are never trusted for this.
func sourceOf(r *http.Request) awstypes.Source {
	s := awstypes.Source{UserAgent: r.UserAgent(), Referer: r.Referer(), Host: r.Host, IP: r.RemoteAddr}
	if peer, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		s.IP = peer.Addr().Unmap().WithZone("").String()
	}
	if r.TLS != nil {
		s.TLSVersion, s.TLSCipher = apitls.Describe(r.TLS)
	}
	return s
}

// invocationID is the SDK's id of the call. An id that no SDK would send counts as absent.
func invocationID(h http.Header) string {
	values := h["Amz-Sdk-Invocation-Id"]
	if len(values) != 1 || len(values[0]) > maxInvocationID {
		return ""
	}
	return values[0]
}

// attemptNumber reads the number from a header such as "attempt=2; max=3". It returns 0 if there is none.
func attemptNumber(h http.Header) uint32 {
	for field := range strings.SplitSeq(h.Get("Amz-Sdk-Request"), ";") {
		if digits, ok := strings.CutPrefix(strings.TrimSpace(field), "attempt="); ok {
			if n, err := strconv.ParseUint(digits, 10, 32); err == nil {
				return uint32(n)
			}
		}
	}
	return 0
}
