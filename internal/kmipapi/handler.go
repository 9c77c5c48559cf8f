package kmipapi

import (
	"context"
	"slices"
	"time"

	"github.com/ovh/kmip-go"

	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/service"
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
	sleep   func(context.Context, time.Duration)
}

// NewHandler returns a handler for a service that has the operations of Rows.
func NewHandler(s *service.Service, now func() time.Time) *Handler { return &Handler{s, now, sleep} }

// Handle returns the response to one TTLV message, whose size the caller has limited. If keep is false,
// the caller must close the connection after sending the response: the message was malformed, the peer is
// not a client, or this node cannot serve it. Both slices may contain keys, and belong to the caller.
func (h *Handler) Handle(ctx context.Context, peer Peer, request []byte) (response []byte, keep bool) {
	m, ok := splitMessage(request)
	if !ok {
		return h.refuse(0, invalidMessage("The message is malformed.")), false
	}
	v, err := m.check()
	if err != nil {
		return h.refuse(v, err), h.isClient(ctx, peer)
	}
	b := batch{service: h.service, peer: peer, version: v, sleep: h.sleep}
	room := m.responseLimit() - headerSize - responseHeaderSize
	results := make([][]byte, 1, 1+len(m.items))
	for _, i := range m.items {
		result, ok := b.run(ctx, i, room)
		results = append(results, result)
		room -= len(result)
		if b.ended || !ok && m.onError != kmip.BatchErrorContinuationOptionContinue {
			break
		}
	}
	results[0] = h.header(v, len(results)-1)
	response = structure(kmip.TagResponseMessage, results...)
	for _, result := range results {
		clear(result)
	}
	return response, !b.ended && (b.authenticated || h.isClient(ctx, peer))
}

// isClient authenticates the peer for a message that never reached the pipeline.
func (h *Handler) isClient(ctx context.Context, peer Peer) bool {
	session, err := h.service.Open(ctx)
	if err != nil {
		return false
	}
	_, _, ok := session.KMIPCaller(peer.Fingerprint)
	return ok
}

// TooLarge returns the response to a message that exceeds the listener's limit.
func (h *Handler) TooLarge() []byte { return h.refuse(0, invalidMessage("The message is too large.")) }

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
