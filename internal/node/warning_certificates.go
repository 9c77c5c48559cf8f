package node

import (
	"iter"
	"time"

	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/node/doctor"
)

// nodeCertWarningPeriod is how long before the node's certificate expires the status starts to
// warn. The certificate is normally renewed at least six days before it expires.
const nodeCertWarningPeriod = 5 * 24 * time.Hour

// listenerVerdicts yields the verdict on each listener's certificate. It omits the KMIP CA's, which a
// handshake renews.
func (n *Node) listenerVerdicts(now time.Time) iter.Seq2[doctor.Listener, apitls.Verdict] {
	api := doctor.API
	if n.cfg.TLS.Cert == "" {
		api = doctor.IssuedAPI
	}
	listeners := []doctor.Listener{api, doctor.XKS, doctor.KMIP}
	return func(yield func(doctor.Listener, apitls.Verdict) bool) {
		for i, source := range []*apitls.Source{n.apiCerts, n.xksCerts, n.kmipCerts} {
			if source != nil && !yield(listeners[i], source.Judge(now, listeners[i].Notice)) {
				return
			}
		}
	}
}

// certificateWarnings covers the listeners, and the cluster port's certificate, which ends at nodeEnds.
func (n *Node) certificateWarnings(nodeEnds time.Time) (out []warning) {
	now := n.cfg.now()
	if !nodeEnds.IsZero() && nodeEnds.Sub(now) < nodeCertWarningPeriod {
		text := "the node's certificate expires at " + nodeEnds.UTC().Format(time.RFC3339) + " and has not been renewed"
		out = append(out, doctor.WarnNodeCertificate.New(text))
	}
	for listener, verdict := range n.listenerVerdicts(now) {
		out = append(out, listener.Warnings(verdict, now)...)
	}
	return out
}

// certificateResults is certificateWarnings for kmsd doctor.
func (n *Node) certificateResults(nodeEnds time.Time) []doctor.Result {
	now := n.cfg.now()
	results := []doctor.Result{nodeCertificateResult(nodeEnds, now)}
	for listener, verdict := range n.listenerVerdicts(now) {
		results = append(results, listener.Results(verdict, now)...)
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
