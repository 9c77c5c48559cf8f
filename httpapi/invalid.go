package httpapi

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/invalidcred"
)

// countInvalid counts a refused signature. Unsigned requests and the node's own failures do not count.
func (x *exchange) countInvalid(accessKeyID string, err error) {
	refusal, ok := errors.AsType[*awstypes.Error](err)
	if ok && claimsSignature(x.r) {
		x.server.cfg.Invalid.Add(invalidcred.Attempt{
			Address: x.r.RemoteAddr, Credential: invalidcred.AccessKey, AccessKeyID: accessKeyID, ErrorCode: refusal.Code,
		})
	}
}

// countInvalidCertificate is an http.Server.ConnState that counts refused client certificates.
func (s *Server) countInvalidCertificate(c net.Conn, state http.ConnState) {
	secured, ok := c.(*tls.Conn)
	if !ok || state != http.StateClosed {
		return
	}
	// On a closed connection, Handshake returns the earlier result.
	if _, refused := errors.AsType[*tls.CertificateVerificationError](secured.Handshake()); refused {
		s.cfg.Invalid.Add(invalidcred.Attempt{Address: c.RemoteAddr().String(), Credential: invalidcred.Certificate})
	}
}
