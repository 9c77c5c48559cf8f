package saml

import (
	"bytes"
	"crypto/rsa"
	"crypto/x509"
	"encoding/asn1"
	"slices"
	"time"

	"github.com/beevik/etree"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Metadata holds the parts of a provider's metadata document that kmsd uses.
type Metadata struct {
	Keys []Key
	// ValidUntil is zero if the document has no expiry. As in AWS, it is reported but not enforced.
	ValidUntil time.Time
}

// Key is an issuer's signing key.
type Key struct {
	Issuer string
	// Public is an RSA key in PKCS #1 form. The rest of its certificate is ignored, including the
	// validity period (SAML V2.0 Metadata Interoperability Profile, section 2.6.1).
	Public []byte
}

const (
	// maxMetadata limits a document's size in bytes, because it must fit in a Raft command.
	maxMetadata         = 128 << 10
	maxMetadataElements = 4000
	// maxKeys limits a provider's keys, because a caller can make the node try each of them.
	maxKeys                = 10
	minRSABits, maxRSABits = 2048, 8192
	// maxName limits the strings stored in records and sessions, in bytes (SAML Core, section
	// 8.3.6).
	maxName = 1024
)

// ParseMetadata reads a metadata document of at most 128 KiB. Errors: InvalidInput.
func ParseMetadata(text string) (*Metadata, error) {
	if len(text) > maxMetadata {
		return nil, unparsable(": it is longer than 128 KiB")
	}
	root := parse([]byte(text), maxMetadataElements)
	entities := all(root, nsMetadata, "EntityDescriptor")
	if is(root, nsMetadata, "EntityDescriptor") {
		entities = []*etree.Element{root}
	}
	until, ok := timeAttribute(root, "validUntil")
	if !ok || len(entities) == 0 {
		return nil, unparsable("")
	}
	m := &Metadata{ValidUntil: until}
	unreadable := false
	for _, entity := range entities {
		if !m.addKeys(entity) {
			unreadable = true
		}
	}
	if len(m.Keys) == 0 && unreadable {
		return nil, unparsable(": a signing certificate is not an X.509 certificate in base64")
	}
	if len(m.Keys) == 0 || len(m.Keys) > maxKeys {
		return nil, unparsable(": an identity provider needs 1 to 10 signing certificates with RSA keys of 2,048 to 8,192 bits")
	}
	return m, nil
}

func unparsable(why string) error {
	return &awstypes.Error{Code: awstypes.CodeInvalidInput, Message: "Could not parse metadata" + why}
}

// addKeys adds the entity's identity provider signing keys. It returns false if a certificate
// cannot be parsed.
func (m *Metadata) addKeys(entity *etree.Element) (readable bool) {
	issuer := attribute(entity, "entityID")
	if issuer == "" || len(issuer) > maxName {
		return true
	}
	readable = true
	for _, descriptor := range all(entity, nsMetadata, "IDPSSODescriptor", "KeyDescriptor") {
		certificates := all(descriptor, nsSignature, "KeyInfo", "X509Data", "X509Certificate")
		if use := attribute(descriptor, "use"); use != "" && use != "signing" || len(certificates) == 0 {
			continue
		}
		info := subjectPublicKeyInfo(content(certificates[0])) // the others are its CA chain
		readable = readable && info != nil
		public := publicKey(info)
		known := func(k Key) bool { return k.Issuer == issuer && bytes.Equal(k.Public, public) }
		if public != nil && !slices.ContainsFunc(m.Keys, known) {
			m.Keys = append(m.Keys, Key{issuer, public})
		}
	}
	return readable
}

// subjectPublicKeyInfo returns that field of a base64 certificate (RFC 5280, section 4.1), or nil.
// x509.ParseCertificate would reject flaws in fields that are irrelevant here, such as a negative
// serial number.
func subjectPublicKeyInfo(text string) []byte {
	der, err := decode(text)
	if err != nil {
		return nil
	}
	var certificate struct {
		TBS struct {
			Version                                           int `asn1:"optional,explicit,default:0,tag:0"`
			Serial, Algorithm, Issuer, Validity, Subject, Key asn1.RawValue
		}
		Algorithm, Signature asn1.RawValue
	}
	if rest, err := asn1.Unmarshal(der, &certificate); err != nil || len(rest) > 0 {
		return nil
	}
	return certificate.TBS.Key.FullBytes
}

// publicKey returns the key of a SubjectPublicKeyInfo in PKCS #1 form, or nil unless it is an RSA
// key of an accepted size.
func publicKey(info []byte) []byte {
	parsed, err := x509.ParsePKIXPublicKey(info)
	key, ok := parsed.(*rsa.PublicKey)
	if err != nil || !ok || key.N.BitLen() < minRSABits || key.N.BitLen() > maxRSABits {
		return nil
	}
	return x509.MarshalPKCS1PublicKey(key)
}
