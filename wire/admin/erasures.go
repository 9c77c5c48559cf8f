package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// ListKeyErasuresRequest asks about the deletion of a key in the caller's account and Region, or of every key that had an alias.
type ListKeyErasuresRequest struct {
	// KeyID is a key's ID or ARN, or an alias's name or ARN.
	KeyID string `json:"keyId"`
}

// ListKeyErasuresResponse leaves out the keys that the caller may not ask about.
type ListKeyErasuresResponse struct {
	// Erasures begin with the key whose last event is the newest.
	Erasures []KeyErasure `json:"erasures"`
	// Incomplete says why keys or events may be missing.
	Incomplete string `json:"incomplete,omitempty"`
}

// A KeyErasure is what the audit log shows of a key that is pending deletion, was destroyed, or has returned.
type KeyErasure struct {
	KeyARN string `json:"keyArn"`
	// KeyState is absent if the key does not exist.
	KeyState string `json:"keyState,omitempty"`
	// Prefix is the key's tag kmsd:prefix at its last destruction, or empty if it had none. It is absent if no record has it.
	Prefix *string `json:"prefix,omitempty"`
	// Events begin with the oldest.
	Events []ErasureEvent `json:"events"`
	// Restored is "yes", "no" or "unknown".
	Restored string       `json:"restored"`
	Backups  KeyInBackups `json:"backups"`
}

// An ErasureEvent is one step of an erasure. It has only a Kind if its audit record was not found.
type ErasureEvent struct {
	Kind    string    `json:"kind"`
	Time    time.Time `json:"time,omitzero"`
	EventID string    `json:"eventId,omitempty"`
	// By is the caller who requested or canceled the deletion.
	By string `json:"by,omitempty"`
	// How says what has restored the key.
	How string `json:"how,omitempty"`
}

// The values of ErasureEvent.Kind and ErasureEvent.How.
const (
	ErasureRequested = "requested"
	ErasureCanceled  = "canceled"
	ErasureDestroyed = "destroyed"
	ErasureRestored  = "restored"

	RestoredAlone              = "restore-key"
	RestoredKeepingRevocations = "keep-revocations"
	RestoredUndoingRevocations = "undo-revocations"
)

// KeyInBackups says whether the cluster's automatic backups may contain a key.
type KeyInBackups struct {
	// Held is "yes", "no" or "unknown".
	Held string `json:"held"`
	// Until is when the last of them is removed at the latest, if backups continue. It is absent while the key exists.
	Until time.Time `json:"until,omitzero"`
	// Reason says why Held is unknown.
	Reason string `json:"reason,omitempty"`
}

// The values of KeyErasure.Restored and KeyInBackups.Held.
const (
	Yes     = "yes"
	No      = "no"
	Unknown = "unknown"
)

func (v *ListKeyErasuresRequest) check(c *wire.Checker) {
	requiredText(c, "keyId", v.KeyID, &ruleActivityKey)
}

// AppendJSON implements wire.Response.
func (v *ListKeyErasuresResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
