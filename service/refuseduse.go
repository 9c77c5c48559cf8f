package service

import (
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// A RefusedUse is an authorized call that failed because its key or secret is scheduled for deletion,
// or because the key's imported material is gone. It shows that the resource is still needed.
type RefusedUse struct {
	// Kind is that of an admin.Deadline.
	Kind string `json:"kind"`
	ARN  string `json:"arn"`
	// DeletionDate distinguishes a deletion from an earlier one that was canceled. It may be 0.
	DeletionDate int64 `json:"deletionDate"`
}

// NoteRefusedUse reports the call to Config.Refused.
func (r *Request) NoteRefusedUse(use RefusedUse) {
	if r.service.refused != nil {
		r.service.refused(use, r.Now)
	}
}

// noteRefusedKey is called when a key's state has prevented a cryptographic operation.
func (r *Request) noteRefusedKey(key *Key) {
	hadMaterial := key.Incomplete || key.ValidTo != 0
	switch state := r.state(key); {
	case state == awstypes.PendingDeletion || state == awstypes.PendingReplicaDeletion:
		r.NoteRefusedUse(RefusedUse{Kind: admin.DeadlineKeyDeletion, ARN: key.ARN, DeletionDate: key.DeletionDate})
	case state == awstypes.PendingImport && hadMaterial:
		r.NoteRefusedUse(RefusedUse{Kind: admin.DeadlineMaterialMissing, ARN: key.ARN})
	}
}
