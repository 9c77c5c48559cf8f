package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"strings"

	kmscrypto "github.com/kmsd/kmsd/crypto"
)

// errMalformed is returned for a file that can be read but not parsed.
var errMalformed = errors.New("the file is damaged")

// withRemedy adds advice to an error that damage to one of the files can cause. A node cannot rebuild
// the files that establish its identity, or whom it trusts.
func withRemedy(err error, files ...string) error {
	if err == nil || errors.Is(err, fs.ErrPermission) {
		return err
	}
	return fmt.Errorf("%w (if %s is damaged, replace this node, or restore a backup if there is no other)", err, strings.Join(files, " or "))
}

// writeChecked is writeJSON for a file in which damage could pass for a valid value. A checksum follows as
// a second JSON value, which stored data may lack.
func (d dataDir) writeChecked(name string, v any) error {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return d.write(name, fmt.Appendf(data, "\n%s\n", jsonChecksum(data)))
}

func jsonChecksum(value []byte) string {
	return fmt.Sprintf(`{"crc32": "%08x"}`, crc32.ChecksumIEEE(value))
}

// checkJSON verifies the checksum, if any, after the value that ends at the given offset.
func checkJSON(data []byte, end int64) error {
	if rest := strings.TrimSpace(string(data[end:])); rest != "" && rest != jsonChecksum(data[:end]) {
		return errors.New("its checksum does not match")
	}
	return nil
}

// readGenesis returns the first log entry. If a damaged one were committed, it would stop every member.
func (n *Node) readGenesis() ([]byte, error) {
	entry, err := n.dir.read(fileGenesis)
	if err != nil {
		return nil, err
	}
	_, body, err := n.keyring.OpenEntry(entry)
	kmscrypto.Wipe(body)
	return entry, withRemedy(err, fileGenesis)
}
