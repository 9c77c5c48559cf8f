package snapstore

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
)

// metaFile is meta.json, as Raft's store reads it.
type metaFile struct {
	raft.SnapshotMeta
	CRC []byte // of state.bin
	// MetaCRC covers the other fields. Raft ignores it, and stored data may lack it.
	MetaCRC string
}

func (m *metaFile) checksum() string {
	sum := crc32.NewIEEE()
	fmt.Fprintf(sum, "%d %q %d %d %d %d %x", m.Version, m.ID, m.Index, m.Term, m.ConfigurationIndex, m.Size, m.CRC)
	for _, s := range m.Configuration.Servers {
		fmt.Fprintf(sum, " %d %q %q", s.Suffrage, s.ID, s.Address)
	}
	return fmt.Sprintf("%08x", sum.Sum32())
}

// checkMeta verifies a snapshot's meta.json, from which Raft takes the log position and the voters.
func (s *Store) checkMeta(id string) error {
	text, err := os.ReadFile(filepath.Join(s.dir, id, metaName))
	if err != nil {
		return err
	}
	var m metaFile
	if err := json.Unmarshal(text, &m); err != nil {
		return err
	}
	named := m.ID == id && strings.HasPrefix(id, fmt.Sprintf("%d-%d-", m.Term, m.Index))
	if !named || m.Version != raft.SnapshotVersionMax || m.MetaCRC != "" && m.MetaCRC != m.checksum() {
		return fmt.Errorf("%s does not match its checksum or its directory", metaName)
	}
	return nil
}
