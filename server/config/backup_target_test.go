package config

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnNetwork(t *testing.T) {
	t.Parallel()
	const mounts = `29 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw
41 29 0:52 / /srv/my\040backups rw,relatime shared:7 master:2 - nfs4 files:/backups rw,vers=4.2
42 29 0:5 / /mnt/nfs rw - fuse.bindfs nfs rw
43 29 0:300 / /mnt/remote rw - fuse.sshfs files: rw
`
	for device, want := range map[uint64]bool{
		unix.Mkdev(8, 1): false, unix.Mkdev(0, 52): true, unix.Mkdev(0, 5): false, unix.Mkdev(0, 300): true, unix.Mkdev(0, 99): false,
	} {
		if got := onNetwork(mounts, device); got != want {
			t.Errorf("device %#x: got %t, want %t", device, got, want)
		}
	}
}
