package saml

import (
	"bytes"
	"crypto/rsa"
	"crypto/x509"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/beevik/etree"
	dsig "github.com/russellhaering/goxmldsig"
	"github.com/russellhaering/goxmldsig/etreeutils"
)

// maxSignatureElements limits the elements in a signature. A typical signature has 13.
const maxSignatureElements = 32

// algorithms lists the accepted signature and digest algorithms. The library would also accept
// SHA-1.
var algorithms = []string{
	dsig.RSASHA256SignatureMethod, dsig.RSASHA384SignatureMethod, dsig.RSASHA512SignatureMethod,
	"http://www.w3.org/2001/04/xmlenc#sha256", "http://www.w3.org/2001/04/xmldsig-more#sha384", "http://www.w3.org/2001/04/xmlenc#sha512",
}

// signedAssertion returns the response's only assertion, parsed from bytes signed by one of the
// issuer's keys. The signature may cover the assertion or the whole response. If both are signed,
// both must verify.
func signedAssertion(response *etree.Element, keys []Key) (*etree.Element, error) {
	sent := one(response, nsAssertion, "Assertion")
	if sent == nil {
		return nil, malformed("it must have one Assertion, which is not encrypted")
	}
	keys = slices.DeleteFunc(slices.Clone(keys), func(k Key) bool { return k.Issuer != issuerOf(sent) })
	if len(keys) == 0 {
		return nil, invalid("Issuer not present in specified provider")
	}
	signed, err := verifyBoth(response, sent, keys)
	if err != nil {
		return nil, err
	}
	if !is(signed, nsAssertion, "Assertion") || issuerOf(signed) != issuerOf(sent) {
		return nil, errSignature
	}
	return signed, nil
}

// verifyBoth verifies the signatures of the response and its assertion, one of which may be absent.
// It returns the assertion as it was signed.
func verifyBoth(response, assertion *etree.Element, keys []Key) (*etree.Element, error) {
	inner := one(assertion, nsSignature, "Signature")
	if inner != nil && len(all(response, nsSignature, "Signature")) == 0 {
		return verifyPart(assertion, nil, keys)
	}
	// Verify the response first: verifyPart modifies the signature that it checks, and the outer
	// signature covers the inner one.
	signed, err := verifyPart(response, inner, keys)
	switch {
	case err != nil:
		return nil, err
	case inner != nil:
		return verifyPart(assertion, nil, keys)
	}
	return one(signed, nsAssertion, "Assertion"), nil
}

// verifyPart returns the content of an element that one of the keys has signed. inner is a nested
// signature that the caller verifies separately, or nil.
func verifyPart(part, inner *etree.Element, keys []Key) (*etree.Element, error) {
	covered, err := signedPart(part, inner)
	if err != nil {
		return nil, err
	}
	key := likelyKey(one(covered, nsSignature, "Signature", "SignatureValue"), keys)
	if key == nil {
		return nil, errSignature
	}
	signed := verify(covered, key)
	switch {
	case signed == nil && needsPrefixList(one(covered, nsSignature, "Signature", "SignedInfo")):
		return nil, invalid("Response signature invalid: a PrefixList in CanonicalizationMethod is not supported")
	case !is(signed, part.NamespaceURI(), part.Tag):
		return nil, errSignature
	}
	return signed, nil
}

// padding is the start of every signature after the public key operation, following a zero byte
// (RFC 8017, section 9.2).
var padding = []byte("\x01\xff\xff\xff\xff\xff\xff\xff\xff")

// likelyKey returns the key under which a signature has valid padding, or nil. This proves nothing
// about the message. It avoids canonicalizing the XML once per key, or at all if none of the keys
// made the signature.
func likelyKey(value *etree.Element, keys []Key) *rsa.PublicKey {
	signature, err := decode(content(value))
	if err != nil {
		return nil
	}
	for _, key := range keys {
		public, err := x509.ParsePKCS1PublicKey(key.Public)
		if err != nil || public.Size() != len(signature) {
			continue
		}
		n := new(big.Int).SetBytes(signature)
		if bytes.HasPrefix(n.Exp(n, big.NewInt(int64(public.E)), public.N).Bytes(), padding) {
			return public
		}
	}
	return nil
}

func issuerOf(assertion *etree.Element) string {
	return strings.TrimSpace(content(one(assertion, nsAssertion, "Issuer")))
}

// signedPart returns a copy of a signed element. Apart from inner, the copy has no other signature
// that the library could mistake for the one checked here.
func signedPart(part, inner *etree.Element) (*etree.Element, error) {
	signature := one(part, nsSignature, "Signature")
	another := func(e *etree.Element) bool { return e.Tag == "Signature" && e != signature && e != inner }
	if signature == nil || len(descendants(signature)) > maxSignatureElements || slices.ContainsFunc(descendants(part), another) {
		return nil, errSignature
	}
	if slices.ContainsFunc(descendants(signature), weak) {
		return nil, invalid("Response signature invalid: it must use RSA with SHA-256, SHA-384 or SHA-512")
	}
	for _, e := range signature.SelectElements("KeyInfo") { // keys supplied by the caller are never parsed
		signature.RemoveChild(e)
	}
	namespaces, err := etreeutils.NSBuildParentContext(part)
	if err == nil {
		part, err = etreeutils.NSDetatch(namespaces, part)
	}
	if err != nil {
		return nil, errSignature
	}
	return part, nil
}

// weak reports whether a signature element names an algorithm that is not accepted. Like the
// library, it ignores namespaces here.
func weak(e *etree.Element) bool {
	return (e.Tag == "SignatureMethod" || e.Tag == "DigestMethod") &&
		slices.ContainsFunc(e.Attr, func(a etree.Attr) bool { return a.Key == "Algorithm" && !slices.Contains(algorithms, a.Value) })
}

// needsPrefixList reports whether the canonical form of a SignedInfo depends on the PrefixList of its
// CanonicalizationMethod. The library ignores the list there, so that such a signature never verifies.
func needsPrefixList(info *etree.Element) bool {
	method := one(info, nsSignature, "CanonicalizationMethod")
	if method == nil {
		return false
	}
	list := attribute(one(method, string(dsig.CanonicalXML10ExclusiveAlgorithmId), "InclusiveNamespaces"), "PrefixList")
	scope, err := etreeutils.NSBuildParentContext(method)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(strings.Fields(list), func(prefix string) bool {
		if prefix == "#default" {
			prefix = ""
		}
		_, err := scope.LookupPrefix(prefix)
		return err == nil && prefix != info.Space // its own prefix is declared anyway
	})
}

// verify returns the content of an element that the key has signed, or nil if verification fails.
func verify(e *etree.Element, key *rsa.PublicKey) *etree.Element {
	// The library takes keys as certificates, which must be valid by its clock.
	at := time.Unix(0, 0)
	holder := &x509.Certificate{PublicKey: key, NotBefore: at, NotAfter: at}
	checker := dsig.NewDefaultValidationContext(&dsig.MemoryX509CertificateStore{Roots: []*x509.Certificate{holder}})
	checker.Clock = dsig.NewFakeClockAt(at)
	signed, err := checker.Validate(e)
	if err != nil {
		return nil
	}
	return signed
}
