package luks

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testhost"
)

// listen returns a socket, and a crypttab in which it is the key file of the volume "data".
func listen(t *testing.T) (*net.UnixListener, string) {
	dir := testhost.SocketDir(t)
	socket, crypttab := filepath.Join(dir, filepath.Base(Socket)), filepath.Join(dir, "crypttab")
	for _, name := range []string{"data", "other"} {
		must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	must(t, os.WriteFile(crypttab, fmt.Appendf(nil, "other %s/other none\ndata %[1]s/data %s\n", dir, socket), 0o600))
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket})
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	return listener, crypttab
}

func TestRequested(t *testing.T) {
	t.Parallel()
	listener, crypttab := listen(t)
	request := func(address string, owner int) (Entry, error) {
		if address != "" {
			address = fmt.Sprintf("@%x/%s", rand.Uint64(), address)
		}
		client, err := net.DialUnix("unix", &net.UnixAddr{Name: address}, listener.Addr().(*net.UnixAddr))
		must(t, err)
		defer client.Close()
		conn, err := listener.AcceptUnix()
		must(t, err)
		defer conn.Close()
		return requested(conn, crypttab, owner)
	}
	if entry, err := request("cryptsetup/data", os.Geteuid()); err != nil || filepath.Base(entry.Header) != "data" {
		t.Errorf("got %v, %v", entry, err)
	}
	_, err := request("cryptsetup/data", os.Geteuid()+1)
	wantError(t, err, "refusing a request from user")
	for address, want := range map[string]string{
		"":                     "does not name a volume",
		"cryptsetup-tpm2/data": "does not name a volume",
		"cryptsetup/../data":   "does not name a volume",
		"cryptsetup/missing":   `has no volume "missing"`,
	} {
		_, err := request(address, os.Geteuid())
		wantError(t, err, want)
	}
}

func TestCheckBoot(t *testing.T) {
	t.Parallel()
	listener, crypttab := listen(t)
	dir := filepath.Dir(crypttab)
	if _, found, err := BootEntry(crypttab, dir+"/other"); found || err != nil {
		t.Fatalf("a volume with another key file: %v, %v", found, err)
	}
	must(t, os.Symlink("data", dir+"/link"))
	entry, found, err := BootEntry(crypttab, dir+"/link")
	if !found || err != nil {
		t.Fatalf("got %v, %v", found, err)
	}
	for _, answer := range []string{"key", "", "ke", "key\n", "yek"} {
		result := make(chan error)
		go func() { result <- entry.CheckBoot(t.Context(), []byte("key")) }()
		conn, err := listener.AcceptUnix()
		must(t, err)
		if got, err := Requested(conn, crypttab); got != entry {
			t.Errorf("the service understood %v, %v", got, err)
		}
		fmt.Fprint(conn, answer)
		conn.Close()
		if err := <-result; (err == nil) != (answer == "key") {
			t.Errorf("%q: %v", answer, err)
		}
	}
}
