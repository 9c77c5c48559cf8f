package store

import (
	"bytes"
	"encoding/binary"
	"path/filepath"

	"github.com/kmsd/kmsd/internal/volume"
)

// File is what a fault-injecting test replaces.
type File = file

// OpenAppend opens a real file.
var OpenAppend = openAppend

// SetOpen makes the log open its files with open.
func (c *Config) SetOpen(open func(path string, create bool) (File, error)) { c.open = open }

// SetRoom sets the disk space that the log sees on its volume.
func (c *Config) SetRoom(room func() volume.Room) {
	c.Room = func(string) volume.Room { return room() }
}

// Waiting returns how many records wait for the writer.
func (l *Log) Waiting() int { return len(l.queue) }

// Scan follows the lines of b from the start of a chain and returns the offset
// behind the last good one.
func Scan(b []byte) (good int64, err error) { return scan(bytes.NewReader(b), new(chain), nil) }

// Reseal takes the links off the lines of b and writes them again.
func Reseal(b []byte) []byte {
	var c chain
	var out []byte
	for line := range bytes.Lines(b) {
		record := line[:bytes.LastIndex(line, []byte(linkStart))]
		out = c.seal(out, append(bytes.Clone(record), '}'))
	}
	return out
}

// Pack compresses the only file of a log and returns its path.
func Pack(dir string) (string, error) {
	files, err := listFiles(dir)
	if err != nil {
		return "", err
	}
	l := &Log{cfg: Config{Dir: dir}, closing: make(chan struct{})}
	return filepath.Join(dir, files[0].name+gzipSuffix), l.compress(files[0])
}

// ForgeBlock returns a block with valid checksums, whose header describes claimed but which
// contains actual.
func ForgeBlock(claimed, actual []byte) *Block {
	return sealBlock(describeLines(claimed), blockEncoder.EncodeAll(actual, make([]byte, blockHeaderSize)))
}

// FixChecksums makes the sizes and checksums in the header of a block match its other bytes.
func FixChecksums(data []byte) []byte {
	var h blockHeader
	if _, err := binary.Decode(data, binary.LittleEndian, &h); err != nil {
		return data
	}
	return sealBlock(h, bytes.Clone(data)).data
}

// HasCachedListing reports whether the process remembers a directory's files.
func HasCachedListing(dir string) bool { return cachedListing(dir) != nil }

// ListForMaintenance lists a directory as each step of a log's maintenance does.
func ListForMaintenance(dir string) error {
	_, err := (&Log{cfg: Config{Dir: dir}}).settledListing()
	return err
}
