package keycmd

import (
	"cmp"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// An attributeType is a part of a subject, with OpenSSL's names.
type attributeType struct {
	names, oid string
	tag        int // 0 if it depends on the value
}

const countryOID = "2.5.4.6"

var attributeTypes = []attributeType{
	{"CN commonName", "2.5.4.3", 0},
	{"SN surname", "2.5.4.4", 0},
	{"serialNumber", "2.5.4.5", 0},
	{"C countryName", countryOID, asn1.TagPrintableString},
	{"L localityName", "2.5.4.7", 0},
	{"ST stateOrProvinceName", "2.5.4.8", 0},
	{"street streetAddress", "2.5.4.9", 0},
	{"O organizationName", "2.5.4.10", 0},
	{"OU organizationalUnitName", "2.5.4.11", 0},
	{"title", "2.5.4.12", 0},
	{"description", "2.5.4.13", 0},
	{"businessCategory", "2.5.4.15", 0},
	{"postalCode", "2.5.4.17", 0},
	{"name", "2.5.4.41", 0},
	{"GN givenName", "2.5.4.42", 0},
	{"initials", "2.5.4.43", 0},
	{"generationQualifier", "2.5.4.44", 0},
	{"dnQualifier", "2.5.4.46", asn1.TagPrintableString},
	{"pseudonym", "2.5.4.65", 0},
	{"organizationIdentifier", "2.5.4.97", 0},
	{"UID userId", "0.9.2342.19200300.100.1.1", 0},
	{"DC domainComponent", "0.9.2342.19200300.100.1.25", asn1.TagIA5String},
	{"emailAddress", "1.2.840.113549.1.9.1", asn1.TagIA5String},
	{"jurisdictionL", "1.3.6.1.4.1.311.60.2.1.1", 0},
	{"jurisdictionST", "1.3.6.1.4.1.311.60.2.1.2", 0},
	{"jurisdictionC", "1.3.6.1.4.1.311.60.2.1.3", asn1.TagPrintableString},
}

// parseSubject reads the syntax of "openssl req -subj". A backslash escapes the next character, and +NAME=
// continues a multi-valued part. Like OpenSSL, it skips empty attributes, whose names it returns.
func parseSubject(text string) (subject pkix.RDNSequence, skipped []string, err error) {
	text = strings.TrimPrefix(text, "subject=")
	if !strings.HasPrefix(text, "/") {
		return nil, nil, errors.New("write it like /C=DE/O=Example/CN=shop, not with commas as in RFC 4514\n" +
			"Print a certificate's subject in that form: openssl x509 -in FILE -noout -subject -nameopt compat")
	}
	next := regexp.MustCompile(`^([/+])([\w.]+)=((?:\\.|[^/\\])*?)(/|\+[\w.]+=|$)`)
	for text != "" && text != "/" {
		match := next.FindStringSubmatch(text)
		if match == nil {
			return nil, nil, fmt.Errorf(`%.40q is not /NAME=VALUE: within a value, write \/ and \\`, text)
		}
		separator, name, value, following := match[1], match[2], match[3], match[4]
		text = text[len(match[0])-len(following):]
		if value == "" {
			skipped = append(skipped, name)
			continue
		}
		attribute, err := newAttribute(name, unescape(value))
		if err != nil {
			return nil, nil, err
		}
		if separator == "/" || subject == nil {
			subject = append(subject, nil)
		}
		last := len(subject) - 1
		subject[last] = append(subject[last], attribute)
	}
	return subject, skipped, nil
}

// unescape resolves backslash escapes. They include \xC3, which is how OpenSSL prints a byte outside ASCII.
func unescape(value string) string {
	return regexp.MustCompile(`\\(x[89A-F][0-9A-F]|.)`).ReplaceAllStringFunc(value, func(escape string) string {
		if b, _ := hex.DecodeString(escape[2:]); len(b) == 1 {
			return string(b)
		}
		return escape[1:]
	})
}

// stringTag chooses the ASN.1 string type of a value. The choice must not change: some verifiers compare names byte by
// byte, so a renewed CA needs the same encoding.
func stringTag(value string) int {
	if regexp.MustCompile(`^[A-Za-z0-9 '()+,./:=?-]*$`).MatchString(value) {
		return asn1.TagPrintableString
	}
	return asn1.TagUTF8String
}

func newAttribute(name, value string) (attribute pkix.AttributeTypeAndValue, err error) {
	kind := attributeType{oid: name}
	for _, known := range attributeTypes {
		if known.oid == name || slices.Contains(strings.Fields(known.names), name) {
			kind = known
		}
	}
	for arc := range strings.SplitSeq(kind.oid, ".") {
		number, err := strconv.Atoi(arc)
		if err != nil {
			return attribute, fmt.Errorf("the attribute %.40s is unknown: use a name such as C, O, CN, DC or emailAddress, or an OID such as 2.5.4.20", name)
		}
		attribute.Type = append(attribute.Type, number)
	}
	attribute.Value = asn1.RawValue{Tag: cmp.Or(kind.tag, stringTag(value)), Bytes: []byte(value)}
	der, err := asn1.Marshal(attribute)
	if err != nil {
		return attribute, fmt.Errorf("%.40s is not a valid OID", name)
	}
	_, err = asn1.Unmarshal(der, new(pkix.AttributeTypeAndValue)) // checks the string type's characters
	switch {
	case err != nil || strings.ContainsFunc(value, func(c rune) bool { return unicode.Is(unicode.C, c) }):
		return attribute, fmt.Errorf("%.40q has a character that %.40s cannot have", value, name)
	case kind.oid == countryOID && len(value) != 2:
		return attribute, errors.New("a country has two letters, as in /C=DE")
	}
	return attribute, nil
}
