package cluster

import (
	"bytes"
	"fmt"
	"maps"
	"time"

	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
)

// RehearseRestore does in memory what InitRestored and the new node's first start do: it takes the
// state over, seals it as a snapshot, and loads that snapshot with nothing but the root key. It
// returns what the node would serve, and modifies state.
func RehearseRestore(state *fsm.Machine, keyring *kmscrypto.Keyring, now time.Time) (*fsm.Machine, *kmscrypto.Keyring, error) {
	node := InitNode{Advertise: "rehearsal.invalid:9500", APIAddress: "rehearsal.invalid:9400"} // nothing connects to it
	if _, err := restoreState(&RestoredConfig{Node: node, State: state, Keyring: keyring, Now: now}); err != nil {
		return nil, nil, err
	}
	var sealed memorySink
	if err := (&snapshot{state.Snapshot(), keyring}).Persist(&sealed); err != nil {
		return nil, nil, err
	}
	machine, reopened := fsm.New(), kmscrypto.NewKeyring(keyring.ClusterID(), keyring.Root())
	plain, err := reopened.OpenStream(&sealed)
	if err != nil {
		return nil, nil, fmt.Errorf("opening a snapshot: %w", err)
	}
	if err := machine.RestoreWith(plain, inParallel); err != nil {
		return nil, nil, err
	}
	return machine, reopened, reopened.Load(maps.Collect(machine.View().WrappedTerms()))
}

// A memorySink is a raft.SnapshotSink that writes no file.
type memorySink struct{ bytes.Buffer }

func (*memorySink) ID() string    { return "" }
func (*memorySink) Cancel() error { return nil }
func (*memorySink) Close() error  { return nil }
