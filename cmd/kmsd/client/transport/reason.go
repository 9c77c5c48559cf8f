package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"syscall"

	"github.com/kmsd/kmsd/internal/sys/tlserror"
)

// Reason says why a request got no response, without the names of Go's operations and the addresses.
// It returns the text of any other error.
func Reason(err error) string {
	if proxy, ok := errors.AsType[*proxyError](err); ok {
		return proxy.Error()
	}
	if isProxyConnect(err) {
		return "the proxy failed: " + causeOf(err)
	}
	return causeOf(err)
}

func causeOf(err error) string {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	if isProxyConnect(err) {
		err = errors.Unwrap(err)
	}
	if lookup, ok := errors.AsType[*net.DNSError](err); ok {
		return "looking up " + lookup.Name + ": " + lookup.Err
	}
	if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		reason := strings.TrimPrefix(untrusted.Err.Error(), "x509: ")
		if cert := tlserror.OutOfDate(err); cert != nil {
			reason += fmt.Sprintf(" (%q)", cert.Subject) // it may be an intermediate
		}
		return reason
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno.Error()
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return "no response in time"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the connection was closed"
	case errors.Is(err, http.ErrSchemeMismatch):
		return "the port does not use TLS, so its URL begins with http://"
	}
	return err.Error()
}
