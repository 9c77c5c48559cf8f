// Package tlserror classifies failed verifications of certificates in the same way on every platform.
//
// A server chooses its certificate, and with it the class of the error. Callers may therefore use the
// class to choose advice or another CA, but never to skip the verification.
package tlserror

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
)

// UnknownCA reports whether a handshake failed because no trusted CA has issued the peer's certificate.
// macOS has no error type for that, so it is any failed verification without another known cause.
func UnknownCA(err error) bool {
	_, unverified := errors.AsType[*tls.CertificateVerificationError](err)
	_, wrongName := errors.AsType[x509.HostnameError](err)
	_, invalid := errors.AsType[x509.CertificateInvalidError](err)
	return unverified && !wrongName && !invalid
}

// OutOfDate returns the certificate of the peer's chain that has failed a handshake because it has expired
// or is not yet valid, or else nil.
func OutOfDate(err error) *x509.Certificate {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	if !ok || invalid.Reason != x509.Expired {
		return nil
	}
	return invalid.Cert
}
