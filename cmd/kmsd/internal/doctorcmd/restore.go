package doctorcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/service/kmsapi"
)

// Restored counts what was tried in a restored backup.
type Restored struct {
	ClusterID string    `json:"clusterId"`
	Created   time.Time `json:"created"`
	// Keys counts the keys that performed their operation and its inverse.
	Keys int `json:"keys"`
	// Values counts the versions of secrets and parameters, and the KMIP objects, that were read.
	Values     int `json:"values"`
	AccessKeys int `json:"accessKeys"`
	// These could not be tried.
	KeysInCustomStores  int `json:"keysInCustomStores"`
	KeysWithoutMaterial int `json:"keysWithoutMaterial"`
	ValuesNotRead       int `json:"valuesNotRead"`
}

// proveRestore restores a backup in memory and uses its contents. It opens no node, so there is nothing
// that could listen, call an HSM, run scheduled work or write a file.
func (e *examination) proveRestore(ctx context.Context) {
	if swap := doctor.SwapUse(os.DirFS("/")); swap.Level != doctor.OK {
		e.report.add("this machine", swap)
	}
	e.checkRecipients()
	b, problem := e.openBackup(ctx)
	if b == nil {
		e.add(problem)
		return
	}
	restored, err := rehearse(ctx, b, e.now())
	if err != nil {
		e.add(doctor.Restore.Fail("the backup does not restore", err, fixOtherBackup))
		return
	}
	e.report.Restore = restored
	e.add(restored.results()...)
	if s := e.cluster.status; s != nil && s.ClusterID != restored.ClusterID {
		e.add(doctor.Restore.Fail("the backup is of another cluster", nil, fixOtherBackup))
	}
	if e.Backup == "" {
		e.add(doctor.Restore.Skip("that backup was made for this test, so the stored backups were not tried", nil, fixOtherBackup))
	}
}

// checkRecipients notices an identity that opens an old backup, but not the next one.
func (e *examination) checkRecipients() {
	s := e.cluster.status
	if s == nil || e.Backup == "" || len(s.BackupRecipients) == 0 {
		return
	}
	if !slices.ContainsFunc(e.keys.Recipients(), func(r string) bool { return slices.Contains(s.BackupRecipients, r) }) {
		fix := doctor.FixRecovery
		if len(e.keys.Sets) > 0 { // without these flags, the new identity would be whole
			fix += " --holder FILE --holder FILE --threshold N --shares-dir DIR"
		}
		const text = "the recovery identity does not open the cluster's new backups. If it was replaced, try the current one or its shares. " +
			"Only if that is lost, make another"
		e.add(doctor.Restore.Fail(text, nil, fix))
	}
}

// openBackup returns the backup, or else the reason.
func (e *examination) openBackup(ctx context.Context) (b *backupfile.Backup, problem doctor.Result) {
	var err error
	switch {
	case e.Backup != "":
		b, err = e.keys.Open(e.Backup)
	case e.cluster.status == nil:
		return nil, doctor.Restore.Skip("the cluster provided no backup", nil, fixOtherBackup)
	default:
		var sealed bytes.Buffer
		if err := e.cluster.client.Export(ctx, &sealed); err != nil {
			return nil, doctor.Restore.Fail("the cluster provided no backup", err, fixOtherBackup)
		}
		b, err = e.keys.Read(bytes.NewReader(sealed.Bytes()))
	}
	if errors.Is(err, backup.ErrOtherIdentity) {
		return nil, doctor.Restore.Fail("the recovery identity does not open the backup", err, fixOtherIdentity)
	}
	return b, doctor.Restore.Fail("the backup cannot be read", err, fixOtherBackup)
}

// rehearse takes the steps of kmsd init --from-backup, and then uses the state that the node would serve.
func rehearse(ctx context.Context, b *backupfile.Backup, now time.Time) (*Restored, error) {
	err := server.NoteOrigin(b.Machine, b.Header.Created, now)
	if err != nil {
		return nil, err
	}
	b.Machine, b.Keyring, err = cluster.RehearseRestore(b.Machine, b.Keyring, now)
	if err != nil {
		return nil, err
	}
	contents, err := b.Check()
	if err != nil {
		return nil, err
	}
	values, err := b.CheckValues()
	if err != nil {
		return nil, err
	}
	out := &Restored{
		ClusterID: b.Header.ClusterID, Created: b.Header.Created,
		AccessKeys: contents.AccessKeys, Values: values.Readable, ValuesNotRead: values.Unchecked,
	}
	return out, out.tryKeys(ctx, b)
}

func (r *Restored) tryKeys(ctx context.Context, b *backupfile.Backup) error {
	state := b.Machine.Snapshot()
	for key := range state.EachKey() {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		switch err := kmsapi.TryOffline(b.Keyring, state.View(), key); {
		case err == nil:
			r.Keys++
		case !errors.Is(err, kmsapi.ErrNoMaterial):
			return err
		case key.External != nil:
			r.KeysInCustomStores++
		default:
			r.KeysWithoutMaterial++
		}
	}
	return nil
}

func (r *Restored) results() []doctor.Result {
	results := []doctor.Result{doctor.Restore.OK(fmt.Sprintf("the backup of %s restores, and %s, %s and %s work",
		r.Created.UTC().Format(time.RFC3339), plural.Counted(r.Keys, "key"),
		plural.Counted(r.Values, "stored value"), plural.Counted(r.AccessKeys, "access key")))}
	skip := func(n int, noun, why, fix string) {
		if n > 0 {
			results = append(results, doctor.Restore.Skip(plural.Counted(n, noun)+" "+why+" could not be tried", nil, fix))
		}
	}
	skip(r.KeysInCustomStores, "key", "in custom key stores", showStores)
	skip(r.KeysWithoutMaterial, "key", "without imported material", "kmsd key import NAME FILE")
	skip(r.ValuesNotRead, "value", "under such keys or deleted ones", "kmsd backup verify FILE --recovery-identity FILE --json")
	return results
}
