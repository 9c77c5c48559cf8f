package saml

import (
	"bytes"
	"encoding/base64"
	"encoding/xml"
	"io"
	"strings"

	"github.com/beevik/etree"
)

// The namespaces.
const (
	nsProtocol  = "urn:oasis:names:tc:SAML:2.0:protocol"
	nsAssertion = "urn:oasis:names:tc:SAML:2.0:assertion"
	nsMetadata  = "urn:oasis:names:tc:SAML:2.0:metadata"
	nsSignature = "http://www.w3.org/2000/09/xmldsig#"
)

// Limits on a document's structure. Before anything is verified, canonicalization copies subtrees
// once per level and namespaces once per element.
const (
	maxDepth      = 16
	maxAttributes = 32  // per element
	maxPrefixes   = 32  // distinct prefixes per document
	maxNamespace  = 256 // bytes
	maxComments   = 100 // removing a comment shifts all its siblings
	// partsPerElement is the budget of tags, text nodes, comments and attributes for each allowed
	// element.
	partsPerElement = 8
)

// parse returns the root of a document, or nil if it is malformed, has more than the given number
// of elements, or exceeds another limit.
func parse(text []byte, elements int) *etree.Element {
	s := shape{elements: elements, parts: elements * partsPerElement, prefixes: map[string]bool{}}
	for d := xml.NewDecoder(bytes.NewReader(text)); ; {
		token, err := d.Token()
		if err == io.EOF {
			break
		}
		if err != nil || !s.accept(token) {
			return nil
		}
	}
	doc := etree.NewDocument()
	if doc.ReadFromBytes(text) != nil || len(doc.ChildElements()) != 1 {
		return nil
	}
	return doc.Root()
}

// shape tracks a document's structure against the limits.
type shape struct {
	elements, parts int // remaining
	depth, comments int
	prefixes        map[string]bool
}

// accept counts a token and reports whether the document is still within the limits. A DOCTYPE is
// rejected, so a document cannot define entities.
func (s *shape) accept(token xml.Token) bool {
	s.parts--
	switch t := token.(type) {
	case xml.Directive:
		return false
	case xml.ProcInst:
		return s.depth == 0 && s.parts >= 0
	case xml.Comment:
		s.comments++
	case xml.EndElement:
		s.depth--
	case xml.StartElement:
		s.depth, s.elements, s.parts = s.depth+1, s.elements-1, s.parts-len(t.Attr)
		for i, a := range t.Attr {
			declares := a.Name.Space == "xmlns" || a.Name.Local == "xmlns"
			if i == maxAttributes || declares && len(a.Value) > maxNamespace {
				return false
			}
			if declares {
				s.prefixes[a.Name.Local] = true
			}
		}
	}
	return s.parts >= 0 && s.elements >= 0 && s.depth <= maxDepth && s.comments <= maxComments && len(s.prefixes) <= maxPrefixes
}

// The functions below accept nil for a missing element.

func is(e *etree.Element, namespace, name string) bool {
	return e != nil && e.Tag == name && e.NamespaceURI() == namespace
}

// all returns the elements at the end of a path of children, all of which are of the namespace.
func all(e *etree.Element, namespace string, path ...string) (found []*etree.Element) {
	if e == nil {
		return nil
	}
	if len(path) == 0 {
		return []*etree.Element{e}
	}
	for _, child := range e.ChildElements() {
		if is(child, namespace, path[0]) {
			found = append(found, all(child, namespace, path[1:]...)...)
		}
	}
	return found
}

// one is like all, but returns nil unless exactly one element matches.
func one(e *etree.Element, namespace string, path ...string) *etree.Element {
	if found := all(e, namespace, path...); len(found) == 1 {
		return found[0]
	}
	return nil
}

// descendants returns the elements at any depth in e.
func descendants(e *etree.Element) (found []*etree.Element) {
	for _, child := range e.ChildElements() {
		found = append(append(found, child), descendants(child)...)
	}
	return found
}

// attribute returns the value of an attribute without a namespace.
func attribute(e *etree.Element, name string) string {
	if e == nil {
		return ""
	}
	for _, a := range e.Attr {
		if a.Space == "" && a.Key == name {
			return a.Value
		}
	}
	return ""
}

// content returns all the text in an element, untrimmed. A comment does not truncate it.
func content(e *etree.Element) string {
	if e == nil {
		return ""
	}
	var b strings.Builder
	for _, child := range e.Child {
		switch c := child.(type) {
		case *etree.CharData:
			b.WriteString(c.Data)
		case *etree.Element:
			b.WriteString(content(c))
		}
	}
	return b.String()
}

// decode reads base64 that may be broken into lines.
func decode(text string) ([]byte, error) {
	return base64.StdEncoding.DecodeString(strings.Join(strings.Fields(text), ""))
}
