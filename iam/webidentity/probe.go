package webidentity

import (
	"context"
	"crypto/fips140"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/sys/outbound"
)

// A Report is the result of an attempt to get a provider's keys. It can name addresses of the cluster's
// network, so it is only for operators.
type Report struct {
	// Problem says why there are no keys, and what to change. It is empty on success.
	Problem string
	// Thumbprints make a Provider trust the servers that the given CA has verified.
	Thumbprints []string
	// PinnedUntil is set if one of them is that of a server's own certificate, and is its expiry.
	PinnedUntil time.Time
	// TokenEndpoint, Scopes and SubjectTypes are from the discovery document.
	TokenEndpoint string
	Scopes        []string
	SubjectTypes  []string
}

// Probe gets an issuer's keys in the same way as Refresh, but neither reads nor fills a cache. If ca is
// not empty, its PEM certificates verify the provider's servers instead of thumbprints. Probe fails only
// if the leader cannot be asked.
func (v *Verifier) Probe(ctx context.Context, issuerURL string, thumbprints []string, ca string) (report Report, err error) {
	if _, err := v.URL(&Token{Issuer: issuerURL}); err != nil {
		return Report{Problem: "the issuer must start with https://"}, nil
	}
	if path := v.cfg.Files[issuerURL]; path != "" {
		if _, err := ReadKeys(path); err != nil {
			report.Problem = "correct the file in --oidc-keys: " + err.Error()
		}
		return report, nil
	}
	text, err := json.Marshal(keysRequest{URL: issuerURL, Thumbprints: strings.Join(thumbprints, " "), Probe: true, CA: ca})
	if err != nil {
		return report, err
	}
	reply, err := v.cfg.Ask(ctx, text)
	if err != nil {
		return report, err
	}
	err = json.Unmarshal(reply, &report)
	return report, err
}

// probe answers Verifier.Probe.
func (s *Source) probe(ctx context.Context, q keysRequest) Report {
	ctx, cancel := context.WithTimeout(ctx, s.timeout())
	defer cancel()
	f := s.newFetcher(ctx, q.issuer)
	if q.CA != "" {
		f.roots = x509.NewCertPool()
		if !f.roots.AppendCertsFromPEM([]byte(q.CA)) {
			return Report{Problem: "the CA is not a certificate in PEM format"}
		}
	}
	found, err := f.keys(ctx)
	if err != nil {
		return Report{Problem: withRemedy(err)}
	}
	if keys, _, _ := parseKeys(string(found.keys)); len(keys) == 0 {
		return Report{Problem: noUsableKey(found.skipped).Error()}
	}
	var optional struct {
		TokenEndpoint string   `json:"token_endpoint"`
		Scopes        []string `json:"scopes_supported"`
		SubjectTypes  []string `json:"subject_types_supported"`
	}
	_ = json.Unmarshal(f.discovery, &optional) // members of other types are left out
	f.report.TokenEndpoint = optional.TokenEndpoint
	f.report.Scopes = optional.Scopes
	f.report.SubjectTypes = optional.SubjectTypes
	return f.report
}

var errNotOfCA = errors.New("the given CA does not verify its certificate")

// pin verifies a server with the probe's CAs, and notes the thumbprint with which verifyServer accepts it.
func (f *fetcher) pin(sent []*x509.Certificate, host string) error {
	now := f.source.cfg.Now()
	if _, err := verifyServer(sent, host, nil, now); err == nil {
		return nil
	}
	if fips140.Enforced() {
		return fmt.Errorf("%w: FIPS mode has no thumbprints, so add the CA to the nodes' system CAs", errNotOfCA)
	}
	options := verifyOptions(sent, host, now)
	options.Roots = f.roots
	chains, err := sent[0].Verify(options)
	if err != nil {
		return fmt.Errorf("%w: %w", errNotOfCA, err)
	}
	top := sent[0]
	for _, c := range chains[0] {
		if slices.ContainsFunc(sent, c.Equal) {
			top = c
		}
	}
	if top == sent[0] {
		f.report.PinnedUntil = top.NotAfter
	}
	if !hasThumbprint(top, f.report.Thumbprints) {
		f.report.Thumbprints = append(f.report.Thumbprints, thumbprint(top))
	}
	_, err = verifyServer(sent, host, f.report.Thumbprints, now)
	return err
}

// withRemedy describes a failed fetch.
func withRemedy(err error) string {
	_, refused := errors.AsType[*outbound.Refusal](err)
	_, unreachable := errors.AsType[net.Error](err)
	switch {
	case errors.Is(err, errThumbprint):
		return "its certificate is not trusted: pass its CA with --issuer-ca, or add that to the nodes' system CAs"
	case refused:
		return err.Error() + " (oidc.networks) on every node"
	case unreachable && !errors.Is(err, errNotOfCA):
		return err.Error() + ". If the nodes have no direct route to it, set oidc.proxy or oidc.keys on every node"
	}
	return err.Error()
}
