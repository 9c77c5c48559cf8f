package luks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// maxKeyFile limits the size of a key file, in any text encoding.
const maxKeyFile = 64 << 10

// A KeyFile stores an encrypted key for something without a LUKS header, such as a ZFS dataset.
type KeyFile struct {
	Path string
	// Name takes the place of the UUID in the encryption context. The file does not store it, so one
	// key file cannot be substituted for another.
	Name string
	KMS  KMS
}

// Create writes a new key, encrypted under the KMS key, and returns that key's ARN. It never
// overwrites a file.
func (k KeyFile) Create(ctx context.Context, key string) (string, error) {
	wrapped, plaintext, err := newWrappedKey(ctx, k.KMS, key, k.Name)
	if err != nil {
		return "", err
	}
	clear(plaintext)
	text, err := json.Marshal(wrapped)
	if err != nil {
		return "", err
	}
	err = createFile(k.Path, append(text, '\n'))
	if errors.Is(err, os.ErrExist) {
		return "", fmt.Errorf("%s already exists, and a new key would not open what the old one encrypts\nChoose another file name", k.Path)
	}
	return wrapped.KeyARN, err
}

// createFile creates a complete file or none.
func createFile(path string, data []byte) error {
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()
	f, err := os.CreateTemp(dir.Name(), ".kmsd-key-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Link(f.Name(), path); err != nil {
		return err
	}
	return dir.Sync()
}

// Key returns the file's key as 64 hexadecimal digits. The caller wipes it.
func (k KeyFile) Key(ctx context.Context) ([]byte, error) {
	text, err := bounded.ReadFile(k.Path, maxKeyFile)
	if err != nil && !bounded.IsTooLong(err) {
		return nil, err
	}
	if err := textfile.CheckEncoding(text); err != nil {
		return nil, fmt.Errorf("%s: %w", k.Path, err)
	}
	var wrapped wrappedKey
	if json.Unmarshal([]byte(textfile.Decode(text)), &wrapped) != nil || wrapped.validate() != nil {
		return nil, fmt.Errorf("%s is not a key file from kmsd disk enroll --name\nFor a LUKS volume, omit --name", k.Path)
	}
	return wrapped.unwrap(ctx, k.KMS, k.Name)
}
