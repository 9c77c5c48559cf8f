package main

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/chunkseal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/wire/admin"
)

// A savedBackup is the operator's newest backup of the current cluster.
type savedBackup struct {
	data  []byte // nil if there is none
	began time.Duration
}

func takeBackup(o *operator) func() {
	return func() { o.until("making a backup", o.tryBackup) }
}

func (o *operator) tryBackup() error {
	var data bytes.Buffer
	m, began := o.clients.anyMember(), o.now()
	if err := o.client(m).Backup(background, nil, &data); err != nil {
		return err
	}
	o.did("backup", "through %v", m)
	o.backup = savedBackup{data.Bytes(), began}
	o.clients.recordAll(operation{kind: backUp, on: m, began: began, ended: o.now()})
	return nil
}

// An openedBackup is the content of a backup.
type openedBackup struct {
	header  backup.Header
	state   *fsm.Machine
	keyring *crypto.Keyring
}

func (o *operator) open(data []byte) openedBackup {
	file, err := backup.Read(bytes.NewReader(data))
	if err != nil {
		o.fail("a backup cannot be read: %v", err)
	}
	state, keyring, err := file.Open(o.recovery)
	if err != nil {
		o.fail("a backup cannot be decrypted: %v", err)
	}
	return openedBackup{file.Header, state, keyring}
}

// rollBackCluster does what "kmsd restore" does. The ledger pauses meanwhile, because the cluster
// refuses to lose keys that the operator has not seen.
func rollBackCluster(o *operator) func() {
	if o.backup.data == nil {
		return takeBackup(o)
	}
	return func() {
		o.clients.ledger.pause()
		o.retry("rolling back", o.tryRollback)
		o.resumeWork()
		o.clients.ledger.resume()
	}
}

func (o *operator) tryRollback(c *adminclient.Client) error {
	var current bytes.Buffer
	if err := c.Export(background, &current); err != nil {
		return err
	}
	live, old := o.open(current.Bytes()), o.open(o.backup.data)
	id := newUUID()
	parts, err := stage(c, old, id)
	if err != nil {
		return err
	}
	o.forgetAnnounced(live.state.Snapshot(), old.state.Snapshot())
	o.did("rollback", "to the backup of %.4f", o.backup.began.Seconds())
	began := o.now()
	request := &admin.RestoreBackupRequest{Restore: id, Parts: &parts, Seen: new(int(live.header.Index))}
	if live.header.ClusterVersion >= fsm.VersionKeptRevocations {
		request.Revocations = new(string(fsm.UndoRevocations))
	}
	_, err = c.Do(background, admin.RestoreBackup, request)
	o.rolledBack = o.now()
	if err == nil {
		o.clients.recordAll(operation{kind: rollBack, began: began, ended: o.now()})
	} else if failure, ok := errors.AsType[*adminclient.Error](err); ok && failure.Outcome == adminclient.Unknown {
		o.clients.recordAll(operation{kind: mayRollBack, began: began, ended: began})
	}
	return err
}

// stage uploads a backup, and returns the number of its parts.
func stage(c *adminclient.Client, b openedBackup, id string) (parts int, err error) {
	for records := range b.state.Snapshot().Parts() {
		sealed := must(chunkseal.Seal(b.keyring, adminapi.PartPurpose, adminapi.PartID(id, parts), fsm.EncodeRecords(records)))
		if _, err := c.Do(background, admin.StageBackup, &admin.StageBackupRequest{Restore: id, Part: new(parts), Records: sealed}); err != nil {
			return 0, err
		}
		parts++
	}
	return parts, nil
}

// forgetAnnounced drops the ledger's entries for the keys that lose material in a rollback.
func (o *operator) forgetAnnounced(live, old *fsm.Snapshot) {
	changes, _ := live.PlanRestore(old, false) // can fail only when asked to keep keys
	o.clients.ledger.forgetAfter(o.backup.began, func(key string) bool {
		return slices.ContainsFunc(changes, func(c fsm.Change) bool {
			return c.Fate == fsm.FateRemoved &&
				(c.Kind == fsm.ChangeOfKey && strings.Contains(c.Name, key) || c.Kind == fsm.ChangeOfMaterial && strings.Contains(c.Of, key))
		})
	})
}
