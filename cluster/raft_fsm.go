package cluster

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime"
	"slices"

	"github.com/hashicorp/raft"

	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/failpoint"
)

// An outcome is the result of applying one entry, for the goroutine that proposed it.
type outcome struct {
	result fsm.Result
	term   uint64 // of the log entry
	fatal  error  // the entry was not applied, and this node stops
}

// An applier adapts the state machine to raft.FSM. It decrypts log entries and encrypts snapshots.
// Raft calls it from one goroutine, except for Persist.
type applier struct {
	machine *fsm.Machine
	keyring *kmscrypto.Keyring
	fatal   *fatalState
	builds  *versions
	applied func(index uint64) // called when the state at index is published
	// restored is called when a snapshot, with its configuration, replaces the state.
	restored func()
	erased   func(ids []string) // called with the keys whose secrets were destroyed; nil if they are not known

	// stopBefore is the first log entry that replay leaves out, or 0.
	stopBefore uint64

	terms []*fsm.KeyringTerm // the terms that the keyring has loaded
}

var _ raft.BatchingFSM = (*applier)(nil)

// Apply implements raft.FSM. Raft calls it only for recovery, and otherwise ApplyBatch.
func (a *applier) Apply(log *raft.Log) any { return a.ApplyBatch([]*raft.Log{log})[0] }

// A batch holds the entries of one ApplyBatch call that are decrypted but not yet applied.
type batch struct {
	positions []int // in the slice of responses
	indexes   []uint64
	cmds      []fsm.Command
}

// ApplyBatch implements raft.BatchingFSM. The entries are commands and Raft configuration changes;
// the latter only advance the index. A mark of the history records the index before it, which must
// therefore depend neither on the batches nor on the no-ops that a replay passes here.
func (a *applier) ApplyBatch(logs []*raft.Log) []any {
	answers := make([]any, len(logs))
	known := a.machine.Index()
	var b batch
	for i, log := range logs {
		answers[i] = &outcome{term: log.Term}
		if log.Index <= known {
			continue // resent after a snapshot that was older than the state; no caller waits for it
		}
		if log.Type == raft.LogConfiguration {
			a.flush(&b, answers)
			if !a.fatal.failed.Load() {
				a.machine.Skip(log.Index)
			}
		}
		if log.Type != raft.LogCommand {
			continue
		}
		cmd, err := a.open(log)
		if errors.Is(err, kmscrypto.ErrUnknownTerm) && len(b.cmds) > 0 {
			a.flush(&b, answers) // an earlier entry of the batch may add the term
			cmd, err = a.open(log)
		}
		if err != nil {
			a.flush(&b, answers)
			a.fatal.fail(exitCodeOf(err), err)
		}
		if a.fatal.failed.Load() {
			a.refuse(answers[i:], logs[i:])
			return answers
		}
		b.positions = append(b.positions, i)
		b.indexes = append(b.indexes, log.Index)
		b.cmds = append(b.cmds, cmd)
	}
	a.flush(&b, answers)
	if !a.fatal.failed.Load() {
		a.applied(a.machine.Index())
	}
	return answers
}

// refuse sets the responses for entries that will not be applied because the node has failed.
func (a *applier) refuse(answers []any, logs []*raft.Log) {
	for i, log := range logs {
		answers[i] = &outcome{term: log.Term, fatal: errStopped}
	}
}

var errStopped = errors.New("the state machine has stopped")

// flush applies the collected entries, publishes the state once and updates the keyring.
func (a *applier) flush(b *batch, answers []any) {
	if len(b.cmds) == 0 {
		return
	}
	var erased []string
	replaced := false
	for i, result := range a.machine.ApplyBatch(b.indexes, b.cmds) {
		out := answers[b.positions[i]].(*outcome)
		out.result, out.fatal = result, result.Fatal
		erased = append(erased, result.Erased...)
		replaced = replaced || result.Replaced
		if result.Fatal != nil {
			a.fatal.fail(exitCodeOf(result.Fatal), result.Fatal)
		}
	}
	cmds := b.cmds
	*b = batch{}
	if replaced {
		a.erased(nil)
	} else if len(erased) > 0 {
		a.erased(erased)
	}
	if err := a.sync(); err != nil {
		a.fatal.fail(exitCodeOf(err), err)
	}
	if failpoint.On {
		for _, cmd := range cmds {
			commandApplied.Hit(name(cmd.Type))
		}
	}
}

// sync updates the keyring from the applied state. It returns an error if this build does not
// support the cluster version.
func (a *applier) sync() error {
	if meta := a.machine.View().Meta(); meta != nil {
		if err := a.builds.tooNew(meta.ClusterVersion); err != nil {
			return err
		}
	}
	return a.syncKeyring()
}

// open decrypts the envelope of a log entry.
func (a *applier) open(log *raft.Log) (fsm.Command, error) {
	h, body, err := a.keyring.OpenEntry(log.Data)
	isGenesis := fsm.Type(h.Type) == fsm.TypeGenesis
	switch {
	case err != nil:
	case a.builds.tooNew(h.ClusterVersion) != nil:
		err = a.builds.tooNew(h.ClusterVersion)
	case isGenesis != (h.Term == 0): // only the first entry uses term 0
		err = fmt.Errorf("it is sealed under keyring term %d", h.Term)
	default:
		return fsm.Command{Type: fsm.Type(h.Type), Version: h.Version, ReqKey: h.ReqKey, Body: body}, nil
	}
	return fsm.Command{}, fmt.Errorf("log entry %d (command type %d version %d, %d bytes): %w",
		log.Index, h.Type, h.Version, len(log.Data), err)
}

// syncKeyring loads the terms of the state if they have changed.
func (a *applier) syncKeyring() error {
	view := a.machine.View()
	terms := view.Keyring()
	if slices.Equal(terms, a.terms) { // records are immutable: the same pointer is the same term
		return nil
	}
	if err := a.keyring.Load(maps.Collect(view.WrappedTerms())); err != nil {
		return fmt.Errorf("loading the keyring of the state: %w", err)
	}
	if meta := view.Meta(); meta != nil {
		a.keyring.SetRestoreEpoch(meta.RestoreEpoch)
	}
	a.terms = terms
	return nil
}

// Snapshot implements raft.FSM. It fails once the state machine has stopped, because Raft counts
// the rejected entries as applied.
func (a *applier) Snapshot() (raft.FSMSnapshot, error) {
	if a.fatal.failed.Load() {
		return nil, errStopped
	}
	return &snapshot{a.machine.Snapshot(), a.keyring}, nil
}

// Restore implements raft.FSM. Readers keep the old state until the new one is
// complete.
func (a *applier) Restore(r io.ReadCloser) error {
	if a.fatal.failed.Load() {
		return errStopped
	}
	plain, err := a.keyring.OpenStream(r)
	if err != nil {
		return fmt.Errorf("opening a snapshot: %w", err)
	}
	restoreBegun.Hit("")
	a.restored()
	if err := a.machine.RestoreWith(plain, inParallel); err != nil {
		// The data was authenticated, so it is not damaged: another release must have written it.
		if errors.Is(err, fsm.ErrUndecodable) {
			a.fatal.fail(exitCodeOf(err), err)
		}
		return err
	}
	restoreDone.Hit("")
	if err := a.sync(); err != nil {
		a.fatal.fail(exitCodeOf(err), err)
		return err
	}
	a.erased(nil)
	a.applied(a.machine.Index())
	return nil
}

// A snapshot is the state at one index, which Raft writes to the disk.
type snapshot struct {
	state   *fsm.Snapshot
	keyring *kmscrypto.Keyring
}

// Persist implements raft.FSMSnapshot. Raft cancels the sink after an error.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	keyring, err := s.keyring.At(maps.Collect(s.state.View().WrappedTerms()))
	if err != nil {
		return fmt.Errorf("sealing a snapshot: %w", err)
	}
	w, err := keyring.SealStream(yielding{sink}, s.state.Index())
	if err != nil {
		return fmt.Errorf("sealing a snapshot: %w", err)
	}
	if err := s.state.Persist(w); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return fmt.Errorf("sealing a snapshot: %w", err)
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (s *snapshot) Release() {}

// A yielding writer yields the CPU before each write. Otherwise a request that becomes runnable on
// the CPU that is writing a snapshot would wait milliseconds for the time slice to end.
type yielding struct{ io.Writer }

func (w yielding) Write(p []byte) (int, error) {
	yieldThread()
	runtime.Gosched()
	return w.Writer.Write(p)
}
