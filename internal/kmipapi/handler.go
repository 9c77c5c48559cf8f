package kmipapi

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/ovh/kmip-go"

	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/service"
)

const (
	maxBatchItems = 32
	// maxResponseSize applies unless the request has a lower Maximum Response Size.
	maxResponseSize = 1 << 20
)

// Peer is the other end of a connection.
type Peer struct {
	// Fingerprint is the SHA-256 hash of the SubjectPublicKeyInfo that the TLS handshake proved.
	Fingerprint [32]byte
	Source      kms.Source
}

// Handler answers KMIP requests. It is safe for concurrent use.
type Handler struct {
	service *service.Service
	now     func() time.Time
}

// NewHandler returns a handler for a service that has the operations of Rows.
func NewHandler(s *service.Service, now func() time.Time) *Handler { return &Handler{s, now} }

// Handle returns the response to one TTLV message, whose size the caller has limited. If keep is false,
// the caller must close the connection after sending the response: the message was malformed, the peer is
// not a client, or this node cannot serve it. Both slices may contain keys, and belong to the caller.
func (h *Handler) Handle(ctx context.Context, peer Peer, request []byte) (response []byte, keep bool) {
	var header kmip.RequestHeader
	items, ok := splitMessage(request, &header)
	if !ok {
		return h.refuse(0, invalidMessage("The message is malformed.")), false
	}
	v, err := checkHeader(&header, len(items))
	if err != nil {
		return h.refuse(v, err), true
	}
	b := batch{service: h.service, peer: peer, version: v}
	room := responseLimit(&header) - headerSize - responseHeaderSize
	results := make([][]byte, 1, 1+len(items))
	for _, i := range items {
		result, ok := b.run(ctx, i, room)
		results = append(results, result)
		room -= len(result)
		if b.ended || !ok && header.BatchErrorContinuationOption != kmip.BatchErrorContinuationOptionContinue {
			break
		}
	}
	results[0] = h.header(v, len(results)-1)
	response = structure(kmip.TagResponseMessage, results...)
	for _, result := range results {
		clear(result)
	}
	return response, !b.ended
}

// TooLarge returns the response to a message that exceeds the listener's limit.
func (h *Handler) TooLarge() []byte { return h.refuse(0, invalidMessage("The message is too large.")) }

// splitMessage decodes a request's header, and returns its batch items. It stops after the first
// item too many.
func splitMessage(request []byte, header *kmip.RequestHeader) (items []item, ok bool) {
	message, rest := cut(request)
	if message == nil || len(rest) > 0 || message.tag() != kmip.TagRequestMessage || !wellFormed(message, maxDepth) {
		return nil, false
	}
	for field := range message.fields() {
		switch {
		case !ok && field.tag() == kmip.TagRequestHeader && decode(field, header):
			ok = true
		case !ok || field.tag() != kmip.TagBatchItem:
			return nil, false
		case len(items) <= maxBatchItems:
			items = append(items, field)
		}
	}
	return items, ok
}

func checkHeader(header *kmip.RequestHeader, items int) (version, *kms.Error) {
	v, served := versionOf(header.ProtocolVersion)
	switch option := header.BatchErrorContinuationOption; {
	case !served:
		return v, invalidMessage("KMIP " + header.ProtocolVersion.String() + " is not supported. Use 1.0 to 1.4.")
	case items > maxBatchItems:
		return v, invalidMessage("A batch can have at most " + strconv.Itoa(maxBatchItems) + " items.")
	case items == 0 || items != int(header.BatchCount):
		return v, invalidMessage("The Batch Count must be the number of batch items, and at least 1.")
	case option > kmip.BatchErrorContinuationOptionUndo:
		return v, invalidMessage("The Batch Error Continuation Option is unknown.")
	case option == kmip.BatchErrorContinuationOptionUndo && items > 1:
		return v, unsupported("Undoing a batch")
	}
	return v, nil
}

func responseLimit(header *kmip.RequestHeader) int {
	if header.MaximumResponseSize <= 0 {
		return maxResponseSize
	}
	return min(int(header.MaximumResponseSize), maxResponseSize)
}

// refuse returns the response to a request of which nothing was run (§11.1).
func (h *Handler) refuse(v version, err *kms.Error) []byte {
	return structure(kmip.TagResponseMessage, h.header(v, 1), failedItem(nil, nil, err))
}

// encodedVersions are the items Protocol Version, which every response starts with.
var encodedVersions = func() (items [newest + 1]item) {
	for v := range newest + 1 {
		items[v] = encode(kmip.TagProtocolVersion, v.protocol())
	}
	return items
}()

// responseHeaderSize is the length of what header returns.
const responseHeaderSize = 80

func (h *Handler) header(v version, count int) item {
	return structure(kmip.TagResponseHeader, encodedVersions[v], encode(kmip.TagTimeStamp, h.now()), encode(kmip.TagBatchCount, int32(count)))
}

var statusSuccess = encode(kmip.TagResultStatus, kmip.ResultStatusSuccess)

// failedItem returns the batch item for an error. operation and id are the request's items, and may be nil.
func failedItem(operation, id item, err *kms.Error) item {
	reason, message := reasonFor(err)
	result := slices.Concat(encode(kmip.TagResultStatus, kmip.ResultStatusOperationFailed),
		encode(kmip.TagResultReason, reason), encode(kmip.TagResultMessage, message))
	return structure(kmip.TagBatchItem, operation, id, result)
}
