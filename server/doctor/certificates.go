package doctor

import (
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/wire/admin"
)

// A Listener says how the certificate of one of a node's listeners is judged and reported.
type Listener struct {
	// Name is the certificate's name in messages.
	Name string
	// Notice is the argument for apitls.Source.Judge.
	Notice time.Duration
	// Fix replaces the certificate.
	Fix    string
	kind   *Kind
	advice string
	// needsNames is not set for KMIP, where many clients accept a common name.
	needsNames bool
}

// The listeners. IssuedAPI is the API with a certificate from the cluster's CA.
var (
	API = Listener{
		Name: "the API certificate", Notice: apitls.Notice, needsNames: true,
		kind: WarnAPICertificate, Fix: WarnAPICertificate.Fix, advice: "renew tls.cert and tls.key",
	}
	IssuedAPI = Listener{
		Name: API.Name, Notice: apitls.Notice,
		kind: WarnAPICertificate, Fix: ShowLog, advice: "check the log to see why it was not renewed",
	}
	XKS = Listener{
		Name: "the XKS certificate", Notice: apitls.Notice,
		kind: WarnXKSCertificate, Fix: WarnXKSCertificate.Fix, advice: "renew xks.cert and xks.key",
	}
	KMIP = Listener{
		Name: "the KMIP certificate", Notice: KMIPNotice,
		kind: WarnKMIPCertificate, Fix: WarnKMIPCertificate.Fix, advice: "renew kmip.cert and kmip.key",
	}
)

// KMIPNotice is how long before a certificate of KMIP expires the warnings begin.
const KMIPNotice = 30 * 24 * time.Hour

// Warnings returns what kmsd status says about the listener's certificate.
func (l Listener) Warnings(v apitls.Verdict, now time.Time) (warnings []admin.Fix) {
	if v.LeafEndsSoon {
		w := l.kind.New(l.Name + " " + DescribeExpiry(v.Leaf.NotAfter, now) + ": " + l.advice)
		w.Command = l.Fix
		warnings = append(warnings, w)
	}
	if v.IssuerEndsSoon {
		text, advice := l.describeIssuer(v, now)
		warnings = append(warnings, WarnCertificateChain.New(text+": "+advice))
	}
	return warnings
}

// Results returns what kmsd doctor says about the listener's certificate.
func (l Listener) Results(v apitls.Verdict, now time.Time) (results []Result) {
	if v.Leaf == nil {
		return []Result{NotIssued(l.Name)}
	}
	switch text := l.Name + " " + DescribeExpiry(v.Leaf.NotAfter, now); {
	case v.Leaf.NotAfter.Before(now):
		results = append(results, Labeled(Certificates.Fail(text, nil, l.Fix), l.kind.ID, ""))
	case v.LeafEndsSoon:
		results = append(results, Labeled(Certificates.Warn(text, nil, l.Fix), l.kind.ID, ""))
	}
	if v.IssuerEndsSoon {
		text, advice := l.describeIssuer(v, now)
		results = append(results, Labeled(Certificates.Warn(text, errors.New(advice), WarnCertificateChain.Fix), WarnCertificateChain.ID, ""))
	}
	if l.needsNames && len(v.Leaf.DNSNames)+len(v.Leaf.IPAddresses) == 0 {
		why := errors.New("kmsd and most SDKs ignore the common name: request a certificate with the host names in subjectAltName")
		results = append(results, Certificates.Warn(l.Name+" has no names, so clients reject it", why, l.Fix))
	}
	if len(results) > 0 {
		return results
	}
	end := v.Leaf.NotAfter
	if v.Issuer != nil {
		end = v.Issuer.NotAfter
	}
	return []Result{Certificates.OK(l.Name + " is valid until " + end.UTC().Format(time.RFC3339))}
}

// describeIssuer keeps the issuer's name out of text, which a support bundle may show.
func (l Listener) describeIssuer(v apitls.Verdict, now time.Time) (text, advice string) {
	text = "an intermediate or root in the chain of " + l.Name + " " + DescribeExpiry(v.Issuer.NotAfter, now)
	advice = fmt.Sprintf("replace %q in the certificate's file, or remove it if no client needs it", v.Issuer.Subject)
	return text, advice
}

// NotIssued is the result for a certificate that the node should have issued.
func NotIssued(name string) Result {
	return Labeled(Certificates.Fail(name+" has not been issued", nil, ShowLog), KindNotIssued, "")
}

// DescribeExpiry returns "expires at" or "expired at", and the time.
func DescribeExpiry(at, now time.Time) string {
	if at.After(now) {
		return "expires at " + at.UTC().Format(time.RFC3339)
	}
	return "expired at " + at.UTC().Format(time.RFC3339)
}
