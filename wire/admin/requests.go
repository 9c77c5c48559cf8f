package admin

import (
	"math"

	"github.com/kmsd/kmsd/wire"
)

// The bounds of a join token.
const (
	// DefaultTokenTTL and MaxTokenTTL are lifetimes in seconds: one hour, one day.
	DefaultTokenTTL = 3600
	MaxTokenTTL     = 86400
	// DefaultTokenUses and MaxTokenUses are how many nodes may join with a token.
	DefaultTokenUses = 1
	MaxTokenUses     = 100
	// MaxTokenCIDRs bounds the list of networks.
	MaxTokenCIDRs = 32
)

// GetStatusRequest returns the receiving node's view of itself and the cluster.
type GetStatusRequest struct{}

// ListMembersRequest asks for the members of the cluster, as the node that receives it knows them.
type ListMembersRequest struct{}

// GetBackupRequest asks for the whole state, encrypted to the cluster's recipients, as a file of package backup and
// not as JSON.
type GetBackupRequest struct {
	// Temporary is set by a caller that may discard the file. It then does not count as a backup
	// of the cluster.
	Temporary *bool `json:"temporary,omitempty"`
	// Confirm is set by a caller that sends a ConfirmBackupRequest if the file's header has a receipt.
	// Such a file does not count until then.
	Confirm *bool `json:"confirm,omitempty"`
}

// SetBackupRecipientsRequest sets the keys that future backups are encrypted to.
type SetBackupRecipientsRequest struct {
	Recipients []string `json:"recipients"` // 1 to 16 age public keys
}

// SetRecoveryRecipientRequest replaces the recovery identity among the backup recipients.
type SetRecoveryRecipientRequest struct {
	Recipient string `json:"recipient"` // the new identity's age public key
}

// RotateRootKeyRequest starts a rotation of the cluster's root key, and does nothing if one is in progress.
type RotateRootKeyRequest struct{}

// ChangeSealRequest is accepted only on a node's admin socket. The node reseals its root key.
type ChangeSealRequest struct {
	// Seals lists the new seals, as in the setting seal: one, or two of which either can unseal the
	// node.
	Seals []string `json:"seals"`
}

// RestoreKeyRequest restores a deleted key, or the material that a key has lost, from a backup.
type RestoreKeyRequest struct {
	// Key is a fsm.BackupKey as a backup has it, in base64. Its secrets are sealed.
	Key []byte `json:"key"`
	// Seal is the SHA-256 of Key, sealed by the keyring of the backup (adminapi.SealKey). A key
	// without it is refused.
	Seal []byte `json:"seal,omitempty"`
	// WithoutOwner restores a key of an account other than the operator's without that account's
	// consent. The audit record shows this.
	WithoutOwner *bool `json:"withoutOwner,omitempty"`
}

// AgreeToRestoreKeyRequest says that the caller's account consents to the restore of one of its keys, secrets,
// parameters or KMIP objects.
type AgreeToRestoreKeyRequest struct {
	KeyARN string `json:"keyArn"`
}

// StageBackupRequest uploads one part of a backup, which is not visible until RestoreBackup.
type StageBackupRequest struct {
	Restore string `json:"restore"` // UUID, the same for all parts
	Part    *int   `json:"part"`    // from 0
	// Records are fsm.EncodeRecords' bytes, sealed by the keyring of the backup, in base64.
	Records []byte `json:"records"`
	// Chunked is ignored. The commands of f8cddcc2 send it.
	Chunked *bool `json:"chunked,omitempty"`
}

// RestoreBackupRequest rolls back all account data to the staged backup.
type RestoreBackupRequest struct {
	Restore string `json:"restore"`
	Parts   *int   `json:"parts"` // how many there are
	// Seen is the log index of the state that the caller has seen. The call is rejected if key
	// material was created after it, because that material would be lost unnoticed.
	Seen *int `json:"seen"`
	// Changes is the fsm.RestorePreview.Digest of the list that the operator saw, in hexadecimal. The call
	// is refused if it would change anything else.
	Changes *string `json:"changes,omitempty"`
	// KeepNewer keeps the keys and key materials that the backup lacks, whenever they were made.
	// Such keys are disabled.
	KeepNewer *bool `json:"keepNewer,omitempty"`
	// BackupTime is when the backup was made, in milliseconds since 1970, for the audit records.
	BackupTime *int `json:"backupTime,omitempty"`
	// Revocations is "keep" or "undo". Without it, the call is refused if anything was ended after the backup.
	// Below cluster version 15, "keep" is refused, and every other call undoes them.
	Revocations *string `json:"revocations,omitempty"`
	// BackupIndex is the backup's log index. It is omitted unless the cluster's history contains the backup,
	// and "keep" is then refused.
	BackupIndex *int `json:"backupIndex,omitempty"`
}

// GetAuthorityRequest asks for the certificate of the API CA.
type GetAuthorityRequest struct{}

// RotateAuthorityRequest replaces the API CA, which takes two calls. After the first, GetAuthority returns both the
// old and the new CA for clients to trust.
type RotateAuthorityRequest struct {
	// Finish switches all nodes to certificates from the new CA.
	Finish *bool `json:"finish,omitempty"`
}

// CreateJoinTokenRequest creates a join token, which gives access to every key in the cluster.
type CreateJoinTokenRequest struct {
	// TTLSeconds is how long the token may be used: 1 to 86,400, default 3,600.
	TTLSeconds *int `json:"ttlSeconds,omitempty"`
	// Uses is how many nodes may join with it: 1 to 100, default 1.
	Uses *int `json:"uses,omitempty"`
	// CIDRs are the networks from which nodes may join with it, at most 32;
	// none means any.
	CIDRs []string `json:"cidrs,omitempty"`
}

// LeaveClusterRequest removes a live member. The receiving node leaves the cluster, erases its secrets and exits.
type LeaveClusterRequest struct {
	// MemberID, where given, must be the id of the node that receives the call: a
	// guard for calls that pass a load balancer.
	MemberID *string `json:"memberId,omitempty"`
	// Force leaves even if the remaining members cannot form a quorum, or there is no quorum now.
	Force *bool `json:"force,omitempty"`
}

// RemoveMemberRequest removes a dead node permanently.
type RemoveMemberRequest struct {
	MemberID string `json:"memberId"` // UUID
	// Force removes even when that loses the quorum.
	Force *bool `json:"force,omitempty"`
}

// ResetRootCredentialRequest gives an account's root user a new access key, and revokes the old ones.
type ResetRootCredentialRequest struct {
	AccountID string `json:"accountId"` // 12 digits
}

var (
	ruleTTL        = wire.IntRule{Min: 1, Max: MaxTokenTTL}
	ruleUses       = wire.IntRule{Min: 1, Max: MaxTokenUses}
	ruleCIDR       = wire.TextRule{Min: 1, Max: 64}
	ruleCIDRs      = wire.ListRule{Max: MaxTokenCIDRs, Element: &ruleCIDR}
	ruleUUID       = wire.TextRule{Min: 36, Max: 36, Pattern: matching("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")}
	ruleKeyARN     = wire.TextRule{Min: 20, Max: 2048, Pattern: matching("arn:aws:kms:[a-z0-9-]+:[0-9]{12}:key/[a-z0-9-]+")}
	ruleRecipient  = wire.TextRule{Min: 1, Max: 4096}
	ruleRecipients = wire.ListRule{Min: 1, Max: 16, Element: &ruleRecipient}
	ruleSeal       = wire.TextRule{Min: 1, Max: 4096, Hidden: true}
	ruleSeals      = wire.ListRule{Min: 1, Max: 2, Element: &ruleSeal}
	ruleKeptKey    = wire.BlobRule{Min: 1, Max: 255 << 10, Hidden: true}
	rulePart       = wire.IntRule{Min: 0, Max: math.MaxInt32}
	ruleParts      = wire.IntRule{Min: 1, Max: math.MaxInt32}
	ruleSeen       = wire.IntRule{Min: 0, Max: math.MaxInt64}
	ruleTime       = wire.IntRule{Min: 1, Max: 253_402_300_799_999} // the end of the year 9999
	ruleDigest     = wire.TextRule{Min: 64, Max: 64, Pattern: matching("[0-9a-f]{64}")}
	ruleChoice     = wire.TextRule{Values: []string{"keep", "undo"}}
	ruleAccountID  = wire.TextRule{Min: 12, Max: 12, Pattern: matching("[0-9]{12}")}
)

func (v *SetBackupRecipientsRequest) check(c *wire.Checker) {
	c.Required("recipients", v.Recipients != nil)
	c.Texts("recipients", v.Recipients, &ruleRecipients)
}

func (v *SetRecoveryRecipientRequest) check(c *wire.Checker) {
	requiredText(c, "recipient", v.Recipient, &ruleRecipient)
}

func (v *ChangeSealRequest) check(c *wire.Checker) {
	c.Required("seals", v.Seals != nil)
	c.Texts("seals", v.Seals, &ruleSeals)
}

func (v *RestoreKeyRequest) check(c *wire.Checker) {
	c.RequiredBlob("key", v.Key != nil)
	c.Blob("key", v.Key, &ruleKeptKey)
	c.Blob("seal", v.Seal, &ruleKeptKey)
}

func (v *AgreeToRestoreKeyRequest) check(c *wire.Checker) {
	requiredText(c, "keyArn", v.KeyARN, &ruleRestorableARN)
}

func (v *StageBackupRequest) check(c *wire.Checker) {
	requiredText(c, "restore", v.Restore, &ruleUUID)
	c.Required("part", v.Part != nil)
	c.Int("part", v.Part, &rulePart)
	c.RequiredBlob("records", v.Records != nil)
	c.Blob("records", v.Records, &ruleKeptKey)
}

func (v *RestoreBackupRequest) check(c *wire.Checker) {
	requiredText(c, "restore", v.Restore, &ruleUUID)
	c.Required("parts", v.Parts != nil)
	c.Int("parts", v.Parts, &ruleParts)
	c.Required("seen", v.Seen != nil)
	c.Int("seen", v.Seen, &ruleSeen)
	c.OptionalText("changes", v.Changes, &ruleDigest)
	c.Int("backupTime", v.BackupTime, &ruleTime)
	c.OptionalText("revocations", v.Revocations, &ruleChoice)
	c.Int("backupIndex", v.BackupIndex, &ruleSeen)
}

func (v *CreateJoinTokenRequest) check(c *wire.Checker) {
	c.Int("ttlSeconds", v.TTLSeconds, &ruleTTL)
	c.Int("uses", v.Uses, &ruleUses)
	c.Texts("cidrs", v.CIDRs, &ruleCIDRs)
}

func (v *LeaveClusterRequest) check(c *wire.Checker) {
	c.OptionalText("memberId", v.MemberID, &ruleUUID)
}

func (v *RemoveMemberRequest) check(c *wire.Checker) {
	requiredText(c, "memberId", v.MemberID, &ruleUUID)
}

func (v *ResetRootCredentialRequest) check(c *wire.Checker) {
	requiredText(c, "accountId", v.AccountID, &ruleAccountID)
}
