package saml_test

import (
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/iam/saml"
	"github.com/kmsd/kmsd/test/kit/samlidp"
)

var now = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)

const (
	arn         = "arn:aws:iam::123456789012:saml-provider/corp"
	noSignature = "InvalidIdentityToken: Response signature invalid"
	noAudience  = "InvalidIdentityToken: Response does not contain the required audience."
	malformed   = "InvalidIdentityToken: Invalid SAML response: "
	expired     = "ExpiredTokenException: Response has expired"
)

func trust(t testing.TB, metadata string) *saml.Provider {
	t.Helper()
	m, err := saml.ParseMetadata(metadata)
	if err != nil {
		t.Fatal(err)
	}
	return &saml.Provider{ARN: arn, Keys: m.Keys}
}

// outcome is the subject of a response, or its refusal.
func outcome(p *saml.Provider, response string) string {
	a, err := p.Check(samlidp.Encode(response), now)
	if err != nil {
		return err.Error()
	}
	return a.Subject
}

func file(t testing.TB, name string) string {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func swap(text string, pairs ...string) string { return strings.NewReplacer(pairs...).Replace(text) }

// The files were signed by xmlsec1, and are far from their canonical form.
func TestSignaturesOfXMLSec(t *testing.T) {
	t.Parallel()
	p := trust(t, file(t, "metadata.xml"))
	for _, name := range []string{"signed-response.xml", "signed-assertion.xml"} {
		a, err := p.Check(samlidp.Encode(file(t, name))+"\r\n", now)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if a.Subject != "zoë & <co>" || a.SubjectType != "urn:oasis:names:tc:SAML:1.1:nameid-format:unspecified" || !slices.Equal(a.Values("edupersonaffiliation"), []string{"staff", "member"}) {
			t.Errorf("%s: got %+v", name, a)
		}
	}
}

func TestOnlyWhatIsSignedCounts(t *testing.T) {
	t.Parallel()
	idp, response := samlidp.One(), samlidp.Response
	p := trust(t, samlidp.Metadata(idp))
	plain := samlidp.Assertion(now)
	signed, forged := idp.Sign(plain), swap(plain, "alice", "admin")
	signature := regexp.MustCompile(`<Signature .*</Signature>`).FindString(signed)
	value := regexp.MustCompile(`<SignatureValue>[^<]*`)
	const weak, notOne = noSignature + ": it must use RSA with SHA-256, SHA-384 or SHA-512", malformed + "it must have one Assertion, which is not encrypted"
	for _, tt := range []struct{ name, response, want string }{
		{"the assertion", response(signed), "alice"},
		{"the response", idp.Sign(response(plain)), "alice"},
		{"both", idp.Sign(response(signed)), "alice"},
		{"a changed response around a good assertion", swap(idp.Sign(response(signed)), `ID="_r" Version="2.0"`, `ID="_r" Version="2.1"`), noSignature},
		{"another key's response around a good assertion", samlidp.Other().Sign(response(signed)), noSignature},
		{"a good response around another key's assertion", idp.Sign(response(samlidp.Other().Sign(plain))), noSignature},
		{"the assertion's signature on both", response(signature + signed), noSignature},
		{"two signatures of the response", idp.Sign(idp.Sign(response(signed))), noSignature},
		{"nothing", response(plain), noSignature},
		{"another key, which is sent along", response(samlidp.Other().Sign(plain)), noSignature},
		{"the signature of another assertion", response(value.ReplaceAllString(idp.Sign(forged), value.FindString(signed))), noSignature},
		{"a changed assertion", response(swap(signed, "alice", "admin")), noSignature},
		{"a changed response", swap(idp.Sign(response(plain)), "alice", "admin"), noSignature},
		{"a comment in the name", response(swap(signed, "alice", "al<!-- -->ice")), "alice"},
		{"a subject in the signature", response(swap(signed, "</Signature>", `<Subject xmlns="urn:oasis:names:tc:SAML:2.0:assertion"><NameID>admin</NameID></Subject></Signature>`)), "alice"},
		{"an assertion in the response's signature", swap(idp.Sign(response(plain)), "</Signature>", forged+"</Signature>"), "alice"},
		{"another assertion before", response(forged + signed), notOne},
		{"another assertion behind", response(signed + forged), notOne},
		{"the signed one aside", response("<Extensions>" + signed + "</Extensions>" + forged), noSignature},
		{"the signed one inside", response(swap(forged, "</Assertion>", signed+"</Assertion>")), noSignature},
		{"the signed one in its signature", response(swap(forged, "</Issuer>", "</Issuer>"+swap(signature, "</Signature>", plain+"</Signature>"))), noSignature},
		{"a signed response inside", response(idp.Sign(response("")) + forged), noSignature},
		{"the assertion's signature on the response", response(signature + forged), noSignature},
		{"two signatures", response(swap(signed, signature, signature+signature)), noSignature},
		{"SHA-1", response(swap(signed, "2001/04/xmldsig-more#rsa-sha256", "2000/09/xmldsig#rsa-sha1")), weak},
		{"a digest of SHA-1", response(swap(signed, "2001/04/xmlenc#sha256", "2000/09/xmldsig#sha1")), weak},
		{"a MAC", response(swap(signed, "rsa-sha256", "hmac-sha256")), weak},
		{"encrypted", response(`<EncryptedAssertion xmlns="urn:oasis:names:tc:SAML:2.0:assertion"/>`), notOne},
		{"a failure", swap(response(signed), "Success", "Responder"), "IDPRejectedClaim: The identity provider reported that authentication failed."},
	} {
		if got := outcome(p, tt.response); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestWhatAssertionsMustSay(t *testing.T) {
	t.Parallel()
	p := trust(t, samlidp.Metadata(samlidp.Other(), samlidp.One()))
	const audience, recipient = "urn:amazon:webservices", "https://signin.aws.amazon.com/saml"
	const early, bearer = "InvalidIdentityToken: Response is not valid yet", malformed + "it must have one SubjectConfirmation"
	for _, tt := range [][]string{ // the outcome, then what is replaced by what
		{"alice", audience, recipient + "#2"},
		{"alice", recipient, "https://us-east-1.signin.aws.amazon.com/saml/acs/SAMLSP0123"},
		{"alice", audience, arn, recipient, "http://localhost:8000"},
		{noAudience, audience, "https://wiki.example.com"},
		{noAudience, audience, arn + "2"},
		{noAudience, recipient, "https://signin.aws.amazon.com.example/saml"},
		{noAudience, "AudienceRestriction", "ProxyRestriction"},
		{noAudience, "Conditions", "Advice"},
		{noAudience, "</Conditions>", "<AudienceRestriction><Audience>other</Audience></AudienceRestriction></Conditions>"},
		{malformed + "conditions other", "</Conditions>", "<OneTimeUse></OneTimeUse></Conditions>"},
		{"InvalidIdentityToken: Issuer not present in specified provider", samlidp.Issuer, "https://other.example"},
		{bearer, "cm:bearer", "cm:holder-of-key"},
		{bearer, "</Subject>", "<SubjectConfirmation></SubjectConfirmation></Subject>"},
		{bearer, `Data NotOnOrAfter="2026-11-24T12:10:00Z"`, "Data"},
		{expired, `12:10:00Z" Recipient`, `12:00:00Z" Recipient`},
		{expired, `12:10:00Z">`, `12:00:00Z">`},
		{expired, "></AuthnStatement>", ` SessionNotOnOrAfter="2026-11-24T12:00:00.5Z"></AuthnStatement>`},
		{"alice", "12:00:00Z", "11:55:00Z"},
		{"ExpiredTokenException: Token must be redeemed within 5 minutes of issuance", "12:00:00Z", "11:54:59Z"},
		{"alice", "12:00:00Z", "12:04:00Z"},
		{early, `NotBefore="2026`, `NotBefore="2027`},
		{early, `IssueInstant="2026`, `IssueInstant="2027`},
		{malformed + "a time", "12:10:00Z", "noon"},
		{malformed + "a time", "2026-11-24T12:10:00Z", "0001-01-01T00:00:00Z"},
		{malformed + "its Assertion", `Version="2.0"`, `Version="1.1"`},
		{malformed + "ID, NameID", "alice", strings.Repeat("a", 1025)},
	} {
		if got := outcome(p, samlidp.Response(samlidp.One().Sign(swap(samlidp.Assertion(now), tt[1:]...)))); !strings.HasPrefix(got, tt[0]) {
			t.Errorf("%q: got %q, want %q", tt[1:], got, tt[0])
		}
	}
}

func numbered(format string, n int) (text string) {
	for i := range n {
		text += fmt.Sprintf(format, i)
	}
	return text
}

func TestShapeIsBounded(t *testing.T) {
	t.Parallel()
	p := trust(t, samlidp.Metadata(samlidp.One()))
	good := samlidp.Response(samlidp.One().Sign(samlidp.Assertion(now)))
	with := func(text string) string { return swap(good, "<Status>", text+"<Status>") }
	for name, response := range map[string]string{
		"a document type": `<!DOCTYPE Response [<!ENTITY a "b">]>` + good,
		"an instruction":  with("<?a b?>"),
		"two roots":       good + good,
		"no end":          strings.TrimSuffix(good, "</Response>"),
		"depth":           with(strings.Repeat("<a>", 16) + strings.Repeat("</a>", 16)),
		"elements":        with(strings.Repeat("<a/>", 900)),
		"comments":        with(strings.Repeat("<!---->", 101)),
		"texts":           with(strings.Repeat("a<![CDATA[]]>", 4000)),
		"attributes":      with("<a" + numbered(` a%d=""`, 33) + "/>"),
		"prefixes":        with(numbered(`<a xmlns:a%d="a"/>`, 33)),
		"a namespace":     with(`<a xmlns="` + strings.Repeat("a", 257) + `"/>`),
	} {
		if got := outcome(p, response); got != malformed+"it is no Response of SAML 2.0, or too complex" {
			t.Errorf("%s: got %q", name, got)
		}
	}
	roles := numbered("arn:aws:iam::123456789012:role/r%d,"+arn+"</AttributeValue><AttributeValue>", 600)
	if got := outcome(p, samlidp.One().Sign(samlidp.Response(samlidp.Assertion(now, "Role", roles)))); got != "alice" {
		t.Errorf("600 roles: got %q", got)
	}
}

func TestMetadata(t *testing.T) {
	t.Parallel()
	if m, err := saml.ParseMetadata(file(t, "metadata.xml")); err != nil || m.ValidUntil.Year() != 2030 {
		t.Errorf("got %+v, %v", m, err)
	}
	good := samlidp.Metadata(samlidp.One())
	for name, text := range map[string]string{
		"no XML":               "{}",
		"a key for encryption": swap(good, "signing", "encryption"),
		"a service's key":      swap(good, "IDPSSO", "SPSSO"),
		"no issuer":            swap(good, samlidp.Issuer, ""),
		"no certificate":       swap(good, "<X509Certificate>", "<X509Certificate>AAAA"),
		"too long":             good + strings.Repeat(" ", 128<<10),
		"eleven keys":          "<EntitiesDescriptor>" + numbered(swap(good, samlidp.Issuer, "urn:%d"), 11) + "</EntitiesDescriptor>",
	} {
		if _, err := saml.ParseMetadata(text); err == nil || !strings.HasPrefix(err.Error(), "InvalidInput: Could not parse metadata") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// Only the key of a certificate counts.
func TestCertificateWithNegativeSerialNumber(t *testing.T) {
	t.Parallel()
	metadata := samlidp.Metadata(samlidp.One())
	text := regexp.MustCompile(`<X509Certificate>([^<]*)`).FindStringSubmatch(metadata)[1]
	der, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		t.Fatal(err)
	}
	const version3 = "\xa0\x03\x02\x01\x02" // the serial number's tag, length and first byte follow
	der[strings.Index(string(der), version3)+len(version3)+2] = 0x80
	if _, err := x509.ParseCertificate(der); err == nil || !strings.Contains(err.Error(), "negative serial") {
		t.Fatalf("the certificate does not have the flaw: %v", err)
	}
	p := trust(t, swap(metadata, text, samlidp.Encode(der)))
	if got := outcome(p, samlidp.Response(samlidp.One().Sign(samlidp.Assertion(now)))); got != "alice" {
		t.Errorf("got %q", got)
	}
	for name, broken := range map[string]string{
		"truncated": samlidp.Encode(der[:len(der)-1]), "trailing bytes": samlidp.Encode(append(der, 0)), "not base64": "-----BEGIN",
	} {
		_, err := saml.ParseMetadata(swap(metadata, text, broken))
		if err == nil || !strings.HasSuffix(err.Error(), "is not an X.509 certificate in base64") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// The refusal names the PrefixList only if it changes what is signed.
func TestPrefixListInCanonicalizationMethod(t *testing.T) {
	t.Parallel()
	idp := samlidp.One()
	p := trust(t, samlidp.Metadata(idp))
	const xs = ` xmlns:xs="http://www.w3.org/2001/XMLSchema"`
	respond := func(list, declarations string) string {
		signed := idp.SignWithPrefixList(samlidp.Assertion(now), list, declarations)
		return swap(samlidp.Response(signed), ` ID="_r"`, xs+` ID="_r"`)
	}
	for _, tt := range []struct{ name, response, want string }{
		{"a prefix in scope", respond("xs", xs), noSignature + ": a PrefixList in CanonicalizationMethod is not supported"},
		{"a list without effect", respond("#default other", ""), "alice"},
		{"the same, with a changed assertion", swap(respond("#default other", ""), "alice", "admin"), noSignature},
	} {
		if got := outcome(p, tt.response); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

// No mutation of a response yields an assertion about another subject.
func FuzzCheck(f *testing.F) {
	p := trust(f, file(f, "metadata.xml"))
	f.Add(file(f, "signed-response.xml"))
	f.Add(file(f, "signed-assertion.xml"))
	f.Fuzz(func(t *testing.T, response string) {
		if a, err := p.Check(samlidp.Encode(response), now); err == nil && a.Subject != "zoë & <co>" {
			t.Errorf("got %+v", a)
		}
	})
}

func FuzzParseMetadata(f *testing.F) {
	f.Add(file(f, "metadata.xml"))
	f.Fuzz(func(t *testing.T, text string) {
		if m, err := saml.ParseMetadata(text); err == nil && len(m.Keys) == 0 {
			t.Error("a provider without keys")
		}
	})
}
