package cluster

import (
	"io"
	"strconv"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/failpoint"
)

// These failpoints, in addition to those of package durable, let a test kill the process.
var (
	logStored       = failpoint.New("log stored")      // Raft log entries; detail: their type
	logTruncated    = failpoint.New("log truncated")   // after a snapshot, or where it conflicts with the leader's
	variableStored  = failpoint.New("variable stored") // Raft's term and vote; detail: which
	snapshotBegun   = failpoint.New("snapshot begun")
	snapshotWritten = failpoint.New("snapshot written") // a part of it
	snapshotWhole   = failpoint.New("snapshot whole")
	snapshotInPlace = failpoint.New("snapshot in place")
	snapshotRead    = failpoint.New("snapshot read") // its first bytes, to restore it or to send it
	restoreBegun    = failpoint.New("restore begun")
	restoreDone     = failpoint.New("restore done")
	commandApplied  = failpoint.New("command applied") // detail: its type
	nodeAdmitted    = failpoint.New("node admitted")   // the leader has admitted the node but not yet replied
	joinAnswered    = failpoint.New("join answered")
	joinAccepted    = failpoint.New("join accepted") // the node has the reply and has written nothing yet
)

// describe names the kind of a log entry.
func describe(l *raft.Log) string {
	if l.Type != raft.LogCommand || len(l.Data) < 7 {
		return l.Type.String()
	}
	return name(fsm.Type(uint16(l.Data[5])<<8 | uint16(l.Data[6]))) // crypto.EntryHeader
}

func name(t fsm.Type) string { return "command " + strconv.Itoa(int(t)) }

// failpointLog adds failpoints to Raft's log store.
type failpointLog struct{ raft.LogStore }

// StoreLog implements raft.LogStore.
func (s failpointLog) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (s failpointLog) StoreLogs(logs []*raft.Log) error {
	failpoint.Disk()
	if err := s.LogStore.StoreLogs(logs); err != nil {
		return err
	}
	for _, l := range logs {
		logStored.Hit(describe(l))
	}
	return nil
}

// DeleteRange implements raft.LogStore.
func (s failpointLog) DeleteRange(first, last uint64) error {
	err := s.LogStore.DeleteRange(first, last)
	logTruncated.Hit("")
	return err
}

// failpointVars adds failpoints to the store of Raft's term and vote.
type failpointVars struct{ raft.StableStore }

// Set implements raft.StableStore.
func (s failpointVars) Set(key, val []byte) error {
	failpoint.Disk()
	return s.stored(key, s.StableStore.Set(key, val))
}

// SetUint64 implements raft.StableStore.
func (s failpointVars) SetUint64(key []byte, val uint64) error {
	failpoint.Disk()
	return s.stored(key, s.StableStore.SetUint64(key, val))
}

func (s failpointVars) stored(key []byte, err error) error {
	if err == nil {
		variableStored.Hit(string(key))
	}
	return err
}

// failpointSnapshots adds failpoints to a snapshot store.
type failpointSnapshots struct{ raft.SnapshotStore }

// Create implements raft.SnapshotStore.
func (s failpointSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, t)
	if err != nil {
		return nil, err
	}
	snapshotBegun.Hit("")
	return failpointSink{sink}, nil
}

// Open implements raft.SnapshotStore.
func (s failpointSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	return meta, &failpointReader{ReadCloser: r}, nil
}

// A failpointReader hits its failpoint after the first read. At that point Raft has sent the header
// of a snapshot but none of its content.
type failpointReader struct {
	io.ReadCloser
	began bool
}

// Read implements io.Reader.
func (r *failpointReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	if !r.began {
		r.began = true
		snapshotRead.Hit("")
	}
	return n, err
}

type failpointSink struct{ raft.SnapshotSink }

// Write implements io.Writer.
func (s failpointSink) Write(p []byte) (int, error) {
	n, err := s.SnapshotSink.Write(p)
	snapshotWritten.Hit("")
	return n, err
}

// Close implements io.Closer.
func (s failpointSink) Close() error {
	snapshotWhole.Hit("")
	err := s.SnapshotSink.Close()
	snapshotInPlace.Hit("")
	return err
}
