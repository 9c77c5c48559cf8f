package store

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// These are the files in Config.StateDir. Each has a line of JSON, and a line with its checksum.
const (
	headFile   = "head"  // a savedHead
	closedFile = "files" // the closed files
	// MissingFile stores what Log.Missing returns. Deleting it accepts these losses.
	MissingFile = "missing"
)

// A savedHead is the part of the state that changes every second.
type savedHead struct {
	End   logEnd `json:"end"`   // of the lines that a power failure cannot lose
	Start uint64 `json:"start"` // retention may have deleted the lines before this one
	Open  bool   `json:"open"`  // the log was not closed, so lines may follow End
	// LostTo is the last line of the newest file that was ever missing.
	LostTo uint64 `json:"lostTo,omitempty"`
}

func stateChecksum(text []byte) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE(text)) }

func encodeState(value any) []byte {
	text, _ := json.Marshal(value) // it has only strings and numbers
	return fmt.Appendf(nil, "%s\n%s\n", text, stateChecksum(text))
}

// read loads a file of the state, and reports whether it exists and is intact.
func (v *inventory) read(name string, value any) bool {
	data, err := os.ReadFile(v.path(name))
	text, sum, _ := bytes.Cut(data, []byte("\n"))
	if err == nil && !bytes.HasPrefix(sum, []byte(stateChecksum(text))) {
		err = errors.New("its checksum is wrong")
	}
	if err == nil {
		err = json.Unmarshal(text, value)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		v.logger.Error("audit: a file of the log's state is unreadable, so missing records may go unreported", "file", v.path(name), "err", err)
	}
	return err == nil
}

func (v *inventory) path(name string) string { return filepath.Join(v.stateDir, name) }

// writeHead overwrites one sector, which costs a single sync and needs no free space.
func writeHead(path string, head savedHead) error {
	sector := bytes.Repeat([]byte{' '}, sectorSize)
	copy(sector, encodeState(head))
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return durable.WriteFile(path, sector)
	}
	_, err = f.WriteAt(sector, 0)
	return errors.Join(err, durable.Sync(f), f.Close())
}

// save writes the files whose content has changed. Losses come first, because until they are
// stored, the next start must be able to find them again. v.mu must be held.
func (v *inventory) save() {
	err := v.saveLosses()
	if err == nil {
		err = errors.Join(v.saveClosed(), v.saveHead())
	}
	if err != nil && !v.failing {
		v.logger.Warn("audit: the log's state cannot be saved", "dir", v.stateDir, "err", err)
	}
	v.failing = err != nil
}

func (v *inventory) saveLosses() (err error) {
	switch {
	case !v.lossesChanged:
	case len(v.losses) == 0:
		err = durable.Remove(v.path(MissingFile))
	default:
		err = durable.WriteFile(v.path(MissingFile), encodeState(v.losses))
	}
	v.lossesChanged = err != nil
	return err
}

func (v *inventory) saveClosed() (err error) {
	if v.closedChanged {
		err = durable.WriteFile(v.path(closedFile), encodeState(v.closed))
	}
	v.closedChanged = err != nil
	return err
}

func (v *inventory) saveHead() (err error) {
	if v.headChanged {
		err = writeHead(v.path(headFile), v.head)
	}
	v.headChanged = err != nil
	return err
}
