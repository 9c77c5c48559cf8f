package archives

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

// The files of a cluster's backup, below Cluster.Dir.
const (
	BackupFile   = "kept.backup"
	IdentityFile = "recovery.txt"
)

// A Backup is what "kmsd backup verify --json" printed about BackupFile.
type Backup struct {
	ClusterID, StateDigest                string
	Index                                 uint64
	Accounts, Keys, Materials, AccessKeys int
}

// A Log is what "kmsd audit verify --json" printed about a node's audit log or a copy.
type Log struct {
	Dir                     string // below Cluster.Dir
	Files                   int
	FirstRecord, LastRecord uint64
	LastHash                string
}

// A Search is a run of "kmsd audit search".
type Search struct {
	Dir   string // below Cluster.Dir
	Flags []string
	Found Events
}

// Events summarizes a set of audit records.
type Events struct {
	Count  int
	Digest string // of their sorted event ids
}

// EventsIn summarizes the output of "kmsd audit search --json".
func EventsIn(t testing.TB, output string) Events {
	t.Helper()
	var ids []string
	for line := range strings.Lines(output) {
		var record struct{ EventID string }
		check(t, json.Unmarshal([]byte(line), &record))
		ids = append(ids, record.EventID)
	}
	slices.Sort(ids)
	sum := sha256.Sum256([]byte(strings.Join(ids, "\n")))
	return Events{len(ids), hex.EncodeToString(sum[:])}
}

// Usage is what "kmsd usage --json" printed.
type Usage struct {
	Month string
	Usage []UsageLine
}

// A UsageLine is what one account used of one key, or without a key.
type UsageLine struct {
	AccountID, KeyARN string
	KeyMonths         float64
	Requests          struct{ Plain, RSA2048, Asymmetric, DataKeyPairECC, DataKeyPairRSA int }
}
