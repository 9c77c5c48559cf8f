package luks

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"

	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// Socket is the path at which kmsd-disk.socket listens.
const Socket = "/run/kmsd-disk.sock"

// peerPattern matches the abstract address to which systemd-cryptsetup binds when a key file is a
// socket. The address is the whole request; the response is the key, followed by the end of the
// stream. If the response is empty, systemd asks for a passphrase.
var peerPattern = lazyre.New(`^@[0-9a-f]+/cryptsetup/([^/]+)$`)

// Requested returns the crypttab entry of the volume whose key a connection asks for. The peer must
// run as the same user as this process.
func Requested(conn *net.UnixConn, crypttab string) (Entry, error) {
	return requested(conn, crypttab, os.Geteuid())
}

func requested(conn *net.UnixConn, crypttab string, owner int) (Entry, error) {
	uid, err := peerUID(conn)
	if err != nil {
		return Entry{}, err
	}
	if uid != owner {
		return Entry{}, fmt.Errorf("refusing a request from user %d: only user %d may ask for keys", uid, owner)
	}
	match := peerPattern.FindStringSubmatch(fmt.Sprint(conn.RemoteAddr()))
	if match == nil {
		return Entry{}, errors.New("refusing a request that does not name a volume as systemd-cryptsetup does")
	}
	entries, err := readCrypttab(crypttab)
	if err != nil {
		return Entry{}, err
	}
	for _, e := range entries {
		if e.Name == match[1] {
			return e, nil
		}
	}
	return Entry{}, fmt.Errorf("%s has no volume %q", crypttab, match[1])
}

// BootEntry returns the crypttab entry that unlocks the header at path through kmsd's socket.
func BootEntry(crypttab, path string) (entry Entry, found bool, err error) {
	entries, err := readCrypttab(crypttab)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return Entry{}, false, err
	}
	want, err := os.Stat(path)
	if err != nil {
		return Entry{}, false, err
	}
	for _, e := range entries {
		if got, err := os.Stat(e.Header); err == nil && os.SameFile(got, want) && filepath.Base(e.KeyFile) == filepath.Base(Socket) {
			return e, true, nil
		}
	}
	return Entry{}, false, nil
}

// CheckBoot asks the entry's socket for the key as systemd does at boot, and compares the answer.
// This tests the service's own credentials and sandbox.
func (e Entry) CheckBoot(ctx context.Context, key []byte) error {
	dialer := net.Dialer{LocalAddr: &net.UnixAddr{Net: "unix", Name: fmt.Sprintf("@%x/cryptsetup/%s", rand.Uint64(), e.Name)}}
	conn, err := dialer.DialContext(ctx, "unix", e.KeyFile)
	if err != nil {
		return fmt.Errorf("the volume would not open at boot: %w\nStart the socket: systemctl enable --now kmsd-disk.socket", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	answer := make([]byte, len(key)+1)
	defer clear(answer)
	n, _ := io.ReadFull(conn, answer) // any failure shows as a wrong answer
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if subtle.ConstantTimeCompare(answer[:n], key) != 1 {
		return errors.New("the volume would not open at boot: the unlock service did not return the key\nTo see why: journalctl -t kmsd-disk")
	}
	return nil
}
