package fsm

import (
	"bytes"
	"errors"
	"fmt"
)

// Type is a command's number in the log. New commands get the next number, and no number is
// ever reused.
type Type uint16

// The commands.
const (
	TypeGenesis     Type = 1
	TypeLeaderOpen  Type = 2
	TypeHashCheck   Type = 3
	TypeCreateKey   Type = 4
	TypeSetKeyState Type = 5
	TypeCreateAlias Type = 6
	TypeUpdateAlias Type = 7
	TypeDeleteAlias Type = 8
	TypePruneAudit  Type = 9
	TypeTokenCreate Type = 10
	TypeTokenDelete Type = 11
	TypeNodeAdmit   Type = 12
	TypeNodeRenew   Type = 13
	TypeNodeRenewed Type = 14
	TypeNodeHello   Type = 15
	TypeNodeRemove  Type = 16

	TypeSetAuthority        Type = 17
	TypeSetGossipKeys       Type = 18
	TypeResetRootCredential Type = 19
	TypeVersionBump         Type = 20
	TypeScheduleKeyDeletion Type = 21
	TypeCancelKeyDeletion   Type = 22
	TypeDeleteKey           Type = 23
	TypeSetKeyDescription   Type = 24
	TypeTagKey              Type = 25
	TypeUntagKey            Type = 26
	TypeSetKeyRotation      Type = 27
	TypeRotateKeyOnDemand   Type = 28
	TypeRotateKey           Type = 29
	TypeRecordUsage         Type = 30
	TypeSetConfig           Type = 31

	TypeCreateIdentity      Type = 32
	TypeSetIdentity         Type = 33
	TypeDeleteIdentity      Type = 34
	TypeCreateManagedPolicy Type = 35
	TypeSetManagedPolicy    Type = 36
	TypeDeleteManagedPolicy Type = 37
	TypeCreateAccessKey     Type = 38
	TypeSetAccessKeyStatus  Type = 39
	TypeDeleteAccessKey     Type = 40
	TypeCreateAccount       Type = 41
	TypeCloseAccount        Type = 42
	TypePutKeyPolicy        Type = 43
	TypeRecordCredentials   Type = 44

	TypeCreateGrant Type = 45
	TypeDeleteGrant Type = 46

	TypeImportKeyMaterial         Type = 50
	TypeDeleteImportedKeyMaterial Type = 51
	TypeDeleteExpiredKeyMaterial  Type = 52
	TypeRotateImportedKey         Type = 53

	TypeReplicateKey        Type = 55
	TypeUpdatePrimaryRegion Type = 56

	TypeCreateManagedKey Type = 60

	TypeRestoreCluster Type = 61
	TypeResumeDue      Type = 62
	TypeRecordBackup   Type = 63
	TypeRestoreKey     Type = 64
	TypeSetRecipients  Type = 65

	TypeStageState   Type = 66
	TypeRestoreState Type = 67
	TypeRotateRoot   Type = 68
	TypeOfferRoot    Type = 69
	TypeNodeRoot     Type = 70
	TypeUseRoot      Type = 71
	TypeEndRoot      Type = 72
	TypeSetRecovery  Type = 73

	TypeAgreeToRestoreKey Type = 74
	TypeRestoreValue      Type = 200

	TypeIgnoreTakeOver     Type = 290
	TypeForgetFormerMember Type = 291

	TypeDiscountBackup Type = 300

	TypeCreateOpenIDProvider Type = 75
	TypeSetOpenIDProvider    Type = 76
	TypeDeleteOpenIDProvider Type = 77

	TypeCreateInstanceProfile Type = 78
	TypeSetInstanceProfile    Type = 79
	TypeDeleteInstanceProfile Type = 80
	TypeSetAccount            Type = 81

	TypeCreateKeyStore Type = 82
	TypeSetKeyStore    Type = 83
	TypeDeleteKeyStore Type = 84

	TypeCreateCustomStore Type = 85
	TypeSetCustomStore    Type = 86
	TypeDeleteCustomStore Type = 87

	TypeCreateSAMLProvider Type = 94
	TypeSetSAMLProvider    Type = 95
	TypeDeleteSAMLProvider Type = 96
	TypeSetIssuer          Type = 97

	TypePruneNotices     Type = 98
	TypeRestoreMaterials Type = 99
	TypeNoteOrigin       Type = 100

	TypeRecordCoverage    Type = 110
	TypeBeginBackupSeries Type = 111

	TypeSetSecret             Type = 120
	TypeDestroySecret         Type = 121
	TypeCollectSecretVersions Type = 122
	TypePromoteSecret         Type = 123
	TypeRecordSecretReads     Type = 124

	TypePutParameter        Type = 140
	TypeDeleteParameters    Type = 141
	TypeLabelParameter      Type = 142
	TypeUnlabelParameter    Type = 143
	TypeSetParameterTags    Type = 144
	TypeShareParameter      Type = 145
	TypeRunParameterPolicy  Type = 146
	TypeSetParameterSetting Type = 147

	TypeCreateConsoleLink Type = 160
	TypeUseConsoleLink    Type = 161

	TypeCreateKMIPObjects Type = 170
	TypeSetKMIPMetadata   Type = 171
	TypeDestroyKMIPObject Type = 172

	TypeCreateKMIPClient    Type = 185
	TypeSetKMIPCertificates Type = 186
	TypeDeleteKMIPClient    Type = 187
	TypeSetKMIPAuthority    Type = 188

	TypeFollowJump Type = 190
	TypeRepairTime Type = 191
	TypeNoteBehind Type = 192

	TypeAgreeToResetKeyPolicy Type = 210
	TypeResetKeyPolicy        Type = 211
	TypeRotateManagedKeys     Type = 212
	TypeMoveValues            Type = 213
	TypeRevokeSessions        Type = 214

	TypePurgeAccount       Type = 260
	TypeSetSecretPolicy    Type = 261
	TypeSetParameterPolicy Type = 262
	TypeDeleteAccountKeys  Type = 263

	TypeBlockSubject   Type = 320
	TypeUnblockSubject Type = 321
	TypeSetSignOn      Type = 322

	TypeSetRetirement Type = 340
)

const (
	// MaxBody limits a command's body, in bytes. A sealed log entry is at most 256 KiB; the rest is
	// left for its envelope.
	MaxBody = 256<<10 - 1<<10
	// maxRequestID limits a request ID, in bytes. It keeps an entry of the idempotency table below
	// 256 bytes, including the IDs that the command creates.
	maxRequestID = 64
)

// ErrTooLarge is returned by NewCommand for a body longer than MaxBody.
var ErrTooLarge = errors.New("fsm: command too large")

// ReqKey is the idempotency key of a client's request. It is the same for all retries and forwards.
// Zero means that the command may be applied more than once.
type ReqKey [16]byte

// Command is a decrypted log entry.
type Command struct {
	Type    Type
	Version uint8
	ReqKey  ReqKey
	Body    []byte // deterministic CBOR of the array [Meta, arguments]
}

// Meta is the first part of every command's body.
type Meta struct {
	// Time is the leader's wall clock, in milliseconds since 1970. The machine's time is
	// the latest Time of all applied commands, except as StateTime and RepairTime say.
	Time int64 `cbor:"1,keyasint"`
	// RequestID identifies the client's request and has at most 64 bytes. It is empty for internal
	// commands.
	RequestID string `cbor:"2,keyasint,omitempty"`
	// Reads are the preconditions: the read set of the View that the decision
	// was made from.
	Reads []Read `cbor:"3,keyasint,omitempty"`
	// Audit is the complete CloudTrail record of success, made by the leader; nil
	// for internal commands.
	Audit []byte `cbor:"4,keyasint,omitempty"`
	// Recorded are log indexes whose audit records are known to be durable: Apply removes them from
	// the table of pending audit records, even if the command itself is refused.
	Recorded []uint64 `cbor:"5,keyasint,omitempty"`
	// StateTime, unless it is 0, advances the machine's time instead of Time, which still dates the
	// records. The leader sets it after a large jump of the clocks, from cluster version VersionClockJumps on.
	StateTime int64 `cbor:"6,keyasint,omitempty"`
	// Attempt is set for a client's request, from cluster version VersionAttempts on.
	Attempt *Attempt `cbor:"7,keyasint,omitempty"`
}

// Read is one precondition: the ModIndex that the record had when it was read, 0 if there
// was none.
type Read struct {
	_        struct{} `cbor:",toarray"`
	Table    uint8
	ID       string
	ModIndex uint64
}

// Args are the arguments of one command. The argument types of this package
// implement it, each for one command.
type Args interface {
	// command returns the type and version that the arguments belong to.
	command() (Type, uint8)
	// check refuses arguments that are invalid in every state. It runs before a command is
	// made, and again before it is applied. Its errors quote no argument.
	check() error
}

// NewCommand creates the command that carries meta and args. It fails when the arguments are
// inconsistent, when the body is longer than MaxBody, and when Apply could not decode the body, as
// with text that is not UTF-8. Such a command in the log would stop every node.
func NewCommand(key ReqKey, meta Meta, args Args) (Command, error) {
	t, v := args.command()
	var buf bytes.Buffer
	encode(&buf, [2]any{&meta, args})
	cmd := Command{Type: t, Version: v, ReqKey: key, Body: buf.Bytes()}
	if len(cmd.Body) > MaxBody {
		return Command{}, fmt.Errorf("%w: command %d is %d bytes long, more than %d", ErrTooLarge, t, len(cmd.Body), MaxBody)
	}
	entry, ok := commands.find(t, v)
	if !ok {
		return Command{}, fmt.Errorf("%w: type %d version %d", ErrUnknownCommand, t, v)
	}
	if _, _, err := entry.open(cmd.Body); err != nil {
		return Command{}, fmt.Errorf("making command %d: %w", t, err)
	}
	return cmd, nil
}

func (m *Meta) check() error {
	switch {
	case m.Time < 0 || m.StateTime < 0:
		return errors.New("negative time")
	case len(m.RequestID) > maxRequestID:
		return errors.New("request id too long")
	}
	for _, r := range m.Reads {
		if _, ok := collectionOf(r.Table); !ok {
			return errors.New("precondition on an unknown table")
		}
	}
	return nil
}
