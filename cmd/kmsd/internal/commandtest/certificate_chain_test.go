package commandtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// A chainSpec describes an operator's certificate and its intermediate, in days from now.
type chainSpec struct {
	leafLife, leafLeft     float64
	issuerLife, issuerLeft float64
	lacksNames, isReversed bool
}

// useChain writes the files of a listener and their root, and returns the flags that name them.
func (n *testNode) useChain(listener string, spec chainSpec) (flags []string, leafEnds time.Time) {
	template := func(name string, life, left float64) (*x509.Certificate, *ecdsa.PrivateKey) {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		mustWork(n.t, err)
		inDays := func(days float64) time.Time { return time.Now().Add(time.Duration(days * float64(24*time.Hour))) }
		return &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: inDays(left - life), NotAfter: inDays(left)}, key
	}
	issuer, issuerKey := template("Example Issuing CA", spec.issuerLife, spec.issuerLeft)
	root, rootKey := template("Example Root", 5000, 2500)
	for _, ca := range []*x509.Certificate{issuer, root} {
		ca.IsCA, ca.BasicConstraintsValid = true, true
	}
	leaf, key := template("kms.example.com", spec.leafLife, spec.leafLeft)
	if !spec.lacksNames {
		leaf.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
	}
	sign := func(cert, issuer *x509.Certificate, key, issuerKey *ecdsa.PrivateKey) []byte {
		der, err := x509.CreateCertificate(rand.Reader, cert, issuer, key.Public(), issuerKey)
		mustWork(n.t, err)
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	}
	chain := [][]byte{sign(leaf, issuer, key, issuerKey), sign(issuer, root, issuerKey, rootKey)}
	n.writeFile(sign(root, root, rootKey, rootKey), n.dir, listener+"-root.crt")
	if spec.isReversed {
		slices.Reverse(chain)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	mustWork(n.t, err)
	certFile := n.writeFile(slices.Concat(chain...), n.dir, listener+".crt")
	keyFile := n.writeFile(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), n.dir, listener+".key")
	return []string{"--" + listener + "-cert", certFile, "--" + listener + "-key", keyFile}, leaf.NotAfter
}

// useChains is useChain for all three listeners.
func (n *testNode) useChains(spec chainSpec) (flags []string, leafEnds time.Time) {
	flags = []string{"--xks-listen", "127.0.0.1:8443", "--kmip-listen", "127.0.0.1:5696", "--metrics-listen", kmipMetrics}
	for _, listener := range []string{"tls", "xks", "kmip"} {
		var more []string
		more, leafEnds = n.useChain(listener, spec)
		flags = append(flags, more...)
	}
	return flags, leafEnds
}

func (n *testNode) scrape() string {
	response, err := (&http.Client{Transport: n.transport()}).Get("http://" + kmipMetrics + "/metrics")
	mustWork(n.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	mustWork(n.t, err)
	return string(text)
}

// submatches joins the first group of each match with spaces.
func submatches(pattern, text string) string {
	var found []string
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, match[1])
	}
	return strings.Join(found, " ")
}

var chainCases = []struct {
	name string
	spec chainSpec
	// kinds are the warnings among the metrics. doctor has the listener of each of doctor's warnings.
	kinds, doctor, says string
}{
	{"160 hours, with a third left", chainSpec{leafLife: 6.67, leafLeft: 2.2, issuerLife: 1000, issuerLeft: 500}, "", "", "is valid until"},
	{"90 days, with a third left", chainSpec{leafLife: 90, leafLeft: 29.9, issuerLife: 1000, issuerLeft: 500}, "", "", "is valid until"},
	{"a short-lived issuer, with a third left", chainSpec{leafLife: 9, leafLeft: 4, issuerLife: 9, issuerLeft: 3}, "", "", "is valid until"},
	{"an issuer that outlasts the leaf", chainSpec{leafLife: 6, leafLeft: 5, issuerLife: 1000, issuerLeft: 6}, "", "", "is valid until"},
	{"160 hours, not renewed", chainSpec{leafLife: 6.67, leafLeft: 1.5, issuerLife: 1000, issuerLeft: 500},
		"api-certificate kmip-certificate xks-certificate", "API XKS KMIP", "expires at .*XKS-CERT-FILE"},
	{"a year, with 29 days left", chainSpec{leafLife: 365, leafLeft: 29, issuerLife: 1000, issuerLeft: 500},
		"kmip-certificate", "KMIP", "expires at .*KMIP-CERT-FILE"},
	{"a year, with 13 days left", chainSpec{leafLife: 365, leafLeft: 13, issuerLife: 1000, issuerLeft: 500},
		"api-certificate kmip-certificate xks-certificate", "API XKS KMIP", "expires at .*TLS-CERT-FILE"},
	{"an issuer that ends first", chainSpec{leafLife: 365, leafLeft: 90, issuerLife: 1000, issuerLeft: 13},
		"certificate-chain", "API XKS KMIP", "expires at .*CN=Example Issuing CA"},
	{"a leaf cut to its issuer's end", chainSpec{leafLife: 6, leafLeft: 5, issuerLife: 1000, issuerLeft: 5},
		"certificate-chain", "API XKS KMIP", "expires at .*CN=Example Issuing CA"},
	{"an expired issuer", chainSpec{leafLife: 365, leafLeft: 90, issuerLife: 1000, issuerLeft: -1},
		"certificate-chain", "API XKS KMIP", "expired at .*CN=Example Issuing CA"},
	{"only a common name", chainSpec{leafLife: 365, leafLeft: 90, issuerLife: 1000, issuerLeft: 500, lacksNames: true},
		"", "API", "has no names"},
}

// TestOperatorsCertificateIsJudged replaces the files of a running node, and asks doctor about them
// also while the node is stopped.
func TestOperatorsCertificateIsJudged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		wantDoctor := func(name, listeners, says string, flags ...string) {
			t.Helper()
			d := n.examine(flags...).wantNone("failed certificates").want(`\w+ certificates .*the (API|XKS|KMIP) certificate ` + says)
			if got := submatches(`(?m)^warning certificates .*?the (API|XKS|KMIP) certificate`, d.lines); got != listeners {
				t.Errorf("%s: doctor warns of %q, want %q:\n%s", name, got, listeners, d.lines)
			}
		}
		var flags []string
		for _, c := range chainCases {
			flags, _ = n.useChains(c.spec)
			wantDoctor(c.name+", stopped", c.doctor, c.says, flags...)
		}
		n.serve(flags...)
		for _, c := range chainCases {
			_, leafEnds := n.useChains(c.spec)
			time.Sleep(probeReuse + time.Second)
			wantDoctor(c.name, c.doctor, c.says)
			metrics := n.scrape()
			if got := submatches(`kmsd_warnings_by_kind\{kind="([\w-]*certificate[\w-]*)"`, metrics); got != c.kinds {
				t.Errorf("%s: the warnings are %q, want %q", c.name, got, c.kinds)
			}
			ends, _ := strconv.ParseFloat(submatches(`\nkmsd_api_certificate_expiry_timestamp_seconds (\S+)`, metrics), 64)
			if int64(ends) != leafEnds.Unix() {
				t.Errorf("%s: the metric has %v, but the leaf ends at %v", c.name, time.Unix(int64(ends), 0), leafEnds)
			}
		}
	})
}

func TestClientsNameAnExpiredIntermediate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		flags, _ := n.useChain("tls", chainSpec{leafLife: 365, leafLeft: 90, issuerLife: 1000, issuerLeft: -1})
		n.serve(flags...)
		n.asRoot()
		remote := []string{"--endpoint", "https://" + n.api, "--ca-bundle", filepath.Join(n.dir, "tls-root.crt")}
		n.doctor(remote...).want(`failed certificates .*is not valid now.*CN=Example Issuing CA.* => ssh NODE sudo kmsd doctor`)
		for _, command := range []string{"members", "key list"} {
			got := n.run(append(strings.Fields(command), remote...)...)
			if !regexp.MustCompile(`has expired.*CN=Example Issuing CA.*\n.*run kmsd doctor on the node`).MatchString(got.err) {
				t.Errorf("%s: %+v", command, got)
			}
		}
	})
}

func TestChainInTheWrongOrderIsNamed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		good := chainSpec{leafLife: 365, leafLeft: 90, issuerLife: 1000, issuerLeft: 500}
		reversed := good
		reversed.isReversed = true
		for _, listener := range []string{"tls", "xks", "kmip"} {
			flags, _ := n.useChains(good)
			n.useChain(listener, reversed)
			n.wantExit(cli.ExitFailed, listener+".crt is in the wrong order", append([]string{"server"}, flags...)...)
		}
	})
}
