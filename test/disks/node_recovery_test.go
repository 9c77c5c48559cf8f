//go:build slow

package disks

import (
	"strings"

	"github.com/kmsd/kmsd/server/doctor"
)

// recoverWithTPM runs the commands that need the TPM's credential, in the form in which kmsd doctor prints them.
// None gets the recovery identity, so each has to open the seal. It invalidates the spare passphrase.
func (h *host) recoverWithTPM() {
	printed := doctor.Host{Config: doctor.DefaultConfig, TPMFile: "/etc/kmsd/seal.cred"}
	const backup = "/var/backups/kmsd/manual.backup"
	h.run(printed.AsNode("backup create -o " + backup))
	contains(h.T, h.run(printed.AsRoot("backup compare "+backup)), "It can be discarded")
	contains(h.T, h.run(printed.AsRoot("restore "+backup+" --keep-newer --yes")), "The cluster is restored")
	h.refused("with sudo", printed.AsNode("backup compare "+backup))
	h.use()

	h.run(doctor.FixStop)
	contains(h.T, h.run(printed.AsRoot("recover --take-over --yes")), "was recovered on this node")
	contains(h.T, h.run(printed.AsRoot("seal change --to credential:kmsd-seal")), "was resealed")
	h.run(doctor.FixStart)
	h.run(printed.AsNode("resume --yes"))
	h.use()

	// Stored data may have systemd decrypt the credential, which must still work. --pipe would need D-Bus.
	const compare = "backup compare /var/lib/kmsd/before-recovery"
	const withSystemd = "systemd-run --uid=kmsd -p Type=oneshot -p StandardOutput=file:/root/out -p LoadCredentialEncrypted=kmsd-seal:/etc/kmsd/seal.cred kmsd "
	credentials := "AWS_ACCESS_KEY_ID=" + h.value(`access key id +(\S+)`) + " AWS_SECRET_ACCESS_KEY=" + h.value(`secret access key +(\S+)`) + " "
	contains(h.T, h.run(credentials+printed.AsOperator(compare)), "It can be discarded")
	contains(h.T, h.run(withSystemd+compare+" --config "+doctor.DefaultConfig+" && cat /root/out"), "It can be discarded")
	if files := strings.TrimSpace(h.run("find /var/lib/kmsd /var/backups/kmsd -user root")); files != "" {
		h.Errorf("these files belong to root:\n%s", files)
	}
}

// checkEnvironmentFile follows doctor's advice for a seal.env that is created after the setup, and then loses the file.
func (h *host) checkEnvironmentFile() {
	const unused = "the unit does not load this file"
	doctorSays := func() string { return h.run("kmsd doctor 2>&1 | cat; true") }
	h.run("install -m 600 /dev/null /etc/kmsd/seal.env")
	contains(h.T, doctorSays(), unused, "sudo kmsd setup")
	h.run("sudo kmsd setup" + slowly)
	if out := doctorSays(); strings.Contains(out, unused) {
		h.Errorf("kmsd doctor reports:\n%s", out)
	}
	h.run("mv /etc/kmsd/seal.env /root")
	contains(h.T, doctorSays(), "systemd would not start the node")
	h.run("sudo install -m 600 /root/seal.env /etc/kmsd/seal.env")
}
