// Package samlidp is a SAML identity provider for tests. It writes XML that is already canonical
// (Exclusive XML Canonicalization 1.0), so it can sign without the library that kmsd verifies with.
// It is not part of kmsd.
package samlidp

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"strings"
	"sync"
	"time"
)

// Issuer is the entity id of all providers.
const Issuer = "https://example.com/saml"

// Provider has a key, with a certificate that has expired.
type Provider struct {
	key         *rsa.PrivateKey
	certificate string
}

// One and Other are two providers. Each is generated once, because RSA key generation is slow.
var One, Other = sync.OnceValue(generate), sync.OnceValue(generate)

func generate() *Provider {
	key := must(rsa.GenerateKey(rand.Reader, 2048))
	template := &x509.Certificate{NotBefore: time.Unix(1e9, 0), NotAfter: time.Unix(1e9+1, 0)}
	return &Provider{key, Encode(must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)))}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Encode returns base64.
func Encode[T string | []byte](text T) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

const dsig = ` xmlns="http://www.w3.org/2000/09/xmldsig#"`

func (p *Provider) keyInfo() string {
	return `<KeyInfo><X509Data><X509Certificate>` + p.certificate + `</X509Certificate></X509Data></KeyInfo>`
}

// Metadata is a document with the keys of the providers.
func Metadata(providers ...*Provider) string {
	var text strings.Builder
	text.WriteString(`<md:EntityDescriptor` + dsig + ` xmlns:md="urn:oasis:names:tc:SAML:2.0:metadata" entityID="` + Issuer + `">` +
		`<md:IDPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol">`)
	for _, p := range providers {
		text.WriteString(`<md:KeyDescriptor use="signing">` + p.keyInfo() + `</md:KeyDescriptor>`)
	}
	return text.String() + `</md:IDPSSODescriptor></md:EntityDescriptor>`
}

// Assertion returns an unsigned assertion about "alice" for AWS, valid for ten minutes. attributes
// alternates names and values. A capitalized name gets AWS's attribute prefix.
func Assertion(now time.Time, attributes ...string) string {
	from, until := now.UTC().Format(time.RFC3339), now.UTC().Add(10*time.Minute).Format(time.RFC3339)
	var text strings.Builder
	text.WriteString(`<Assertion xmlns="urn:oasis:names:tc:SAML:2.0:assertion" ID="_a" IssueInstant="` + from + `" Version="2.0"><Issuer>` + Issuer + `</Issuer>` +
		`<Subject><NameID Format="urn:oasis:names:tc:SAML:2.0:nameid-format:persistent">alice</NameID>` +
		`<SubjectConfirmation Method="urn:oasis:names:tc:SAML:2.0:cm:bearer">` +
		`<SubjectConfirmationData NotOnOrAfter="` + until + `" Recipient="https://signin.aws.amazon.com/saml">` +
		`</SubjectConfirmationData></SubjectConfirmation></Subject>` +
		`<Conditions NotBefore="` + from + `" NotOnOrAfter="` + until + `">` +
		`<AudienceRestriction><Audience>urn:amazon:webservices</Audience></AudienceRestriction></Conditions>` +
		`<AuthnStatement AuthnInstant="` + from + `"></AuthnStatement><AttributeStatement>`)
	for i := 0; i < len(attributes); i += 2 {
		name := attributes[i]
		if 'A' <= name[0] && name[0] <= 'Z' {
			name = "https://aws.amazon.com/SAML/Attributes/" + name
		}
		text.WriteString(`<Attribute Name="` + name + `"><AttributeValue>` + attributes[i+1] + `</AttributeValue></Attribute>`)
	}
	return text.String() + `</AttributeStatement></Assertion>`
}

// Response returns an unsigned successful response.
func Response(content string) string {
	return `<Response xmlns="urn:oasis:names:tc:SAML:2.0:protocol" ID="_r" Version="2.0">` +
		`<Issuer xmlns="urn:oasis:names:tc:SAML:2.0:assertion">` + Issuer + `</Issuer>` +
		`<Status><StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"></StatusCode></Status>` + content + `</Response>`
}

// Sign inserts a signature into an assertion or a response, after its Issuer (SAML Core, section
// 5.4).
func (p *Provider) Sign(element string) string { return p.SignWithPrefixList(element, "", "") }

// SignWithPrefixList is Sign with a PrefixList in CanonicalizationMethod, unless list is empty.
// declarations are the attributes that the list adds to the canonical SignedInfo.
func (p *Provider) SignWithPrefixList(element, list, declarations string) string {
	const exclusive = ` Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#">`
	if list != "" {
		list = `<InclusiveNamespaces xmlns="http://www.w3.org/2001/10/xml-exc-c14n#" PrefixList="` + list + `"></InclusiveNamespaces>`
	}
	_, id, _ := strings.Cut(element, ` ID="`)
	id, _, _ = strings.Cut(id, `"`)
	digest := sha256.Sum256([]byte(element))
	info := `<CanonicalizationMethod` + exclusive + list + `</CanonicalizationMethod>` +
		`<SignatureMethod Algorithm="http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"></SignatureMethod><Reference URI="#` + id + `"><Transforms>` +
		`<Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"></Transform><Transform` + exclusive + `</Transform></Transforms>` +
		`<DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"></DigestMethod>` +
		`<DigestValue>` + Encode(digest[:]) + `</DigestValue></Reference></SignedInfo>`
	digest = sha256.Sum256([]byte(`<SignedInfo` + dsig + declarations + `>` + info))
	value := Encode(must(rsa.SignPKCS1v15(nil, p.key, crypto.SHA256, digest[:])))
	signature := `<Signature` + dsig + `><SignedInfo>` + info + `<SignatureValue>` + value + `</SignatureValue>` + p.keyInfo() + `</Signature>`
	return strings.Replace(element, `</Issuer>`, `</Issuer>`+signature, 1)
}

// Respond signs an assertion, and returns the response as AssumeRoleWithSAML takes it.
func (p *Provider) Respond(assertion string) string { return Encode(Response(p.Sign(assertion))) }
