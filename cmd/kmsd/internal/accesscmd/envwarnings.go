package accesscmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// harmfulVariables defeat the lines that kmsd writes. A switch does so only if it is true.
var harmfulVariables = []struct {
	name, effect string
	isSwitch     bool
}{
	{"AWS_PROFILE", "fail without that profile, or prefer its credential", false},
	{"AWS_DEFAULT_PROFILE", "fail without that profile", false},
	{"AWS_SECURITY_TOKEN", "send that token with the new credential", false},
	{"AWS_CREDENTIAL_EXPIRATION", "take the new credential for expired", false},
	{"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "call AWS", true},
	{"AWS_USE_FIPS_ENDPOINT", "refuse the cluster's endpoint", true},
	{"AWS_USE_DUALSTACK_ENDPOINT", "refuse the cluster's endpoint", true},
}

// warnings names the kept lines that may defeat the new ones. It skips the endpoints, Region and CAs of a file that the
// application already used.
func (f *envFile) warnings(credential, connection map[string]string) (list []string) {
	sameRole := f.has("AWS_ROLE_ARN") && f.value("AWS_ROLE_ARN") == credential["AWS_ROLE_ARN"]
	wasConnected := f.hasEndpoint() && (f.has(accessKeyID) || sameRole)
	if !wasConnected {
		list = slices.Concat(f.connectionWarnings(connection), f.caWarnings)
	}
	for _, v := range harmfulVariables {
		if f.has(v.name) && (!v.isSwitch || strings.EqualFold(f.value(v.name), "true")) {
			list = append(list, fmt.Sprintf("the file keeps its %s, so clients may %s: remove that line", v.name, v.effect))
		}
	}
	return append(list, f.oldKeyWarnings()...)
}

// connectionWarnings names the kept endpoints and Regions that differ from the connection's, and the variables that the
// file still lacks.
func (l envLines) connectionWarnings(connection map[string]string) (list []string) {
	for _, name := range slices.Concat([]string{endpointURL, stsEndpoint, "KMSD_ENDPOINT"}, serviceEndpoints, regionVariables) {
		own := cmp.Or(connection[name], connection[endpointURL])
		leadsThere := sameURL(l.value(name), own) || slices.Contains(strings.Split(cli.TrimAtCommas(l.value(name)), ","), connection[endpointURL])
		switch {
		case l.has(name) && !leadsThere:
			list = append(list, fmt.Sprintf("the file keeps its %s, which is not %s", name, own))
		case !l.has(name) && slices.Contains(serviceEndpoints, name) && l.hasEndpoint() && !l.has(endpointURL):
			list = append(list, fmt.Sprintf("the file has neither %s nor %s, so those calls go to AWS", endpointURL, name))
		}
	}
	for _, name := range []string{"AWS_REGION", caBundle} {
		if !l.needsConnection(connection) && !l.has(name) && connection[name] != "" {
			list = append(list, fmt.Sprintf("the file has its own endpoint, so it did not get %s=%s", name, connection[name]))
		}
	}
	return list
}

func sameURL(a, b string) bool { return strings.TrimSuffix(a, "/") == strings.TrimSuffix(b, "/") }

// checkKeptCAs returns a warning for each of the file's CA bundles with which the cluster cannot be verified.
func (l envLines) checkKeptCAs(ctx context.Context, s *session, connection map[string]string) (list []string) {
	isRotation := l.hasEndpoint() && l.has(accessKeyID)
	if isRotation || !strings.HasPrefix(connection[endpointURL], "https://") {
		return nil
	}
	names := []string{caBundle}
	if connection[nodeCAs] != "" { // it only adds CAs, so it is harmless if the cluster needs none
		names = append(names, nodeCAs)
	}
	for _, name := range names {
		if !l.has(name) || l.value(name) == connection[name] {
			continue
		}
		if problem := s.tryCABundle(ctx, l.value(name)); problem != "" {
			needed := cmp.Or(connection[name], "the system's CAs")
			list = append(list, fmt.Sprintf("the file keeps its %s, which %s: that bundle must include %s", name, problem, needed))
		}
	}
	return list
}

// tryCABundle connects to the cluster without credentials, and returns what is wrong with a bundle, or "".
func (s *session) tryCABundle(ctx context.Context, path string) (problem string) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return "names no file on this machine"
	}
	bundle, err := kmsclient.ReadCABundle(path)
	if err != nil {
		return "has no readable certificate"
	}
	trusted := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	trusted.RootCAs.AppendCertsFromPEM(bundle)
	urls := s.Target().Endpoints
	client, err := adminclient.New(adminclient.Config{Endpoint: urls[0], Fallbacks: urls[1:], TLS: trusted, Dial: s.std.Dial, NoWait: true})
	if err == nil {
		_, err = client.Authority(ctx)
	}
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return "lacks the cluster's CA"
	}
	return "" // the command's own calls report any other failure
}
