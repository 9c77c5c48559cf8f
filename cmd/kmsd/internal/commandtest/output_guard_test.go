package commandtest

import (
	"bytes"
	"io"
	"io/fs"
	"os"
	"regexp"
	"sync"
	"syscall"
	"testing"
)

// newCredential matches every kind of credential that a command creates and prints.
var newCredential = regexp.MustCompile(`AGE-SECRET-KEY-[A-Z0-9-]{50}|kmsd1\.[a-z2-7]{20,}\.|kmsd-invite-[\w-]{40}|#signin=|` +
	`(?i:secret.?access.?key)\W+[A-Za-z0-9+/]{40}|Share \d+ of \d+ of |"sealShares"|spare passphrase {2,}\w|"PrivateKeyPlaintext"|` +
	`(?s:"CiphertextBlob".*"Plaintext")`)

// A publicFile stands in for the file that a shell creates for standard output under the umask 022. It fails the
// test if a credential is written while others can read it. All commands of all tests write to one, so that a new
// command cannot be forgotten.
type publicFile struct {
	io.Writer
	t *testing.T

	mu   sync.Mutex
	mode fs.FileMode
}

// guardOutput leaves real files and terminals as they are.
func guardOutput(t *testing.T, stdout io.Writer) io.Writer {
	if _, isReal := stdout.(interface{ Fd() uintptr }); isReal {
		return stdout
	}
	return &publicFile{Writer: stdout, t: t, mode: 0o644}
}

func (f *publicFile) Write(p []byte) (int, error) {
	info, _ := f.Stat()
	found := newCredential.Find(p)
	isSecret := found != nil && !bytes.HasSuffix(found, []byte("EXAMPLEKEY"))
	if isSecret && info.Mode()&0o007 != 0 {
		f.t.Errorf("a command has printed %.25q… without calling ProtectOutput", found)
	}
	return f.Writer.Write(p)
}

func (f *publicFile) Stat() (fs.FileInfo, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return ownFileInfo{mode: f.mode}, nil
}

func (f *publicFile) Chmod(mode fs.FileMode) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mode = mode
	return nil
}

// ownFileInfo has only a mode and an owner.
type ownFileInfo struct {
	fs.FileInfo
	mode fs.FileMode
}

func (i ownFileInfo) Mode() fs.FileMode { return i.mode }
func (i ownFileInfo) Sys() any          { return &syscall.Stat_t{Uid: uint32(os.Geteuid())} }
