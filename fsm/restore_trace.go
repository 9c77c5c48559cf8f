package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strconv"
)

// maxTracedRestores limits the size of a RestoreTrace.
const maxTracedRestores = 8192

// A RestoreTrace lists the keys and values that were restored one by one in the stretch of a Mark. If the
// state lacks one of them, it was destroyed again.
type RestoreTrace struct {
	// Hashes are results of RestoreHash.
	Hashes []uint32 `cbor:"1,keyasint,omitempty"`
	// Overflow is the log index of the first restore that did not fit, or 0. It is always encoded, so that
	// an empty trace differs from none.
	Overflow uint64 `cbor:"2,keyasint"`
}

// RestoreHash identifies a key by its ID, and another resource by its ARN. version is empty for the whole resource.
func RestoreHash(resource, version string) uint32 {
	sum := sha256.Sum256([]byte(resource + " " + version))
	return binary.BigEndian.Uint32(sum[:])
}

// versionName returns the ID or number of a step's version, or "" for a KMIP object.
func (k *KeptValue) versionName() string {
	switch {
	case k.SecretVersion != nil:
		return k.SecretVersion.ID
	case k.ParameterVersion != nil:
		return strconv.FormatInt(k.ParameterVersion.Number, 10)
	}
	return ""
}

// newRestoreTrace returns the trace of a new mark, or nil if the cluster version has none.
func (t *txn) newRestoreTrace() *RestoreTrace {
	if c, ok := t.state.get(tableMeta, "cluster").(*Cluster); ok && c.ClusterVersion >= VersionCheckedBackups {
		return new(RestoreTrace)
	}
	return nil
}

// traceRestore adds a restore to the newest mark.
func (t *txn) traceRestore(hashes ...uint32) {
	mark := t.state.newestMark()
	if mark.Restores == nil || mark.Restores.Overflow != 0 {
		return
	}
	trace := *mark.Restores
	for _, hash := range hashes {
		switch {
		case slices.Contains(trace.Hashes, hash):
		case len(trace.Hashes) == maxTracedRestores:
			trace.Overflow = t.index
		default:
			trace.Hashes = append(slices.Clip(trace.Hashes), hash)
		}
	}
	mark.Restores = &trace
	t.put(tableMarks, &mark)
}
