//go:build slow

package disks

import (
	"regexp"
	"strings"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// sealAccessKey follows the TPM page with the access key in some variables, and returns its secret.
func (s *site) sealAccessKey(variables string, replace ...string) string {
	key := regexp.MustCompile(`(?s)AWS_ACCESS_KEY_ID=(\S+).*AWS_SECRET_ACCESS_KEY=(\S+)`).FindStringSubmatch(variables)
	replace = append(replace, "AKIAEXAMPLE", key[1], "SECRETEXAMPLE", key[2])
	s.writeFiles(strings.NewReplacer(replace...).Replace(manual.Read(s.T, manual.TPM)))
	s.onMachine(manual.TPM, "Seal the key", replace...)
	return key[2]
}

// sealDiskKey makes the later boots depend on the TPM. It returns the sealed secret, and keeps the old
// access key for the test's own commands.
func (s *site) sealDiskKey() string {
	s.admin.Run(s.T, []manual.Step{{Command: "aws iam create-access-key --user-name host1 >sealed.json\n"}})
	s.run("cp /etc/kmsd/disk.env /root/disk.env && unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY")
	secret := s.sealAccessKey(s.settings(manual.Disks, "sealed.json"))
	s.onMachine(manual.TPM, "Run a command with it")
	return secret
}

// checkStolenDisk opens a volume, and fails to once the TPM is another one.
func (s *site) checkStolenDisk() {
	const open = "/lib/systemd/systemd-cryptsetup attach data /dev/vdb /run/kmsd-disk.sock luks,headless"
	s.run("systemctl stop srv-data.mount systemd-cryptsetup@data && " + open + " && udevadm settle")
	// The new device starts the volume's unit. If that found the volume closed again, it would wait for a passphrase.
	s.run("systemctl start --no-ask-password dev-mapper-data.device systemd-cryptsetup@data")
	s.run("systemctl stop srv-data.mount systemd-cryptsetup@data && test ! -e /dev/mapper/data")
	s.machine.ClearTPM(s.T)
	s.run("! " + open + " && test ! -e /dev/mapper/data")
	contains(s.T, s.run("journalctl --sync; journalctl -n 40"), "243/CREDENTIALS")
	s.run("rm -r /etc/systemd/system/kmsd-disk@.service.d && cp /root/disk.env /etc/kmsd/ && systemctl daemon-reload")
}
