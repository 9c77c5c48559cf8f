package server

import (
	"fmt"
	"time"

	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/service"
)

// Credential is a long-term access key.
type Credential struct{ ID, Secret string }

// NewCredential generates a random long-term access key.
func NewCredential() Credential {
	id, secret := service.NewAccessKey("AKIA")
	return Credential{id, secret}
}

// AddOperator adds the operator account and its root user's access key to a new cluster's first log
// entry.
func AddOperator(g *fsm.Genesis, keyring *kmscrypto.Keyring, account string, root Credential, now time.Time) error {
	sealed, err := keyring.Seal(service.SecretPurpose, root.ID, []byte(root.Secret))
	if err != nil {
		return fmt.Errorf("sealing the root credential: %w", err)
	}
	g.OperatorAccount = account
	g.Accounts = []fsm.Account{{ID: account, Created: now.UnixMilli(), Status: fsm.StatusActive}}
	g.AccessKeys = []fsm.AccessKey{{
		ID: root.ID, Account: account, Type: awstypes.PrincipalRoot, UniqueID: account,
		Status: fsm.StatusActive, Created: now.UnixMilli(), SecretTerm: 1, Secret: sealed,
	}}
	return nil
}

// NoteOrigin records in a state that it was restored from a backup made at backupTime. The accounts'
// audit records and kmsd status report this.
func NoteOrigin(machine *fsm.Machine, backupTime, now time.Time) error {
	cmd, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: now.UnixMilli()}, fsm.NoteOrigin{BackupTime: backupTime.UnixMilli()})
	if err != nil {
		return err
	}
	result := machine.Apply(machine.Index()+1, cmd)
	if result.Err != nil {
		return result.Err
	}
	return result.Fatal
}

// OldRecipientsWarning returns the warning for a cluster that was created from a backup, whose
// recovery identity may have been retired after the backup was made. The recipients come last, because
// post-quantum keys are so long that reports cut the text.
func OldRecipientsWarning(meta *fsm.Cluster) string {
	origin := "the backup"
	if meta.RecipientsFrom != 0 { // a held cluster version may not store it
		origin += " of " + time.UnixMilli(meta.RecipientsFrom).UTC().Format(time.RFC3339)
	}
	return "if you retired a backup recipient after " + origin + ", it is wrong to confirm the present ones, " +
		"because the RETIRED recovery identity opens new backups: pass only the valid public keys to kmsd backup recipients --rotate-root, " +
		"or run kmsd rotate-recovery --rotate-root, with --holder if the identity is split, and remove any retired recipient that it keeps. " +
		"If you retired none, confirm them with the command that kmsd doctor prints. " +
		"Backups are encrypted to " + backup.Abbreviate(" and ", meta.BackupRecipients()...)
}
