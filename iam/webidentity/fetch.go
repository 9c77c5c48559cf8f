package webidentity

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	neturl "net/url"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

const (
	// fetchTimeout is the default of SourceConfig.Timeout.
	fetchTimeout = 5 * time.Second
	// maxDocument limits a provider's discovery document and its response headers, in bytes.
	maxDocument = 64 << 10
	// maxKeySet bounds its key set, in which each key may come with a certificate chain.
	maxKeySet = 1 << 20
	// minFresh and maxFresh bound how long fetched keys stay fresh.
	minFresh, maxFresh = 5 * time.Minute, 24 * time.Hour
)

// fetcher fetches the documents of one provider.
type fetcher struct {
	source  *Source
	of      issuer
	members []netip.Addr
	pinned  bool // set if a server was trusted only through a thumbprint
	// discovery is the provider's discovery document, once it has been fetched.
	discovery []byte
	// roots are the CAs of a probe, or nil, and report is its result.
	roots  *x509.CertPool
	report Report
}

func (s *Source) newFetcher(ctx context.Context, of issuer) *fetcher {
	f := &fetcher{source: s, of: of}
	if s.cfg.Members != nil {
		f.members = s.cfg.Members(ctx)
	}
	return f
}

// keys finds the provider's keys (OpenID Connect Discovery, section 4).
func (f *fetcher) keys(ctx context.Context) (published, error) {
	text, _, err := f.get(ctx, strings.TrimSuffix(f.of.URL, "/")+"/.well-known/openid-configuration", maxDocument)
	if err != nil {
		return published{}, err
	}
	var found struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	f.discovery = []byte(textfile.Decode(text))
	if err := json.Unmarshal(f.discovery, &found); err != nil {
		return published{}, errors.New("its configuration is not JSON")
	}
	if found.Issuer != f.of.URL {
		return published{}, fmt.Errorf("its configuration names another issuer: %q", found.Issuer)
	}
	text, header, err := f.get(ctx, found.Keys, maxKeySet)
	if err != nil {
		return published{}, err
	}
	keys, skipped, err := parseKeys(textfile.Decode(text))
	if err != nil {
		return published{}, fmt.Errorf("its JWKS: %w", err)
	}
	text, err = json.Marshal(jose.JSONWebKeySet{Keys: keys})
	return published{keys: text, skipped: skipped, fetched: f.source.cfg.Now(), fresh: freshFor(header), pinned: f.pinned}, err
}

// errUnavailable is wrapped by the error for a provider that responds with a 5xx or 429 status.
var errUnavailable = errors.New("the provider is unavailable")

// get fetches a document of at most limit bytes. It follows no redirects, because they could lead
// to a URL that the account is not allowed to configure.
func (f *fetcher) get(ctx context.Context, address string, limit int) ([]byte, http.Header, error) {
	u, err := neturl.Parse(address)
	if err != nil || u.Host == "" || u.User != nil || !(u.Scheme == "https" || u.Scheme == "http" && strings.HasPrefix(f.of.URL, "http://")) {
		return nil, nil, fmt.Errorf("%q cannot be fetched: it must be an https URL", address)
	}
	transport := f.transport(u)
	defer transport.CloseIdleConnections()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, nil, err
	}
	req.Header.Set("Accept", "application/json")
	client := &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := client.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode >= http.StatusInternalServerError, resp.StatusCode == http.StatusTooManyRequests:
		return nil, nil, fmt.Errorf("%w: %s returned %s", errUnavailable, address, resp.Status)
	case resp.StatusCode != http.StatusOK:
		return nil, nil, fmt.Errorf("%s returned %s", address, resp.Status)
	}
	text, err := bounded.ReadAll(resp.Body, limit)
	return text, resp.Header, err
}

// transport returns a transport for the URL's host only. Without a proxy, it checks each address
// that it connects to, after name resolution.
func (f *fetcher) transport(u *neturl.URL) *http.Transport {
	proxy := f.source.cfg.Proxy
	dialer := &net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		if proxy != nil {
			return nil
		}
		return f.checkAddress(address, u.Scheme == "http")
	}}
	t := &http.Transport{
		DialContext: dialer.DialContext, DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: maxDocument,
		// VerifyConnection replaces the default verification, so that a thumbprint can substitute
		// for a CA.
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true, VerifyConnection: func(c tls.ConnectionState) error {
			if f.roots != nil {
				return f.pin(c.PeerCertificates, u.Hostname())
			}
			pinned, err := verifyServer(c.PeerCertificates, u.Hostname(), strings.Fields(f.of.Thumbprints), f.source.cfg.Now())
			f.pinned = f.pinned || pinned
			return err
		}},
	}
	if proxy != nil {
		t.Proxy = func(*http.Request) (*neturl.URL, error) { return proxy, nil }
	}
	return t
}

// freshFor returns how long a document may be cached (RFC 9111, section 4.2). Without caching
// headers, it returns the minimum.
func freshFor(h http.Header) time.Duration {
	fresh := time.Duration(0)
	if until, err := http.ParseTime(h.Get("Expires")); err == nil {
		if date, err := http.ParseTime(h.Get("Date")); err == nil {
			fresh = until.Sub(date)
		}
	}
	for directive := range strings.SplitSeq(strings.ToLower(h.Get("Cache-Control")), ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(directive), "=")
		switch name {
		case "no-store", "no-cache":
			return minFresh
		case "max-age":
			seconds, _ := strconv.ParseUint(strings.Trim(value, `"`), 10, 31)
			age, _ := strconv.ParseUint(h.Get("Age"), 10, 31)
			fresh = time.Duration(seconds)*time.Second - time.Duration(age)*time.Second
		}
	}
	return min(max(fresh, minFresh), maxFresh)
}
