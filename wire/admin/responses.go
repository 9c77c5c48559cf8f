package admin

import (
	"fmt"
	"strconv"
	"time"

	"github.com/kmsd/kmsd/wire"
)

// The roles of a member.
const (
	RoleLeader   = "leader"
	RoleVoter    = "voter"
	RoleNonvoter = "nonvoter"
	// RoleUnknown is that of a node that does not know the cluster's membership.
	RoleUnknown = "unknown"
)

// GetStatusResponse is a node's own status. Every running node returns it, even if it is not ready.
type GetStatusResponse struct {
	ClusterID string `json:"clusterId"`
	NodeID    string `json:"nodeId"`
	Name      string `json:"name,omitempty"` // the name that the operator gave the node
	// OperatorAccount is the account whose principals may administer the cluster;
	// absent while the node has no state yet.
	OperatorAccount string `json:"operatorAccount,omitempty"`
	Release         string `json:"release"`        // of the binary
	ClusterVersion  uint32 `json:"clusterVersion"` // of the node's state; 0: it has none yet
	// SupportedVersion is the highest cluster version that the node supports. The cluster version
	// is raised once every member supports a higher one.
	SupportedVersion uint32 `json:"supportedClusterVersion"`
	// HoldsVersion is set while this node keeps the cluster below SupportedVersion, and
	// VersionHeldBy names the other reachable members that do.
	HoldsVersion  bool     `json:"holdsClusterVersion,omitempty"`
	VersionHeldBy []string `json:"clusterVersionHeldBy,omitempty"`
	// WaitingFeatures describes what is unavailable until the cluster has SupportedVersion.
	WaitingFeatures []string `json:"waitingFeatures,omitempty"`
	// OtherReleases lists the members that run a different release from this node. During an
	// upgrade, these remain to be upgraded.
	OtherReleases []OtherRelease `json:"otherReleases,omitempty"`
	// FIPSMode is "off", "on" or "only". FIPSModule is the version of Go's cryptographic module.
	FIPSMode   string `json:"fipsMode,omitempty"`
	FIPSModule string `json:"fipsModule,omitempty"`
	// Custody is the node's setting api.custody.
	Custody string `json:"custody,omitempty"`
	// Ready reports whether the node is serving. NotReady lists the reasons if it is not.
	Ready    bool     `json:"ready"`
	NotReady []string `json:"notReady,omitempty"`
	// Fenced is set if the node serves no clients because another site has taken over.
	Fenced bool `json:"fenced,omitempty"`
	// Notices announces deletions and expirations that need no action if they are intended.
	Notices []string `json:"notices,omitempty"`
	// Warnings lists conditions that an operator should fix, such as a nearly full disk, a wrong
	// clock, or a seal stored with the data that it protects.
	Warnings []string `json:"warnings,omitempty"`
	// Fixes has an entry for each of the Warnings, in the same order.
	Fixes    []Fix   `json:"fixes,omitempty"`
	Role     string  `json:"role"`
	LeaderID string  `json:"leaderId,omitempty"` // absent while none is known
	Quorum   *Quorum `json:"quorum,omitempty"`   // absent while no leader answers
	Term     uint64  `json:"term"`
	Applied  uint64  `json:"appliedIndex"` // of the node's state
	Stable   uint64  `json:"stableIndex"`  // the log index that every node has reached for reads
	// StateDigest is of the node's state at log index DigestIndex, in hexadecimal.
	// Nodes with the same index have the same digest.
	StateDigest string `json:"stateDigest,omitempty"`
	DigestIndex uint64 `json:"digestIndex,omitempty"`
	Starts      uint64 `json:"starts"` // how often this node has ever started
	Seal        string `json:"seal"`   // kind of the seal: "file"
	// DiskFree and DiskSize are of the volume of the data directory, in bytes.
	DiskFree uint64 `json:"diskFreeBytes"`
	DiskSize uint64 `json:"diskSizeBytes"`
	// Volumes lists the volumes that the node writes to: one, or two if the audit log has its own.
	Volumes []Volume `json:"volumes,omitempty"`
	// WallOffset is the node's wall clock minus the median of its peers', in milliseconds.
	WallOffset int64  `json:"wallOffsetMilliseconds"`
	Lease      *Lease `json:"lease,omitempty"`
	// StaleReads is absent unless the node would serve reads while it is cut off.
	StaleReads *StaleReads `json:"staleReads,omitempty"`
	// CertificateExpires is when the node certificate expires.
	CertificateExpires time.Time `json:"certificateExpires,omitzero"`
	// APICertificateExpires is the same for the certificate that clients see; absent where
	// there is none.
	APICertificateExpires time.Time `json:"apiCertificateExpires,omitzero"`
	// DestroyedSecrets is absent if all destroyed secrets have been erased from the node's disk.
	DestroyedSecrets *DestroyedSecrets `json:"destroyedSecretsOnDisk,omitempty"`
	// DestroyedInBackups is absent unless a backup that the cluster retains may hold destroyed
	// secrets. Copies kept elsewhere are not tracked.
	DestroyedInBackups *DestroyedInBackups `json:"destroyedSecretsInBackups,omitempty"`
	// LastBackup is the time of the latest backup by any node. It is absent before the first.
	LastBackup time.Time `json:"lastBackup,omitzero"`
	// Unbacked counts the keys, key materials and values in no backup. OnlyOnNodes also counts
	// those that are only in backups on the nodes' own disks.
	Unbacked    *KeyCount `json:"unbacked,omitempty"`
	OnlyOnNodes *KeyCount `json:"onlyOnNodes,omitempty"`
	// BackupRecipients are the age public keys that backups are encrypted to.
	BackupRecipients []string `json:"backupRecipients,omitempty"`
	// RecoveryRecipient is the key that SetRecoveryRecipient replaces. It need not be among BackupRecipients,
	// because SetBackupRecipients can remove it.
	RecoveryRecipient string `json:"recoveryRecipient,omitempty"`
	// Suspended is absent unless scheduled tasks are suspended after a restore or a jump of the clocks.
	Suspended *Suspended `json:"suspended,omitempty"`
	// RootKeyID names the root key in use; absent while the node has no state yet.
	RootKeyID string `json:"rootKeyId,omitempty"`
	// RootKeyRotation is absent unless the root key is being replaced.
	RootKeyRotation *RootKeyRotation `json:"rootKeyRotation,omitempty"`
}

// Fix is a warning with the command that fixes it or, where no single command can, shows its cause.
type Fix struct {
	Warning string `json:"warning"`
	// Command is a shell command. Words in uppercase are placeholders.
	Command string `json:"command"`
	// Kind is the warning's permanent ID, and Level is warning or failed.
	Kind  string `json:"kind,omitempty"`
	Level string `json:"level,omitempty"`
	// Subject is what the warning is about: a member's ID, a former member's name, or a path.
	Subject string `json:"subject,omitempty"`
}

// RootKeyRotation describes a root key rotation in progress.
type RootKeyRotation struct {
	Since time.Time `json:"since"`
	// Step is RootSealing or RootClearing, and WaitsFor are the ids of the members that have
	// not done it yet.
	Step     string   `json:"step"`
	WaitsFor []string `json:"waitsFor"`
}

// The steps by which a root key is replaced.
const (
	// RootSealing is the step in which every member seals the new root key.
	RootSealing = "sealing"
	// RootClearing is the step in which the new root key is in use, and every member erases the
	// data on its disk that depends on the old one.
	RootClearing = "clearing"
)

// OtherRelease is a member with another release than the node that was asked.
type OtherRelease struct {
	MemberID string `json:"memberId"`
	Name     string `json:"name,omitempty"`
	Address  string `json:"address"`
	Release  string `json:"release,omitempty"` // absent if the member does not report it
}

// Suspended describes the scheduled tasks that are on hold after a restore or a jump of the clocks,
// until an operator resumes them.
type Suspended struct {
	// Since is the time of the restore, or else the cluster's time.
	Since time.Time `json:"since"`
	// ClockJump is set if the clocks have jumped. Resuming accepts ClockTime as the correct time.
	ClockJump bool      `json:"clockJump,omitempty"`
	ClockTime time.Time `json:"clockTime,omitzero"`
	// BackupsBefore and AuditBefore are the dates up to which this node's retention will delete files.
	BackupsBefore time.Time `json:"deletesBackupsBefore,omitzero"`
	AuditBefore   time.Time `json:"deletesAuditFilesBefore,omitzero"`
	// Overdue lists the tasks that will run immediately on resume. Key deletions come first. Each
	// kind is sorted with the longest overdue first, and limited to MaxOverdue.
	Overdue []Overdue `json:"overdue"`
	// OverdueValues is like Overdue, for secrets and parameters.
	OverdueValues []OverdueValue `json:"overdueValues,omitempty"`
	// RestartsDeletions is set if resuming gives the deletions that were dated by clocks which were behind
	// their whole waiting period again. They are not listed as overdue.
	RestartsDeletions bool `json:"restartsDeletions,omitempty"`
	// RotationEndpoints are the URLs that a restored cluster calls only once it has resumed.
	RotationEndpoints []string `json:"rotationEndpoints,omitempty"`
	// Omitted counts the overdue tasks beyond those limits, by event or action.
	Omitted map[string]int `json:"omitted,omitempty"`
}

// OverdueValue is a scheduled task on a secret or parameter that is past its due date.
type OverdueValue struct {
	// Action is DeleteSecret, DeleteParameter, DeleteSecretVersions or RotateSecret.
	Action string    `json:"action"`
	ARN    string    `json:"arn"`
	Due    time.Time `json:"due"`
}

// MaxOverdue bounds how much overdue work of each kind is listed.
const MaxOverdue = 100

// Overdue is a scheduled task on a key that is past its due date.
type Overdue struct {
	// Event is what CloudTrail calls it: DeleteKey, DeleteExpiredKeyMaterial or RotateKey.
	Event string    `json:"event"`
	Key   string    `json:"keyArn"`
	Due   time.Time `json:"due"`
}

// The values of Volume.Holds.
const (
	HoldsData  = "data" // the data directory
	HoldsAudit = "audit"
)

// Volume is a file system that a node writes to.
type Volume struct {
	Holds []string `json:"holds"`
	Free  uint64   `json:"freeBytes"`
	Size  uint64   `json:"sizeBytes"`
	// Full is when the volume will be full at the recent growth rate. It is absent if the volume is
	// not filling up, or if there is less than a day of history.
	Full time.Time `json:"full,omitzero"`
}

// Lease is the permission of a node to serve reads without asking the leader.
type Lease struct {
	Mode string `json:"mode"` // the cluster's setting: on or off
	// Remaining is how long it lasts unless it is renewed, in milliseconds.
	Remaining int64 `json:"remainingMilliseconds"`
	// Missing says why the node has none.
	Missing string `json:"missing,omitempty"`
}

// DestroyedSecrets tells that a node's disk may still hold, sealed, the material of
// keys and the secrets of access keys that were destroyed. It is cleared within a
// day.
type DestroyedSecrets struct {
	// Index is the log index of the last command that destroyed secrets.
	Index uint64 `json:"index"`
	// Since is when the first of them was destroyed.
	Since time.Time `json:"since"`
}

// DestroyedInBackups reports that the cluster's own backups may still hold destroyed key material
// and access key secrets, which anyone who can decrypt backups could recover.
type DestroyedInBackups struct {
	// Until is when the last of these backups is removed. It is absent while that waits for
	// newer backups, because the three newest always stay, and if InKeptCopies is set.
	Until time.Time `json:"until,omitzero"`
	// InKeptCopies is set if a copy of the state stays until an operator deletes it: a directory, a
	// forked member, or a backup from another history.
	InKeptCopies bool `json:"inKeptCopies,omitempty"`
}

// Member is a member of the cluster.
type Member struct {
	MemberID   string `json:"memberId"`
	Name       string `json:"name,omitempty"`       // the name that the operator gave it; not necessarily unique
	Address    string `json:"address"`              // of the cluster port
	APIAddress string `json:"apiAddress,omitempty"` // where clients reach it
	Role       string `json:"role"`
	Healthy    bool   `json:"healthy"`
	Site       string `json:"site,omitempty"`
	NonVoter   bool   `json:"nonVoter,omitempty"` // it is never promoted
	// LastContact is the time since the leader last heard from the member, in milliseconds. It is
	// absent if unknown.
	LastContact *int64 `json:"lastContactMilliseconds,omitempty"`
	// Lag is how many log entries the member has not applied yet; absent where
	// that is not known.
	Lag *uint64 `json:"lagEntries,omitempty"`
	// Lease is how long the member may still serve reads without asking the leader, in
	// milliseconds; absent where that is not known.
	Lease   *int64 `json:"leaseMilliseconds,omitempty"`
	Version uint32 `json:"version"` // the highest cluster version that it accepts
	// StaleUntil is until when an unreachable member may serve under the setting stale-reads.
	StaleUntil time.Time `json:"staleReadsUntil,omitzero"`
	// HoldsVersion is as in GetStatusResponse. Version is then the cluster's.
	HoldsVersion bool `json:"holdsClusterVersion,omitempty"`
	// Release, NotReady and Warnings are reported by the member, as in GetStatusResponse. They are
	// absent if it does not respond.
	Release  string   `json:"release,omitempty"`
	NotReady []string `json:"notReady,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	// These are reported in the same way.
	Fixes                 []Fix     `json:"fixes,omitempty"`
	Volumes               []Volume  `json:"volumes,omitempty"`
	CertificateExpires    time.Time `json:"certificateExpires,omitzero"`
	APICertificateExpires time.Time `json:"apiCertificateExpires,omitzero"`
	// AuditCopies are the copies of other nodes' audit logs on the member's disk.
	AuditCopies []AuditCopy `json:"auditCopies,omitempty"`
}

// AuditCopy reports how far a node's audit log has been copied.
type AuditCopy struct {
	MemberID   string `json:"memberId"`   // of the node whose log it is
	LastRecord uint64 `json:"lastRecord"` // its number
	LastHash   string `json:"lastHash"`   // SHA-256 of its line, in hexadecimal
}

// ListMembersResponse holds the members, sorted by id.
type ListMembersResponse struct {
	Members []Member `json:"members"`
	Quorum  Quorum   `json:"quorum"`
	// CriticalSites are the sites whose loss would leave too few healthy voters for a quorum.
	CriticalSites []string `json:"criticalSites,omitempty"`
}

// Quorum describes the cluster's failure tolerance.
type Quorum struct {
	Voters  int `json:"voters"`
	Healthy int `json:"healthyVoters"`
	Needed  int `json:"neededVoters"` // that must agree: a majority
	// FailureTolerance is how many more voters may fail before the cluster stops.
	FailureTolerance int `json:"failureTolerance"`
}

// String returns a one-sentence summary without a final period.
func (q Quorum) String() string {
	loss := "the cluster tolerates no failure"
	if q.FailureTolerance > 0 {
		loss = "the cluster tolerates the failure of " + strconv.Itoa(q.FailureTolerance)
	}
	return fmt.Sprintf("%d of %d voters are healthy, %d are needed: %s", q.Healthy, q.Voters, q.Needed, loss)
}

// CreateJoinTokenResponse holds a new token. The token cannot be retrieved later, so it is lost if
// the response is lost.
type CreateJoinTokenResponse struct {
	TokenID string               `json:"tokenId"`
	Token   wire.SensitiveString `json:"token"`
	Expires time.Time            `json:"expires"`
	Uses    int                  `json:"uses"`
}

// GetBackupResponse is a placeholder: the backup itself is streamed.
type GetBackupResponse struct{}

// RestoreKeyResponse names the restored key.
type RestoreKeyResponse struct {
	KeyARN string `json:"keyArn"`
	// AddedMaterials is how many materials an existing key got back; absent for a deleted key.
	AddedMaterials int `json:"addedMaterials,omitempty"`
}

// AgreeToRestoreKeyResponse says until when the operators may restore the key.
type AgreeToRestoreKeyResponse struct {
	Until time.Time `json:"until"`
}

// StageBackupResponse means that the part has arrived.
type StageBackupResponse struct{}

// RestoreBackupResponse confirms that the backup was restored.
type RestoreBackupResponse struct{}

// SetBackupRecipientsResponse confirms that future backups are encrypted to the new recipients.
type SetBackupRecipientsResponse struct{}

// SetRecoveryRecipientResponse confirms that the new recovery identity can decrypt future backups.
type SetRecoveryRecipientResponse struct{}

// RotateRootKeyResponse means that the root key is being replaced.
type RotateRootKeyResponse struct{}

// ChangeSealResponse confirms that the new seals will unseal the node at its next start.
type ChangeSealResponse struct {
	NodeID string `json:"nodeId"`
	// SealShares are the new unseal shares, to be given to their holders. They cannot be retrieved
	// later.
	SealShares []string `json:"sealShares,omitempty"`
}

// ResumeDueResponse confirms that scheduled tasks are no longer suspended.
type ResumeDueResponse struct{}

// LeaveClusterResponse confirms that the node is no longer a member. It exits soon afterward.
type LeaveClusterResponse struct{}

// RemoveMemberResponse means that the member was removed.
type RemoveMemberResponse struct{}

// RootCredential holds the new credential of an account's root user.
type RootCredential struct {
	AccountID       string               `json:"accountId"`
	AccessKeyID     string               `json:"accessKeyId"`
	SecretAccessKey wire.SensitiveString `json:"secretAccessKey"`
}

// RotateAuthorityResponse confirms that the new CA was created or put into use.
type RotateAuthorityResponse struct{}

// GetAuthorityResponse holds the API CA's certificate in PEM, for clients to trust (AWS_CA_BUNDLE).
// During a CA rotation, it holds two.
type GetAuthorityResponse struct {
	Certificate string `json:"certificate"`
}

// AppendJSON implements wire.Response.
func (v *GetStatusResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *ListMembersResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response. It is the only way to print the token.
func (v *CreateJoinTokenResponse) AppendJSON(dst []byte) []byte {
	dst = wire.AppendText(append(dst, '{'), "tokenId", v.TokenID)
	dst = wire.AppendText(dst, "token", string(v.Token))
	dst = wire.AppendText(dst, "expires", v.Expires.UTC().Format(time.RFC3339Nano))
	return append(wire.AppendInt(dst, "uses", &v.Uses), '}')
}

// AppendJSON implements wire.Response.
func (v *GetBackupResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *RestoreKeyResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *AgreeToRestoreKeyResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *StageBackupResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *RestoreBackupResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *RotateAuthorityResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *SetBackupRecipientsResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *SetRecoveryRecipientResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *RotateRootKeyResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *ChangeSealResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *ResumeDueResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *LeaveClusterResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *RemoveMemberResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response. It is the only way to print the secret.
func (v *RootCredential) AppendJSON(dst []byte) []byte {
	dst = wire.AppendText(append(dst, '{'), "accountId", v.AccountID)
	dst = wire.AppendText(dst, "accessKeyId", v.AccessKeyID)
	return append(wire.AppendText(dst, "secretAccessKey", string(v.SecretAccessKey)), '}')
}

// AppendJSON implements wire.Response.
func (v *GetAuthorityResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
