package luks

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestBootFixes(t *testing.T) {
	t.Parallel()
	const socket, target = "sockets.target.wants/kmsd-disk.socket", "multi-user.target.wants/remote-cryptsetup.target"
	for _, c := range []struct{ options, mount, disabled, want string }{
		{"luks,_netdev", "ro,_netdev", "", ""},
		{"luks", "_netdev", "", "Add _netdev to its options"},
		{"_netdev,noauto", "noauto", "", "Remove noauto"},
		{"_netdev", "defaults", "", "Add _netdev to the options of /srv"},
		{"_netdev", "_netdev", socket, "Run systemctl enable kmsd-disk.socket"},
		{"_netdev", "_netdev", target, "Run systemctl enable remote-cryptsetup.target"},
	} {
		etc, files := t.TempDir(), fstest.MapFS{"systemd/system/" + socket: {}, "systemd/system/" + target: {}}
		files["fstab"] = &fstest.MapFile{Data: []byte("\n#/dev/mapper/data /old\n/dev/mapper/data /srv ext4 " + c.mount + "\r\n")}
		delete(files, "systemd/system/"+c.disabled)
		if err := os.CopyFS(etc, files); err != nil {
			t.Fatal(err)
		}
		got := parseCrypttab("data /dev/vdb - " + c.options)[0].BootFixes(filepath.Join(etc, "crypttab"))
		if len(got) != min(1, len(c.want)) || !strings.HasPrefix(strings.Join(got, ""), c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
