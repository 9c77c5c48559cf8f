package compare_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/backup/compare"
)

const (
	account = "111122223333"
	region  = "us-east-1"
	suffix  = "AbCd12" // of the ARNs of secrets
	policy  = `{"Version":"2012-10-17","Statement":[]}`
	oldKey  = "1234abcd-12ab-34cd-56ef-000000000001"
	newKey  = "1234abcd-12ab-34cd-56ef-000000000002"

	// Times are in milliseconds.
	start = 1_900_000_000_000
	day   = 24 * 60 * 60 * 1000
)

// A state is one copy of a cluster's state.
type state struct {
	*fsm.Machine
	t      *testing.T
	now    int64
	atFork *fsm.Snapshot
}

type (
	step  func(*state)
	steps []step
	// items has the verdict, the kind and the short name of each item.
	items []string
)

// A scenario says what the live state and the source do after the fork, and what States then lists.
type scenario struct {
	here, there steps
	want        items
}

// check runs the scenario. Both states begin with the key "old" and the secret "old", and then take the
// steps in both. The source's steps happen first.
func (c scenario) check(t *testing.T, both ...step) {
	live, source := newState(t), newState(t)
	source.run(slices.Concat(both, c.there)...)
	live.now = source.now
	live.run(slices.Concat(both, c.here)...)

	shorten := strings.NewReplacer(oldKey, "old", newKey, "new", "-"+suffix, "")
	var got items
	for _, item := range compare.States(live.Snapshot(), source.Snapshot()) {
		name := item.Name[strings.LastIndexAny(item.Name, ":/")+1:]
		got = append(got, fmt.Sprintf("%s: %s %s", item.Verdict, item.Kind, shorten.Replace(name)))
		if item.Verdict == compare.Missing && item.Record == nil {
			t.Errorf("%s is missing, but has no record to restore", item.Name)
		}
	}
	if diff := cmp.Diff(got, c.want); diff != "" {
		t.Errorf("items (-got +want):\n%s", diff)
	}
}

func newState(t *testing.T) *state {
	s := &state{Machine: fsm.New(), t: t, now: start}
	s.apply(fsm.Genesis{
		ClusterID: "5d0b6ad2-6d5c-4c57-9b3e-7b8a4f0d0001", ClusterVersion: fsm.VersionCheckedBackups,
		OperatorAccount: account, RecoveryRecipient: "age1recipient",
		Accounts: []fsm.Account{{ID: account, Created: start, Status: fsm.StatusActive}},
		Nodes:    []fsm.NodeRecord{{ID: "node", SPKI: [32]byte{1}, Address: "127.0.0.1:1", Added: start}},
		Keyring:  []fsm.KeyringTerm{{Term: 1, Wrapped: []byte("wrapped"), Created: start}},
	})
	s.run(elect, createKey(oldKey), putSecret("old", "v1"))
	s.atFork = s.Snapshot()
	return s
}

func (s *state) run(all ...step) {
	for _, next := range all {
		next(s)
	}
}

func (s *state) apply(args fsm.Args) {
	s.t.Helper()
	command, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: s.now}, args)
	if err != nil {
		s.t.Fatalf("%T: %v", args, err)
	}
	if r := s.Apply(s.Index()+1, command); r.Fatal != nil || r.Err != nil || r.Conflict {
		s.t.Fatalf("%T: %+v", args, r)
	}
	s.now++
}

func do(args fsm.Args) step { return func(s *state) { s.apply(args) } }

// elect adds a mark. The time serves as its unique ID.
func elect(s *state) { s.apply(fsm.LeaderOpen{Term: 1, NodeID: "node", Mark: uint64(s.now)}) }

// rollBack restores a backup that was made at the fork.
func rollBack(s *state) {
	restore := fsm.RestoreState{Restore: [16]byte{1}}
	for records := range s.atFork.Parts() {
		s.apply(fsm.StageState{Restore: restore.Restore, Part: restore.Parts, Records: records})
		restore.Parts++
	}
	s.apply(restore)
}

func (s *state) makeKey(id string, keyState awstypes.KeyState) (fsm.Key, fsm.Material) {
	material := fsm.Material{KeyID: id, ID: fmt.Sprintf("%x", sha256.Sum256([]byte(id))), Created: s.now, Sealed: []byte("sealed")}
	return fsm.Key{
		Account: account, Region: region, ID: id, Created: s.now, State: keyState,
		Spec: awstypes.SymmetricDefault, Usage: awstypes.EncryptDecrypt, Origin: awstypes.OriginKMS, Manager: awstypes.ManagerCustomer,
		PolicyHash: sha256.Sum256([]byte(policy)), CurrentMaterial: material.ID,
	}, material
}

func createKey(id string) step {
	return func(s *state) {
		key, material := s.makeKey(id, awstypes.Enabled)
		s.apply(fsm.CreateKey{Key: key, Material: &material, Policy: policy})
	}
}

func restoreKey(id string) step {
	return func(s *state) {
		key, material := s.makeKey(id, awstypes.Disabled)
		s.apply(fsm.RestoreKey{Kept: fsm.BackupKey{Key: key, Materials: []fsm.Material{material}}, Policy: policy})
	}
}

func scheduleDeletion(id string) step {
	return func(s *state) {
		s.apply(fsm.ScheduleKeyDeletion{Account: account, Region: region, KeyID: id, Window: 7, DeletionDate: s.now + 7*day})
	}
}

func destroyKey(id string) step {
	return func(s *state) {
		s.run(scheduleDeletion(id))
		key, _ := s.View().Key(region, id)
		s.now = key.DeletionDate + day
		s.apply(fsm.DeleteKey{Account: account, Region: region, KeyID: id, DeletionDate: key.DeletionDate})
	}
}

// putSecret stores a new current version, and creates the secret if necessary.
func putSecret(name, version string) step {
	return func(s *state) {
		secret := fsm.Secret{Account: account, Region: region, Name: name, Suffix: suffix, Created: s.now, Changed: s.now}
		if existing, ok := s.View().Secret(account, region, name); ok {
			secret = *existing
		}
		secret.MoveStage(fsm.StageCurrent, version)
		key := fsm.Key{Account: account, Region: region, ID: oldKey}
		s.apply(fsm.SetSecret{Secret: secret, VersionID: version, Version: &fsm.SecretVersion{
			ID: version, Created: s.now, Ciphertext: []byte(version), Keys: []fsm.WrappedKey{{KeyARN: key.ARN(), Blob: []byte("wrapped")}},
		}})
	}
}

// These steps act on the key and the secret from before the fork.
var (
	disableKey    = do(fsm.SetKeyState{Account: account, Region: region, KeyID: oldKey})
	describeKey   = do(fsm.SetKeyDescription{Account: account, Region: region, KeyID: oldKey, Description: "changed"})
	tagKey        = do(fsm.TagKey{Account: account, Region: region, KeyID: oldKey, Tags: []fsm.Tag{{Key: "team", Value: "shop"}}})
	aliasKey      = do(fsm.CreateAlias{Account: account, Region: region, KeyID: oldKey, Name: "alias/new"})
	destroySecret = do(fsm.DestroySecret{Secret: fsm.SecretRef{Account: account, Region: region, Name: "old", Suffix: suffix}})
)
