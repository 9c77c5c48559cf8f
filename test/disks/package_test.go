//go:build slow

package disks

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// packScript does what deploy/package/release does, with the working tree and a binary that is
// already built. The package is not compressed, because the guest is slow to unpack it.
const packScript = `mkdir -p bin/package
ln -s "$tree"/{LICENSE,cmd,internal} .
cp -r "$tree/deploy" .
echo 'deb: { compression: none }' >>deploy/package/nfpm.yaml
cp "$binary" bin/package/kmsd
go -C "$tree" build -ldflags='-s -w' -o "$PWD/bin/package/" ./cmd/kmsd-pkcs11
"$binary" man | gzip >bin/package/kmsd.1.gz
deploy/package/pack kmsd.deb amd64 deb`

// packDebian returns the path of a Debian package that contains the binary.
func packDebian(t *testing.T, binary string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", "-eo", "pipefail", "-c", packScript)
	cmd.Dir = t.TempDir()
	cmd.Env = append(cmd.Environ(), "tree="+manual.Path(t, "."), "binary="+binary)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("packing: %v\n%s", err, out)
	}
	return filepath.Join(cmd.Dir, "kmsd.deb")
}

// install installs the package, which must not start anything. The data directory then gets a new
// volume of its own.
func (h *host) install() {
	h.run(`printf "%s required pam_permit.so\n" auth account session >/etc/pam.d/sudo`) // the image ran no package's scripts
	h.run("dpkg --install /root/kmsd.deb")
	h.wantUnit("LoadState=loaded", "UnitFileState=disabled", "ActiveState=inactive")
	h.run("mkfs.ext4 -q /dev/vdb && echo /dev/vdb /var/lib/kmsd ext4 defaults >>/etc/fstab && mount /var/lib/kmsd")
}

// upgrade installs the package again, which must leave the restart to the operator.
func (h *host) upgrade() {
	pid := h.property("MainPID")
	h.run("dpkg --install /root/kmsd.deb")
	h.wantUnit("MainPID="+pid, "UnitFileState=enabled", "NeedDaemonReload=no")
}

// purge removes the package. That must stop the node, and keep everything that it needs to run again.
func (h *host) purge() {
	h.run("dpkg --purge kmsd")
	h.wantUnit("LoadState=not-found", "ActiveState=inactive", "Result=success")
	h.run("test ! -L /etc/systemd/system/multi-user.target.wants/kmsd.service")
	h.run("id kmsd && ls /var/lib/kmsd/node.json /var/backups/kmsd/*.backup /etc/kmsd/{kmsd.yaml,seal.cred}")
}
