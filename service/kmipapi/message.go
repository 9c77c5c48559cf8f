package kmipapi

import (
	"strconv"

	"github.com/ovh/kmip-go"

	"github.com/kmsd/kmsd/internal/awstypes"
)

const (
	maxBatchItems = 32
	// maxResponseSize applies unless the request has a lower Maximum Response Size.
	maxResponseSize = 1 << 20
)

// A message is a request, with the fields of its header that matter. Credentials in the header do not,
// because the certificate identifies the client.
type message struct {
	protocol       kmip.ProtocolVersion
	maxSize, count int64
	onError        kmip.BatchErrorContinuationOption
	// items are the batch items, up to the first one too many.
	items []item
}

// splitMessage reports false for a malformed request.
func splitMessage(request []byte) (m message, ok bool) {
	whole, rest := cut(request)
	if whole == nil || len(rest) > 0 || whole.tag() != kmip.TagRequestMessage || !wellFormed(whole, maxDepth) {
		return m, false
	}
	for field := range whole.fields() {
		switch {
		case !ok && field.tag() == kmip.TagRequestHeader:
			m.readHeader(field)
			ok = true
		case !ok || field.tag() != kmip.TagBatchItem:
			return m, false
		case len(m.items) <= maxBatchItems:
			m.items = append(m.items, field)
		}
	}
	return m, ok
}

func (m *message) readHeader(header item) {
	for field := range header.fields() {
		switch field.tag() {
		case kmip.TagProtocolVersion:
			major, minor := field.field(kmip.TagProtocolVersionMajor), field.field(kmip.TagProtocolVersionMinor)
			if major != nil && minor != nil {
				m.protocol = kmip.ProtocolVersion{ProtocolVersionMajor: int32(major.number()), ProtocolVersionMinor: int32(minor.number())}
			}
		case kmip.TagMaximumResponseSize:
			m.maxSize = field.number()
		case kmip.TagBatchErrorContinuationOption:
			m.onError = kmip.BatchErrorContinuationOption(field.number())
		case kmip.TagBatchCount:
			m.count = field.number()
		}
	}
}

// check returns the version of the response, and the error if nothing can be run.
func (m *message) check() (version, *awstypes.Error) {
	v, served := versionOf(m.protocol)
	switch items := len(m.items); {
	case !served:
		return v, invalidMessage("KMIP " + m.protocol.String() + " is not supported. Use 1.0 to 1.4.")
	case items > maxBatchItems:
		return v, invalidMessage("A batch can have at most " + strconv.Itoa(maxBatchItems) + " items.")
	case items == 0 || int64(items) != m.count:
		return v, invalidMessage("The Batch Count must be the number of batch items, and at least 1.")
	case m.onError > kmip.BatchErrorContinuationOptionUndo:
		return v, invalidMessage("The Batch Error Continuation Option is unknown.")
	case m.onError == kmip.BatchErrorContinuationOptionUndo && items > 1:
		return v, unsupported("Undoing a batch")
	}
	return v, nil
}

func (m *message) responseLimit() int {
	if m.maxSize <= 0 {
		return maxResponseSize
	}
	return int(min(m.maxSize, maxResponseSize))
}
