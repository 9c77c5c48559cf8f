package commandtest

import (
	"errors"
	"math"
	"net/http"
	"path"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/chunkseal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/service/adminapi/valuerestore"
	"github.com/kmsd/kmsd/test/kit/archives"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
	"github.com/kmsd/kmsd/wire/admin"
)

// A custodyNode has api.custody: socket, and a backup with a key and a secret that it has lost since.
type custodyNode struct {
	*forkNode
	file, key, secret string
}

// newCustodyNode gives every cluster the same account.
func newCustodyNode(t *testing.T) *custodyNode {
	n := &custodyNode{forkNode: &forkNode{testNode: newSimulatedNode(t)}}
	n.init("--account", "111122223333")
	n.serve()
	n.asRoot()
	n.identity = testtext.WriteFile(n.t, n.created.RecoveryIdentity)
	n.caller = archives.Credential{AccessKeyID: n.created.AccessKeyID, SecretAccessKey: n.created.SecretAccessKey}
	n.putSecret("CreateSecret", "older", "v")
	older := n.backup("older")
	n.key, n.secret = n.newKey(), n.putSecret("CreateSecret", "lost", "v")
	n.file = n.backup("newer")
	n.succeed(n.remoteRestore(older, n.identity, "--remove-newer")...)
	return n
}

func (n *custodyNode) remoteRestore(file, identity string, flags ...string) []string {
	return append([]string{"restore", file, "--yes", "--recovery-identity", identity, "--endpoint", "https://" + n.api, "--ca-bundle", n.created.CAFile}, flags...)
}

func (n *custodyNode) open(file string) *backupfile.Backup {
	keys, err := (&backupfile.RecoveryFlags{RecoveryIdentity: []string{n.identity}}).Keys()
	n.check(err)
	b, err := keys.Open(file)
	n.check(err)
	return b
}

// changesBy returns the resources that a function changes.
func (n *custodyNode) changesBy(f func()) []fsm.Change {
	before := n.open(n.backup(service.NewUUID()))
	f()
	changes, err := n.open(n.backup(service.NewUUID())).Machine.Snapshot().PlanRestore(before.Machine.Snapshot(), false)
	n.check(err)
	return changes
}

func TestRestoreCommandsOverTheNetworkNeedTheRecoveryIdentity(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		other, n := newCustodyNode(t), newCustodyNode(t)
		changes := n.changesBy(func() {
			for _, source := range []*custodyNode{n, other} {
				for _, flags := range [][]string{nil, {"--keep-newer"}, {"--missing"}, {"--key", source.key}, {"--resource", source.secret}} {
					got := n.ask(n.remoteRestore(source.file, other.identity, flags...)...)
					if !regexp.MustCompile(`other recovery identities|not .* a backup of this cluster`).MatchString(got.err) {
						t.Errorf("restore %q with another cluster's identity: %+v", flags, got)
					}
				}
			}
		})
		if len(changes) > 0 {
			t.Fatalf("the refused restores have changed %v", changes)
		}
		for _, flags := range [][]string{{"--key", n.key}, {"--resource", n.secret}, {"--keep-newer", "--undo-revocations"}} {
			if n.changesBy(func() { n.succeed(n.remoteRestore(n.file, n.identity, flags...)...) }) == nil {
				t.Errorf("restore %q has changed nothing", flags)
			}
		}
	})
}

// Here the caller skips the command's checks, and even knows the records of a genuine backup.
func TestRestoreCallsNeedTheKeyringOfABackup(t *testing.T) {
	sweep.Long(t)
	for name, restore := range map[string]restoreCalls{
		"key": sendKey, "value": sendValue, "rollback": sendRollback(false),
		"rollback that keeps newer": sendRollback(true),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := newCustodyNode(t)
				b := n.open(n.file)
				var err error
				send := func() { err = restore(n, n.networkClient(), b) }
				genuine := b.Keyring
				b.Keyring = n.keyringWithSameID(b)
				if changes := n.changesBy(send); err == nil || len(changes) > 0 {
					t.Errorf("with another keyring: got %v, and the changes %v", err, changes)
				}
				b.Keyring = genuine
				if changes := n.changesBy(send); err != nil || len(changes) == 0 {
					t.Errorf("with the backup's keyring: got %v, and the changes %v", err, changes)
				}
			})
		})
	}
}

// keyringWithSameID returns a new keyring with the cluster ID and the term numbers of a backup's.
func (n *custodyNode) keyringWithSameID(b *backupfile.Backup) *crypto.Keyring {
	keyring, terms := crypto.NewKeyring(b.Header.ClusterID, crypto.NewRoot()), map[uint32][]byte{}
	for number := range b.Machine.View().WrappedTerms() {
		term, err := keyring.NewTerm(number)
		n.check(err)
		terms[number] = term
	}
	n.check(keyring.Load(terms))
	return keyring
}

func (n *custodyNode) networkClient() *adminclient.Client {
	network := n.https(n.created.CAFile).Transport.(*http.Transport)
	client, err := adminclient.New(adminclient.Config{
		Endpoint: "https://" + n.api, TLS: network.TLSClientConfig, Dial: network.DialContext,
		Credentials: &adminclient.Credentials{AccessKeyID: n.caller.AccessKeyID, SecretAccessKey: n.caller.SecretAccessKey},
	})
	n.check(err)
	return client
}

// restoreCalls restore something from a backup, sealed by its Keyring.
type restoreCalls func(*custodyNode, *adminclient.Client, *backupfile.Backup) error

func sendKey(n *custodyNode, client *adminclient.Client, b *backupfile.Backup) error {
	key, _ := b.Machine.View().BackupKey(testRegion, path.Base(n.key))
	request, err := adminapi.SealKey(b.Keyring, key)
	n.check(err)
	_, err = client.Do(n.t.Context(), admin.RestoreKey, request)
	return err
}

func sendValue(n *custodyNode, client *adminclient.Client, b *backupfile.Backup) error {
	view := b.Machine.View()
	secret, _ := view.Secret(view.Meta().OperatorAccount, testRegion, "lost")
	request, err := valuerestore.Seal(b.Keyring, &view.KeptSecret(secret)[0])
	n.check(err)
	_, err = client.Do(n.t.Context(), admin.RestoreValue, request)
	return err
}

// sendRollback asks for the rollback even if its part was refused.
func sendRollback(keepNewer bool) restoreCalls {
	return func(n *custodyNode, client *adminclient.Client, b *backupfile.Backup) error {
		id := service.NewUUID()
		records := fsm.EncodeRecords(slices.Collect(b.Machine.Snapshot().Parts())[0])
		sealed, err := chunkseal.Seal(b.Keyring, adminapi.PartPurpose, adminapi.PartID(id, 0), records)
		n.check(err)
		return errors.Join(
			// The commands of f8cddcc2 send Chunked.
			errorOf(client.Do(n.t.Context(), admin.StageBackup, &admin.StageBackupRequest{Restore: id, Part: new(0), Records: sealed, Chunked: new(true)})),
			errorOf(client.Do(n.t.Context(), admin.RestoreBackup, &admin.RestoreBackupRequest{Restore: id, Parts: new(1), Seen: new(math.MaxInt32), KeepNewer: &keepNewer, Revocations: new("undo")})),
		)
	}
}

// errorOf drops the response of a call.
func errorOf(_ any, err error) error { return err }
