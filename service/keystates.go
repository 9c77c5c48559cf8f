package service

import "github.com/kmsd/kmsd/internal/awstypes"

// States is a set of key states in which an operation works (AWS: "Key states of AWS KMS keys"). In
// other states, the error depends only on the state.
type States uint16

const (
	inEnabled States = 1 << iota
	inDisabled
	inPendingDeletion
	inPendingReplicaDeletion
	inPendingImport
	inUnavailable
	inCreating
	inUpdating
)

const (
	// AnyState is for operations that show a key, or manage its aliases, grants and the
	// like.
	AnyState States = 1<<8 - 1
	// Usable is for cryptographic operations.
	Usable = inEnabled | inUpdating
	// NotPendingDeletion is for new aliases, tags and descriptions.
	NotPendingDeletion = AnyState &^ (inPendingDeletion | inPendingReplicaDeletion)
	// Complete is for GetPublicKey: the key is neither being created nor being deleted.
	Complete = NotPendingDeletion &^ inCreating
	// Deletable is for ScheduleKeyDeletion.
	Deletable = NotPendingDeletion &^ inUpdating
	// Schedulable is for changing the rotation schedule. It includes states of keys whose origin
	// allows no automatic rotation, so that the error names the origin.
	Schedulable = inEnabled | inUpdating | inPendingImport | inUnavailable
	// Grantable is for CreateGrant.
	Grantable = inEnabled | inUpdating | inUnavailable
	// Rotatable is for RotateKeyOnDemand.
	Rotatable = inEnabled | inUpdating | inUnavailable
	// Importing is for ImportKeyMaterial.
	Importing = Complete
	// Importable is for GetParametersForImport.
	Importable = Importing &^ inUpdating
	// Erasable is for DeleteImportedKeyMaterial.
	Erasable = AnyState &^ (inCreating | inUpdating)
	// Replicable is for ReplicateKey.
	Replicable = inEnabled
	// Switchable is for EnableKey and DisableKey.
	Switchable = inEnabled | inDisabled | inUnavailable
)

var stateBits = map[awstypes.KeyState]States{
	awstypes.Enabled: inEnabled, awstypes.Disabled: inDisabled,
	awstypes.PendingDeletion: inPendingDeletion, awstypes.PendingReplicaDeletion: inPendingReplicaDeletion,
	awstypes.PendingImport: inPendingImport, awstypes.Unavailable: inUnavailable,
	awstypes.Creating: inCreating, awstypes.Updating: inUpdating,
}

var stateTexts = map[awstypes.KeyState]string{
	awstypes.PendingDeletion: "pending deletion", awstypes.PendingReplicaDeletion: "pending replica deletion",
	awstypes.PendingImport: "pending import", awstypes.Unavailable: "unavailable",
	awstypes.Creating: "creating", awstypes.Updating: "updating",
}

// check returns nil if the set contains the state, and otherwise AWS's error: DisabledException or
// KMSInvalidStateException.
func (s States) check(state awstypes.KeyState, arn string) error {
	switch bit, ok := stateBits[state]; {
	case !ok:
		panic("kmsd: unknown key state " + string(state))
	case s&bit != 0:
		return nil
	case state == awstypes.Disabled:
		return &awstypes.Error{Code: awstypes.CodeDisabled, Message: arn + " is disabled."}
	}
	return &awstypes.Error{Code: awstypes.CodeInvalidState, Message: arn + " is " + stateTexts[state] + "."}
}
