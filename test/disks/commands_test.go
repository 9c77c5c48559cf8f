//go:build slow

package disks

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

func testLifecycle(t *testing.T, c *realcluster.Cluster) {
	first, second := c.NewKey("alias/first"), c.NewKey("alias/second")
	v := newVolume(t, c)
	v.refused("not enrolled", "", "key")
	saved := v.write(".txt", "\ufeff"+recovery+"\r\n")
	contains(t, v.kmsd("", "enroll", "--key", "alias/first", "--passphrase-file", saved), "is enrolled in key slot 1 under "+first, "will not open at boot")
	contains(t, v.cryptsetup("", "luksDump"), "Priority:   preferred", "0: kmsd\n\tKeyslot:    1")
	key := v.key()

	contains(t, v.kmsd("", "enroll", "--key", first), "was already enrolled")
	v.refused("kmsd disk rekey", recovery, "enroll", "--key", second)
	_, err := c.KMS().RotateKeyOnDemand(t.Context(), &kms.RotateKeyOnDemandInput{KeyId: &first})
	check(t, err)
	if v.key() != key {
		t.Error("the key changed")
	}

	contains(t, v.kmsd("", "rekey"), first)
	v.expect(2, 1)
	rekeyed := v.key()
	if v.opens(key) {
		t.Error("the old key still opens the volume")
	}

	c.SetEnabled(first, false)
	v.refused("is disabled", "", "key", "--wait", "1h")
	v.refused("--passphrase-file", "", "rekey", "--key", second)
	contains(t, v.kmsd(recovery+"\n", "rekey", "--key", second), second)
	v.expect(2, 1)
	v.refused("not a recovery passphrase", v.key(), "remove")

	c.SetEnabled(second, false)
	contains(t, v.kmsd(recovery, "remove"), "no longer enrolled")
	v.expect(1, 0)
	contains(t, v.kmsd("", "remove"), "is not enrolled")

	calls := string(readFile(t, v.path+".calls"))
	contains(t, calls, "luksAddKey", "LC_ALL")
	for _, secret := range []string{recovery, key, rekeyed, c.SecretAccessKey} {
		if strings.Contains(calls, secret) {
			t.Error("a secret is in cryptsetup's arguments or environment")
		}
	}
}

func testRefusals(t *testing.T, c *realcluster.Cluster) {
	key := c.NewKey("alias/refusals")
	v := newVolume(t, c)
	v.refused("not a recovery passphrase", "wrong", "enroll", "--key", key)
	v.refused("does not exist", recovery, "enroll", "--key", "alias/missing")
	v.refused("not enrolled", recovery, "rekey", "--key", key)
	v.fails("already exists", "", "enroll", "--key", key, "--name", "tank")
	v.refused("not a key file", "", "key", "--name", "tank")

	locked, err := os.OpenFile(v.path, os.O_RDWR, 0)
	check(t, err)
	check(t, syscall.FcntlFlock(locked.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK}))
	v.refused("another kmsd disk command", recovery, "enroll", "--key", key)
	check(t, locked.Close())

	v.kmsd(recovery, "enroll", "--key", key)
	v.cryptsetup(recovery, "luksRemoveKey", "--key-file=-")
	v.refused("no recovery passphrase", recovery, "remove")
	v.kmsd("", "rekey")
	v.key()

	newVolume(t, c, "--type=luks1").fails("LUKS1", recovery, "enroll", "--key", key)
	newVolume(t, c, "--luks2-keyslots-size=256k").refused("No space for new keyslot", recovery, "enroll", "--key", key)
	emptyFile(t, v.path, 1<<20)
	v.fails("not a LUKS volume", recovery, "enroll", "--key", key)
	check(t, os.Remove(v.path))
	v.fails("no such file", "", "key")
}

// testCopiedToken copies a token to another volume, where it names the recovery passphrase's slot.
func testCopiedToken(t *testing.T, c *realcluster.Cluster) {
	key := c.NewKey("alias/copied")
	from, to := newVolume(t, c), newVolume(t, c)
	from.kmsd(recovery, "enroll", "--key", key)
	token := from.cryptsetup("", "token", "export", "--token-id=0")
	contains(t, token, `"keyslots":["1"]`)
	to.cryptsetup(strings.Replace(token, `"keyslots":["1"]`, `"keyslots":["0"]`, 1), "token", "import")

	to.refused("the encryption context is wrong", "", "key")
	to.refused("Name the KMS key with --key", recovery, "rekey")
	contains(t, to.kmsd(recovery, "rekey", "--key", key), "The slot is kept")
	to.expect(2, 1)
	to.key()
}

// testCrashes kills each command before each of its changes to the header, and runs it again.
func testCrashes(t *testing.T, c *realcluster.Cluster) {
	key := c.NewKey("alias/crashes")
	for _, command := range []struct {
		name                   string
		args                   []string
		changes, slots, tokens int
	}{
		{"enroll", []string{"--key", key}, 4, 2, 1},
		{"rekey", nil, 6, 2, 1},
		{"remove", nil, 2, 1, 0},
	} {
		for allowed := range command.changes {
			v := newVolume(t, c, "--luks2-keyslots-size=1m")
			if command.name != "enroll" {
				v.kmsd(recovery, "enroll", "--key", key)
			}
			crash := v.write(".crash", fmt.Sprint(allowed))
			if out, err := v.try(recovery, command.name, command.args...); err == nil || !strings.Contains(err.Error(), "killed") {
				t.Fatalf("%s was not killed after %d changes: %v\n%s", command.name, allowed, err, out)
			}
			check(t, os.Remove(crash))
			if command.name == "rekey" {
				v.key()
			}
			v.kmsd(recovery, command.name, command.args...)
			v.expect(command.slots, command.tokens)
			if command.tokens > 0 {
				v.key()
			}
		}
	}
}

// testUnlockService checks that an administrator cannot enroll a volume that the machine could not
// unlock at boot.
func testUnlockService(t *testing.T, c *realcluster.Cluster) {
	key := c.NewKey("alias/service")
	v := newVolume(t, c)
	socket := filepath.Join(testhost.SocketDir(t), "kmsd-disk.sock")
	line := fmt.Sprintf("data /dev/detached %s _netdev,header=%s\n", socket, strings.ReplaceAll(v.path, " ", `\040`))
	check(t, os.WriteFile(v.crypttab, []byte(line), 0o600))
	v.refused("systemctl enable --now kmsd-disk.socket", recovery, "enroll", "--key", key)

	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket})
	check(t, err)
	defer listener.Close()
	log := v.serveOnce(listener, "AWS_SECRET_ACCESS_KEY=wrong")
	v.refused("would not open at boot", recovery, "enroll", "--key", key)
	contains(t, <-log, "cannot unlock data", "rejected the credentials")

	log = v.serveOnce(listener)
	contains(t, v.kmsd(recovery, "enroll", "--key", key), "returns its key, but", "systemctl enable remote-cryptsetup.target")
	if got := <-log; got != "Sent the key of data.\n" {
		t.Errorf("the service logged %q", got)
	}

	log = v.serveOnce(listener, "AWS_SECRET_ACCESS_KEY=wrong")
	v.refused("would not open at boot", "", "rekey")
	<-log
	v.key()
}

// serveOnce passes the next connection to "kmsd disk serve", as systemd does, and returns its log.
func (v *volume) serveOnce(listener *net.UnixListener, env ...string) <-chan string {
	cmd := v.cluster.Command("kmsd", "disk", "serve", "--crypttab", v.crypttab)
	cmd.Env = v.cluster.Env(env...)
	log := make(chan string, 1)
	go func() {
		defer close(log)
		conn, err := listener.AcceptUnix()
		if err != nil {
			return
		}
		defer conn.Close()
		stdin, err := conn.File()
		if err != nil {
			return
		}
		defer stdin.Close()
		cmd.Stdin = stdin
		out, _ := cmd.CombinedOutput() // the log shows the outcome
		log <- string(out)
	}()
	return log
}
