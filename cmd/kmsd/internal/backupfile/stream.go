package backupfile

import (
	"bytes"
	"errors"
	"io"
)

// magic starts every backup file (see package backup).
const magic = "KMSDBACK"

// ReadStream decrypts a backup that follows its identity files in one stream, so that the
// identities need not be stored on the machine.
func ReadStream(r io.Reader) (*Backup, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxIdentities))
	if err != nil {
		return nil, err
	}
	start := bytes.Index(data, []byte(magic))
	if start < 0 {
		return nil, errors.New("the input must be the recovery identity or its shares, followed by the backup")
	}
	defer clear(data[:start])
	const source = "the input before the backup"
	var found identities
	if err := found.add(source, data[:start]); err != nil {
		return nil, err
	}
	keys, err := found.combine(source)
	if err != nil {
		return nil, err
	}
	file, err := io.ReadAll(io.MultiReader(bytes.NewReader(data[start:]), r))
	if err != nil {
		return nil, err
	}
	return keys.Read(bytes.NewReader(file))
}
