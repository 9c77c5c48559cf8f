package server

import (
	"time"

	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/server/doctor"
)

// nodeCertWarningPeriod is how long before the node's certificate expires the status starts to
// warn. The certificate is normally renewed at least six days before it expires.
const nodeCertWarningPeriod = 5 * 24 * time.Hour

// A judgedListener is a listener with the verdict on its certificate.
type judgedListener struct {
	doctor.Listener
	verdict apitls.Verdict
}

// judgeListeners omits a certificate from the KMIP CA, which a handshake renews.
func (n *Server) judgeListeners(now time.Time) (out []judgedListener) {
	add := func(l doctor.Listener, source *apitls.Source) {
		if source != nil {
			out = append(out, judgedListener{l, source.Judge(now, l.Notice)})
		}
	}
	if n.cfg.TLS.Cert == "" {
		add(doctor.IssuedAPI, n.apiCerts)
	} else {
		add(doctor.API, n.apiCerts)
	}
	add(doctor.XKS, n.xksCerts)
	add(doctor.KMIP, n.kmipCerts)
	return out
}

// certificateWarnings covers the listeners, and the cluster port's certificate, which ends at nodeEnds.
func (n *Server) certificateWarnings(nodeEnds time.Time) (out []warning) {
	now := n.cfg.now()
	if !nodeEnds.IsZero() && nodeEnds.Sub(now) < nodeCertWarningPeriod {
		text := "the node's certificate expires at " + nodeEnds.UTC().Format(time.RFC3339) + " and has not been renewed"
		out = append(out, doctor.WarnNodeCertificate.New(text))
	}
	for _, l := range n.judgeListeners(now) {
		out = append(out, l.Warnings(l.verdict, now)...)
	}
	return out
}

// certificateResults is certificateWarnings for kmsd doctor.
func (n *Server) certificateResults(nodeEnds time.Time) []doctor.Result {
	now := n.cfg.now()
	results := []doctor.Result{nodeCertificateResult(nodeEnds, now)}
	for _, l := range n.judgeListeners(now) {
		results = append(results, l.Results(l.verdict, now)...)
	}
	return results
}

func nodeCertificateResult(ends, now time.Time) doctor.Result {
	const name = "the node certificate"
	text := name + " " + doctor.DescribeExpiry(ends, now)
	switch {
	case ends.IsZero():
		return doctor.NotIssued(name)
	case ends.Before(now):
		return doctor.Certificates.Fail(text, nil, doctor.WarnNodeCertificate.Fix)
	case ends.Sub(now) < nodeCertWarningPeriod:
		return doctor.Certificates.Warn(text, nil, doctor.WarnNodeCertificate.Fix)
	}
	return doctor.Certificates.OK(name + " is valid until " + ends.UTC().Format(time.RFC3339))
}
