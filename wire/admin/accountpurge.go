package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// PurgeAccountRequest deletes some of a closed account's secrets, parameters and KMIP objects. PreviewAccountPurge
// only counts them.
type PurgeAccountRequest struct {
	AccountID string `json:"accountId"` // 12 digits
}

// PreviewAccountPurgeResponse is what a closed account still stores.
type PreviewAccountPurgeResponse struct {
	Secrets     int   `json:"secrets"` // including replicas
	Parameters  int   `json:"parameters"`
	KMIPObjects int   `json:"kmipObjects"`
	Bytes       int64 `json:"bytes"` // as the byte quotas count them
	// Keys are those that are not pending deletion, in all Regions and including AWS managed keys.
	Keys        int `json:"keys"`
	PendingKeys int `json:"pendingKeys"`
}

// PurgeAccountResponse is the result of one step.
type PurgeAccountResponse struct {
	// Done is set if nothing was left to delete. Repeat the call until it is.
	Done bool `json:"done"`
}

// DeleteAccountKeysRequest schedules the deletion of a page of a closed account's keys in 30 days. Keys that are
// pending deletion keep their dates.
type DeleteAccountKeysRequest struct {
	AccountID string `json:"accountId"`
	// Marker is the NextMarker of the previous page; nil for the first one.
	Marker *string `json:"marker,omitempty"`
}

// DeleteAccountKeysResponse is the result of one page.
type DeleteAccountKeysResponse struct {
	DeletionDate time.Time `json:"deletionDate"`
	// NextMarker continues with the next page; empty on the last one.
	NextMarker string `json:"nextMarker,omitempty"`
}

func (v *DeleteAccountKeysRequest) check(c *wire.Checker) {
	(*RotateManagedKeysRequest)(v).check(c)
}

func (v *PurgeAccountRequest) check(c *wire.Checker) {
	(*CloseAccountRequest)(v).check(c)
}

// AppendJSON implements wire.Response.
func (v *PreviewAccountPurgeResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *PurgeAccountResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *DeleteAccountKeysResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
