package fsm

import (
	"crypto/sha256"
	"errors"
	"slices"
	"strconv"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Cluster holds the cluster's metadata. It is the only record of table meta.
type Cluster struct {
	Versioned
	ClusterID string `cbor:"1,keyasint"`
	// ClusterVersion is the highest command set that every member supports.
	ClusterVersion uint32 `cbor:"2,keyasint"`
	// OperatorAccount is the account whose principals may administer the cluster.
	OperatorAccount string `cbor:"3,keyasint"`
	// RecoveryRecipient is the public key of the recovery identity that was printed last.
	RecoveryRecipient string `cbor:"4,keyasint,omitempty"`
	// RestoreEpoch counts the backups that were loaded into the cluster.
	RestoreEpoch uint64 `cbor:"5,keyasint,omitempty"`
	// Suspended is when the cluster was restored from a backup, in milliseconds since 1970.
	// Scheduled tasks (deletion, expiry and rotation) are paused from then until ResumeDue. It is 0
	// if they are not paused.
	Suspended int64 `cbor:"6,keyasint,omitempty"`
	// LastBackup is when the last backup was made, in milliseconds since 1970; 0: never.
	LastBackup int64 `cbor:"7,keyasint,omitempty"`
	// Recipients are the public keys that backups are encrypted to. If there are none, only
	// RecoveryRecipient is used.
	Recipients []string `cbor:"8,keyasint,omitempty"`
	// Restored is the log index at which RestoreState last replaced the tables of all
	// accounts; 0: never.
	Restored uint64 `cbor:"9,keyasint,omitempty"`
	// Rollbacks are the latest rollbacks, oldest first. There are none below VersionKeptRevocations.
	Rollbacks []Rollback `cbor:"60,keyasint,omitempty"`
	// SessionOffset is that of the last RevokeSessions. It is secret.
	SessionOffset uint64 `cbor:"30,keyasint,omitempty"`
	// SessionsRevoked is the time of that command, from VersionHistory on.
	SessionsRevoked int64 `cbor:"34,keyasint,omitempty"`
	// RootRotation is nil unless the root key is being replaced.
	RootRotation *RootRotation `cbor:"10,keyasint,omitempty"`
	// KeptBackup is the latest automatic backup; nil before the first.
	KeptBackup *KeptBackup `cbor:"11,keyasint,omitempty"`
	// BackedUp is the latest recovery point of all backups, and BackedUpOffNodes that of the
	// backups that are not on the nodes' own disks. Read them through Coverage.
	BackedUp         BackupMark `cbor:"12,keyasint,omitzero"`
	BackedUpOffNodes BackupMark `cbor:"13,keyasint,omitzero"`
	// BackupSeries is nil until BeginBackupSeries or RestoreCluster sets it.
	BackupSeries *BackupSeries `cbor:"14,keyasint,omitempty"`
	// RecipientsFrom is the creation time of the backup from which a new cluster inherited its
	// backup recipients, in milliseconds since 1970. Those recipients may have been retired since.
	// Setting the recipients again resets it to 0.
	RecipientsFrom int64 `cbor:"15,keyasint,omitempty"`
	// JumpsUntil is the time at which View.RecentJumps reaches 0.
	JumpsUntil int64 `cbor:"16,keyasint,omitempty"`
	// DatedAhead is, to within an hour, the latest date that records got from clocks which the
	// machine's time did not follow.
	DatedAhead int64 `cbor:"17,keyasint,omitempty"`
	// RegularBackups are the last MinRegularBackups regular backups, oldest first.
	RegularBackups []RegularBackup `cbor:"18,keyasint,omitempty"`
	// BehindSince is the log index of NoteBehind, until AcceptTime or RepairTime resets it to 0.
	BehindSince uint64 `cbor:"19,keyasint,omitempty"`
	// ResumedFrom and ResumedTo are the times before and after the last jump that AcceptTime accepted.
	ResumedFrom int64 `cbor:"21,keyasint,omitempty"`
	ResumedTo   int64 `cbor:"22,keyasint,omitempty"`
	// TimeRepaired is the time that the last RepairTime set.
	TimeRepaired int64 `cbor:"20,keyasint,omitempty"`
	// SetBackAfter is the log index before a RepairTime that set the time back, until AcceptTime accepts a jump.
	SetBackAfter uint64 `cbor:"43,keyasint,omitempty"`
	// TakenOver is the time of the last take-over, and TakeOverEpoch the Epoch that began with it.
	TakenOver     int64  `cbor:"23,keyasint,omitempty"`
	TakeOverEpoch uint64 `cbor:"24,keyasint,omitempty"`
	// TakeOvers are those of RestoreCluster, and IgnoredTakeOvers the successors of IgnoreTakeOver.
	TakeOvers        []TakeOver `cbor:"40,keyasint,omitempty"`
	IgnoredTakeOvers []string   `cbor:"41,keyasint,omitempty"`
	// Files is nil before the first RecordCoverage with a file. From then on, BackedUp and BackedUpOffNodes
	// record only the backups that clients download.
	Files *BackupFiles `cbor:"44,keyasint,omitempty"`
	// RecipientAdded is the log index at which backups last got a new recipient.
	RecipientAdded uint64 `cbor:"45,keyasint,omitempty"`
	// Rehearsal is that of RestoreCluster.
	Rehearsal bool `cbor:"46,keyasint,omitempty"`
	// SuspendedInPlace is set if only rollbacks and recoveries have caused Suspended, from cluster version
	// VersionCheckedBackups on. Read it through View.MayBeCopy.
	SuspendedInPlace bool `cbor:"47,keyasint,omitempty"`
}

// KeptBackup is an automatic backup. The cluster deletes it once its retention has passed and a
// newer backup exists.
type KeptBackup struct {
	Made  int64  `cbor:"1,keyasint"` // milliseconds since 1970
	Keep  int64  `cbor:"2,keyasint"` // retention, in milliseconds
	Index uint64 `cbor:"3,keyasint"` // the last log index that it includes
}

// Epoch returns a number that changes with each restore. The change invalidates earlier sessions
// and grant tokens.
func (c *Cluster) Epoch() uint64 { return c.RestoreEpoch + c.Restored }

// BackupRecipients returns the public keys that backups are encrypted to.
func (c *Cluster) BackupRecipients() []string {
	switch {
	case len(c.Recipients) > 0:
		return c.Recipients
	case c.RecoveryRecipient != "":
		return []string{c.RecoveryRecipient}
	}
	return nil
}

func (*Cluster) appendID(dst []byte) []byte { return append(dst, "cluster"...) }

// KeyringTerm is one key of the keyring, wrapped by the root key.
type KeyringTerm struct {
	Versioned
	Term    uint32 `cbor:"1,keyasint"`
	Wrapped []byte `cbor:"2,keyasint"`
	Created int64  `cbor:"3,keyasint,omitempty"` // milliseconds since 1970
}

func (k *KeyringTerm) appendID(dst []byte) []byte {
	return strconv.AppendUint(dst, uint64(k.Term), 10)
}

func keyringIndexEntries(rec record) []indexEntry {
	return []indexEntry{{index: keyringByTerm, key: indexKey(uint64(rec.(*KeyringTerm).Term))}}
}

// Genesis is the first command of a cluster. It contains the cluster's identity, members, keyring
// and CAs, and the operator account with its credential. A second Genesis is refused.
type Genesis struct {
	ClusterID         string        `cbor:"1,keyasint"`
	ClusterVersion    uint32        `cbor:"2,keyasint"`
	OperatorAccount   string        `cbor:"3,keyasint"`
	RecoveryRecipient string        `cbor:"4,keyasint,omitempty"`
	Accounts          []Account     `cbor:"5,keyasint"`
	AccessKeys        []AccessKey   `cbor:"6,keyasint"`
	Nodes             []NodeRecord  `cbor:"7,keyasint"`
	Keyring           []KeyringTerm `cbor:"8,keyasint"`
	// Config holds the initial replicated settings; nil for the defaults.
	Config *Config `cbor:"9,keyasint,omitempty"`
	// Authority and GossipKeys are nil in clusters of the first command set.
	Authority  *Authority  `cbor:"10,keyasint,omitempty"`
	GossipKeys *GossipKeys `cbor:"11,keyasint,omitempty"`
}

func (Genesis) command() (Type, uint8) { return TypeGenesis, 1 }

func (g Genesis) check() error {
	if g.ClusterID == "" {
		return errors.New("genesis without a cluster id")
	}
	hasAccount := func(id string) bool {
		return slices.ContainsFunc(g.Accounts, func(a Account) bool { return a.ID == id })
	}
	if !awstypes.ValidAccount(g.OperatorAccount) || !hasAccount(g.OperatorAccount) {
		return errors.New("genesis without its operator account")
	}
	for _, a := range g.Accounts {
		if !awstypes.ValidAccount(a.ID) {
			return errors.New("genesis with a malformed account id")
		}
	}
	for _, k := range g.AccessKeys {
		if k.ID == "" || !hasAccount(k.Account) {
			return errors.New("genesis with an access key of no account")
		}
	}
	return errors.Join(g.checkMembership(), g.checkUnique())
}

func (g Genesis) checkMembership() error {
	var errs []error
	if g.Authority != nil {
		errs = append(errs, g.Authority.check())
	}
	if g.GossipKeys != nil {
		errs = append(errs, g.GossipKeys.check())
	}
	if g.Config != nil {
		errs = append(errs, g.Config.Regions.check())
	}
	return errors.Join(errs...)
}

// checkUnique refuses lists that have a record twice, and records that already have an
// index.
func (g Genesis) checkUnique() error {
	var ids []string
	fresh := true
	for _, c := range g.changes() {
		fresh = fresh && c.rec.mod() == 0
		ids = append(ids, string(c.rec.appendID([]byte{c.table})))
	}
	slices.Sort(ids)
	if len(slices.Compact(ids)) != len(g.changes()) {
		return errors.New("genesis names a record twice")
	}
	if !fresh {
		return errors.New("genesis with a record that has an index")
	}
	return nil
}

// changes lists the records that the genesis makes.
func (g Genesis) changes() []change {
	config := g.Config
	if config == nil {
		config = new(Config)
	}
	out := []change{
		{tableMeta, &Cluster{ClusterID: g.ClusterID, ClusterVersion: g.ClusterVersion,
			OperatorAccount: g.OperatorAccount, RecoveryRecipient: g.RecoveryRecipient}, false},
		{tableConfig, config, false},
	}
	for i := range g.Accounts {
		out = append(out, change{tableAccounts, &g.Accounts[i], false})
	}
	for i := range g.AccessKeys {
		out = append(out, change{tableAccessKeys, &g.AccessKeys[i], false})
	}
	for i := range g.Nodes {
		out = append(out, change{tableNodes, &g.Nodes[i], false})
	}
	for i := range g.Keyring {
		out = append(out, change{tableKeyring, &g.Keyring[i], false})
	}
	if g.Authority != nil {
		out = append(out, change{tableAuthority, g.Authority, false})
	}
	if g.GossipKeys != nil {
		out = append(out, change{tableGossipKeys, g.GossipKeys, false})
	}
	return out
}

// seed derives the shards' seed. Tenants may know the cluster's ID, so the seed is made from the
// wrapped keys of the keyring. These are random because of their nonces, and tenants never see
// them.
func (g Genesis) seed() *[seedSize]byte {
	h := sha256.New()
	h.Write([]byte("kmsd/fsm/shards/v1\x00" + g.ClusterID))
	for _, k := range g.Keyring {
		h.Write([]byte{0})
		h.Write(k.Wrapped)
	}
	seed := [seedSize]byte(h.Sum(nil))
	return &seed
}

func genesis(t *txn, g *Genesis) (*awstypes.Error, error) {
	if t.state.get(tableMeta, "cluster") != nil {
		return &awstypes.Error{Code: awstypes.CodeInvalidState, Message: "The cluster already exists."}, nil
	}
	t.seed = g.seed()
	t.changes = g.changes()
	return nil, nil
}

// LeaderOpen is the first command of a leader's term. Once it is applied, the leader's
// state has everything that earlier leaders acknowledged. It changes nothing but the time and the
// marks of the history, and the leader repeats it for those purposes.
type LeaderOpen struct {
	Term   uint64 `cbor:"1,keyasint"`
	NodeID string `cbor:"2,keyasint"`
	// Mark is the random ID of a new Mark, or 0 to make none.
	Mark uint64 `cbor:"3,keyasint,omitempty"`
}

func (c LeaderOpen) command() (Type, uint8) {
	if c.Mark != 0 {
		return TypeLeaderOpen, 2
	}
	return TypeLeaderOpen, 1
}

func (c LeaderOpen) check() error {
	if c.Term == 0 || c.NodeID == "" {
		return errors.New("a term without number or leader")
	}
	return nil
}

func leaderOpen(t *txn, c *LeaderOpen) (*awstypes.Error, error) {
	if c.Mark != 0 {
		t.addMark(c.Mark)
	}
	return nil, nil
}

// VersionBump raises the cluster version. From then on the leader may propose the commands that
// this version added. The leader proposes it when every member supports them. Raising the version
// to its current value changes nothing. Lowering it is refused with ConflictException.
type VersionBump struct {
	Version uint32 `cbor:"1,keyasint"`
}

func (VersionBump) command() (Type, uint8) { return TypeVersionBump, 1 }

func (c VersionBump) check() error {
	if c.Version == 0 {
		return errors.New("cluster version 0")
	}
	return nil
}

func versionBump(t *txn, c *VersionBump) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableMeta, "cluster").(*Cluster)
	if !ok {
		return notFound("There is no cluster yet."), nil
	}
	if c.Version < existing.ClusterVersion {
		return conflictError("The cluster version is " + strconv.FormatUint(uint64(existing.ClusterVersion), 10) + " and never goes down."), nil
	}
	if c.Version > existing.ClusterVersion {
		raised := *existing
		raised.ClusterVersion = c.Version
		t.put(tableMeta, &raised)
	}
	return nil, nil
}

func notFound(message string) *awstypes.Error {
	return &awstypes.Error{Code: awstypes.CodeNotFound, Message: message}
}

// conflictError returns the refusal for a command that contradicts the current state, such as the
// cluster's members or version.
func conflictError(message string) *awstypes.Error {
	return &awstypes.Error{Code: awstypes.CodeConflict, Message: message}
}
