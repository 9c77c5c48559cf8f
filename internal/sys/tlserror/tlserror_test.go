package tlserror_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/kmsd/kmsd/internal/sys/tlserror"
)

func TestUnknownCA(t *testing.T) {
	t.Parallel()
	verifying := func(err error) error {
		return fmt.Errorf("calling: %w", &tls.CertificateVerificationError{Err: err})
	}
	cert := new(x509.Certificate)
	for _, c := range []struct {
		name string
		err  error
		want bool
	}{
		{"Linux", verifying(x509.UnknownAuthorityError{}), true},
		{"macOS", verifying(errors.New("x509: “kmsd API” certificate is not trusted")), true},
		{"no system CAs", verifying(x509.SystemRootsError{}), true},
		{"another name", verifying(x509.HostnameError{Certificate: cert, Host: "kms.example"}), false},
		{"expired", verifying(x509.CertificateInvalidError{Cert: cert, Reason: x509.Expired}), false},
		{"closed connection", io.EOF, false},
		{"success", nil, false},
	} {
		if got := tlserror.UnknownCA(c.err); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}
