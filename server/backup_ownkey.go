package server

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/doctor"
)

// ownKey returns the key, alias or KMIP object of this cluster that a store's key ID names, or "".
// A bare name could also be one in another KMS. It then matches too, because a false warning does less
// harm than backups that do not restore.
func ownKey(state *fsm.Snapshot, keyID string) string {
	keyID = withoutBarePrefix(keyID)
	if keyID == "" {
		return ""
	}
	id := keyID
	if arn, ok := awstypes.ParseARN(keyID); ok {
		id = strings.TrimPrefix(arn.Resource, "key/")
	}
	if state.HasKeyID(id) {
		return "key " + id
	}
	for alias := range state.EachAlias() {
		if alias.Name == keyID || alias.ARN() == keyID {
			return alias.ARN()
		}
	}
	isName := func(a fsm.KMIPAttribute) bool { return a.Lookup == keyID }
	for object := range state.EachKMIPObject() {
		if !object.Destroyed() && (object.ID == keyID || slices.ContainsFunc(object.Metadata.Attributes, isName)) {
			return object.ARN()
		}
	}
	return ""
}

// withoutBarePrefix turns arn:aws:kms:NAME, which is not an ARN, into NAME.
func withoutBarePrefix(keyID string) string {
	if _, ok := awstypes.ParseARN(keyID); ok {
		return keyID
	}
	return strings.TrimPrefix(keyID, "arn:aws:kms:")
}

func ownKeyWarnings(meta *fsm.Cluster) []warning {
	key := meta.BackupFiles().OwnKey
	if key == "" {
		return nil
	}
	return []warning{doctor.WarnBackupOwnKey.New(doctor.WarnBackupOwnKey.Title + ": their bucket encrypts them under the cluster's own " + key +
		". Backups are already encrypted, so remove the bucket's default key, or set backup.dir to another bucket")}
}
