package kmipapi

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ovh/kmip-go"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/invalidcred"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/service"
)

// Peer is the other end of a connection.
type Peer struct {
	// Fingerprint is the SHA-256 hash of the SubjectPublicKeyInfo that the TLS handshake proved.
	Fingerprint [32]byte
	Source      awstypes.Source
	Client      service.Client // may be nil
}

// Handler answers KMIP requests. It is safe for concurrent use.
type Handler struct {
	// Invalid, if set, counts the requests of peers that are no longer clients.
	Invalid *invalidcred.Counter

	service *service.Service
	now     func() time.Time
	sleep   func(context.Context, time.Duration)
	// outage is when the first of the consecutive unavailable answers was given, or nil.
	outage atomic.Pointer[time.Time]
	// lastFailure is when the latest was given.
	lastFailure atomic.Pointer[time.Time]
}

// outageGrace is how long an unavailable node keeps its connections. Some clients never reconnect, but
// the others must eventually reach another node.
const outageGrace = time.Minute

// NewHandler returns a handler for a service that has the operations of Rows.
func NewHandler(s *service.Service, now func() time.Time) *Handler {
	return &Handler{service: s, now: now, sleep: func(ctx context.Context, d time.Duration) { sleep.For(ctx, d) }}
}

// Handle returns the response to one TTLV message, whose size the caller has limited. If keep is false,
// the caller must close the connection after sending the response: the message was malformed, the peer is
// not a client, or this node has been unavailable for outageGrace. Both slices may contain keys,
// and belong to the caller.
func (h *Handler) Handle(ctx context.Context, peer Peer, request []byte) (response []byte, keep bool) {
	m, ok := splitMessage(request)
	if !ok {
		return h.refuse(0, invalidMessage("The message is malformed.")), false
	}
	v, err := m.check()
	if err != nil {
		return h.refuse(v, err), h.keepsUnchecked(ctx, peer)
	}
	b := batch{service: h.service, peer: peer, version: v, sleep: h.sleep}
	room := m.responseLimit() - headerSize - responseHeaderSize
	results := make([][]byte, 1, 1+len(m.items))
	for _, i := range m.items {
		result, ok := b.run(ctx, i, room)
		results = append(results, result)
		room -= len(result)
		if b.unknown || b.unavailable || !ok && m.onError != kmip.BatchErrorContinuationOptionContinue {
			break
		}
	}
	results[0] = h.header(v, len(results)-1)
	response = structure(kmip.TagResponseMessage, results...)
	for _, result := range results {
		clear(result)
	}
	return response, h.keeps(ctx, &b)
}

// keeps reports whether the connection stays open after a batch.
func (h *Handler) keeps(ctx context.Context, b *batch) bool {
	switch {
	case b.unknown:
		h.countInvalid(b.peer)
		return false
	case b.unavailable:
		return h.noteOutage()
	case !b.authenticated:
		return h.keepsUnchecked(ctx, b.peer)
	}
	if h.outage.Load() != nil {
		h.outage.Store(nil)
	}
	return true
}

// noteOutage reports whether the outage is still within outageGrace.
func (h *Handler) noteOutage() bool {
	now := h.now()
	if last := h.lastFailure.Swap(&now); last != nil && now.Sub(*last) > 10*outageGrace { // a quiet node sees no recovery
		h.outage.Store(nil)
	}
	h.outage.CompareAndSwap(nil, &now)
	began := h.outage.Load()
	return began == nil || now.Sub(*began) < outageGrace
}

// keepsUnchecked authenticates the peer for a message that never reached the pipeline.
func (h *Handler) keepsUnchecked(ctx context.Context, peer Peer) bool {
	session, err := h.service.Open(ctx)
	if err != nil {
		return h.noteOutage()
	}
	_, _, ok := session.KMIPCaller(peer.Fingerprint)
	if !ok {
		h.countInvalid(peer)
	}
	return ok
}

func (h *Handler) countInvalid(peer Peer) {
	h.Invalid.Add(invalidcred.Attempt{Address: peer.Source.IP, Credential: invalidcred.Certificate})
}

// TooLarge returns the response to a message that exceeds the listener's limit.
func (h *Handler) TooLarge() []byte { return h.refuse(0, invalidMessage("The message is too large.")) }

// NoMemory replaces a response for which the node has no memory. request is nil if it was not read.
func (h *Handler) NoMemory(request []byte) []byte {
	var v version
	if m, ok := splitMessage(request); ok {
		v, _ = versionOf(m.protocol)
	}
	return h.refuse(v, failure(kmip.ResultReasonGeneralFailure, "The node has no memory for a message of this size now. Changes may have been made."))
}

// refuse returns the response to a request that fails as a whole (§11.1).
func (h *Handler) refuse(v version, err *awstypes.Error) []byte {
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
func failedItem(operation, id item, err *awstypes.Error) item {
	reason, message := reasonFor(err)
	result := slices.Concat(encode(kmip.TagResultStatus, kmip.ResultStatusOperationFailed),
		encode(kmip.TagResultReason, reason), encode(kmip.TagResultMessage, message))
	return structure(kmip.TagBatchItem, operation, id, result)
}
