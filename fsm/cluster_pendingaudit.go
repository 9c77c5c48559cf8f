package fsm

import "github.com/kmsd/kmsd/internal/awstypes"

// PendingAudit is the audit record of an applied or refused command that is not yet known to be
// durable in the audit log. If the leader crashes before it has written the record, the next leader
// writes it.
type PendingAudit struct {
	Index  uint64 // log index of the command
	Record []byte // the CloudTrail record of success, as the command carried it
	// Err is the refusal that the record has to show instead of success; nil for success.
	Err *awstypes.Error
}

// pendingAudit is the stored form of PendingAudit.
type pendingAudit struct {
	Versioned
	Index   uint64 `cbor:"1,keyasint"`
	Record  []byte `cbor:"2,keyasint"`
	Code    string `cbor:"3,keyasint,omitempty"`
	Message string `cbor:"4,keyasint,omitempty"`
}

func newPendingAudit(index uint64, rec []byte, refusal *awstypes.Error) *pendingAudit {
	p := &pendingAudit{Index: index, Record: rec}
	if refusal != nil {
		p.Code, p.Message = refusal.Code, refusal.Message
	}
	return p
}

func (p *pendingAudit) appendID(dst []byte) []byte { return append(dst, indexKey(p.Index)...) }

func auditIndexEntries(rec record) []indexEntry {
	return []indexEntry{{index: auditByIndex, key: indexKey(rec.(*pendingAudit).Index)}}
}

func (p *pendingAudit) export() PendingAudit {
	out := PendingAudit{Index: p.Index, Record: p.Record}
	if p.Code != "" {
		out.Err = &awstypes.Error{Code: p.Code, Message: p.Message}
	}
	return out
}

// prunePendingAudit removes the pending records with the given log indexes, which are now durable.
func (s *state) prunePendingAudit(indexes []uint64, index uint64) {
	for _, i := range indexes {
		if rec := s.get(tableAudit, indexKey(i)); rec != nil {
			s.drop(tableAudit, index, rec)
		}
	}
}

// PruneAudit has no effect of its own. It carries Meta.Recorded or Meta.Attempt, or removes expired
// idempotency records, when there is no other command to do so.
type PruneAudit struct{}

func (PruneAudit) command() (Type, uint8) { return TypePruneAudit, 1 }

func (PruneAudit) check() error { return nil }

func pruneAudit(*txn, *PruneAudit) (*awstypes.Error, error) { return nil, nil }
