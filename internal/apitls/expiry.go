package apitls

import (
	"crypto/tls"
	"crypto/x509"
	"time"
)

// Notice is how long before a certificate expires the warnings usually begin.
const Notice = 14 * 24 * time.Hour

// A Verdict says when a certificate and its chain end, and whether that is soon. Something that has
// already ended also ends soon.
type Verdict struct {
	// Leaf is nil while there is no certificate.
	Leaf         *x509.Certificate
	LeafEndsSoon bool
	// Issuer is the certificate of the chain that ends first, or nil if all outlast the leaf. Clients
	// may not need it, as with a cross-certificate, so it justifies only a warning.
	Issuer         *x509.Certificate
	IssuerEndsSoon bool
}

// Judge returns the verdict on the current certificate. An operator's certificate gets the notice only
// up to a quarter of its lifetime, because ACME clients and cert-manager renew when a third is left.
func (s *Source) Judge(now time.Time, notice time.Duration) Verdict {
	c := s.current.Load()
	if c == nil {
		return Verdict{}
	}
	_, isOperators := s.loader.(*files)
	endsSoon := func(cert *x509.Certificate) bool {
		left := cert.NotAfter.Sub(now)
		if isOperators {
			lifetime := cert.NotAfter.Sub(cert.NotBefore)
			return left <= min(notice, lifetime/4)
		}
		return left <= notice
	}
	return Verdict{
		Leaf:           c.pair.Leaf,
		LeafEndsSoon:   endsSoon(c.pair.Leaf),
		Issuer:         c.issuer,
		IssuerEndsSoon: c.issuer != nil && endsSoon(c.issuer),
	}
}

// firstIssuerToEnd also returns an issuer that ends together with the leaf: some CAs shorten each leaf
// to their own end, and renewing then gains no time.
func firstIssuerToEnd(pair *tls.Certificate) (first *x509.Certificate) {
	end := pair.Leaf.NotAfter
	for _, der := range pair.Certificate[1:] {
		cert, err := x509.ParseCertificate(der)
		if err == nil && !cert.NotAfter.After(end) && !cert.Equal(pair.Leaf) {
			first, end = cert, cert.NotAfter
		}
	}
	return first
}

// warn logs, once a day, what ends soon. The caller holds mu.
func (s *Source) warn(now time.Time) {
	v := s.Judge(now, Notice)
	switch {
	case !v.LeafEndsSoon && !v.IssuerEndsSoon:
		s.warned = time.Time{}
		return
	case !s.warned.IsZero() && now.Sub(s.warned) < warnEvery:
		return
	}
	s.warned = now
	if v.IssuerEndsSoon {
		s.cfg.Logger.Warn("an issuer in a listener's certificate chain has expired or expires soon",
			"subject", v.Issuer.Subject.String(), "not_after", v.Issuer.NotAfter)
	}
	switch {
	case now.After(v.Leaf.NotAfter):
		s.cfg.Logger.Error("the API's certificate has expired", "not_after", v.Leaf.NotAfter)
	case v.LeafEndsSoon:
		s.cfg.Logger.Warn("the API's certificate expires soon", "not_after", v.Leaf.NotAfter)
	}
}
