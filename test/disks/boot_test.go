//go:build slow

package disks

import (
	"bytes"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/guest"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

const kubernetesPage = "docs/use/kubernetes-secrets.md"

// cardNumber is what the databases page stores.
const cardNumber = "4111-1111-1111-1111"

// installPostgreSQL does what the scripts of Debian's package do. The guest has the package's files,
// but no access to a mirror.
const installPostgreSQL = `useradd --system --user-group --home-dir /var/lib/postgresql postgres &&
	chown postgres: /var/lib/postgresql && systemctl enable --no-reload postgresql &&
	pg_createcluster --start "$(ls /usr/lib/postgresql)" main -- --no-sync --wal-segsize=1`

// A site is a machine that is set up as the pages describe, and its administrator's shell.
type site struct {
	*testing.T
	cluster *realcluster.Cluster
	admin   manual.Shell
	image   *guest.Image
	machine *guest.Machine
	tpm     *guest.TPM

	dataKey, postgresKey string
	postgresDisk         string
}

// testBoot follows both pages in a guest with two volumes, each under its own key, and boots it twice
// more. In each of those boots, one key is disabled.
func testBoot(t *testing.T, c *realcluster.Cluster) {
	s := newSite(t, c)
	s.boot(false)
	s.machine.WaitForBoot(t)
	s.setUp()
	s.checkOtherVolume()
	s.addNofail()
	sealed := s.sealDiskKey()
	s.machine.PowerOff(t)
	if s.image.Contains(t, sealed) {
		t.Error("the system disk contains the sealed access key")
	}
	if disk := readFile(t, s.postgresDisk); bytes.Contains(disk, []byte(cardNumber)) || bytes.Contains(disk, []byte("pg_catalog")) {
		t.Error("the database's disk contains plaintext")
	}

	c.SetEnabled(s.dataKey, false)
	s.bootWithLateNetwork()
	s.unlockAfterBoot()
	c.SetEnabled(s.dataKey, true)
	c.SetEnabled(s.postgresKey, false) // this does not affect the open volume
	s.checkDatabase()
	s.machine.PowerOff(t)

	s.bootWithDisabledKey()
	s.checkServers()
	s.checkStolenDisk()
	s.onMachine(manual.Disks, "Change or end the enrollment", exampleUUID, s.uuid("/dev/vdb"))
	s.checkKeyFile()
	s.checkKubernetesUnit()
}

func newSite(t *testing.T, c *realcluster.Cluster) *site {
	s := &site{T: t, cluster: c, admin: c.Shell(), image: newImage(t), tpm: guest.NewTPM(t)}
	s.asAdmin("Create a key and a user")
	described, err := c.KMS().DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: aws.String("alias/disks")})
	check(t, err)
	s.dataKey, s.postgresKey = *described.KeyMetadata.Arn, c.NewKey("alias/postgres")

	s.image.WriteFile(t, "/etc/kmsd/disk.env", s.settings(manual.Disks, "host1.json")+"KMSD_DISK_WAIT=1h\n", 0o644)
	// The guest's default is infinity, which would hide that a volume inherits this timeout.
	s.image.WriteFile(t, "/etc/systemd/system.conf.d/test.conf", "[Manager]\nDefaultDeviceTimeoutSec=1h\n", 0o644)
	s.image.WriteFile(t, "/root/recovery", recovery, 0o600)
	s.image.Copy(t, c.CAFile, "/etc/kmsd/ca.pem")
	s.image.Copy(t, c.Binary, "/usr/local/bin/kmsd")
	for _, unit := range []string{"kmsd-disk.socket", "kmsd-disk@.service", "kmsd-k8s-plugin.service"} {
		s.image.Copy(t, manual.Path(t, "deploy/systemd/"+unit), "/etc/systemd/system/"+unit)
	}
	s.image.AddDisk(emptyFile(t, filepath.Join(t.TempDir(), "data"), 32<<20))
	s.postgresDisk = emptyFile(t, filepath.Join(t.TempDir(), "postgres"), 128<<20)
	s.image.AddDisk(s.postgresDisk)
	return s
}

// settings returns a page's environment file, with the access key that the administrator has saved.
func (s *site) settings(page, accessKeyFile string) string {
	id, secret := realcluster.ReadAccessKey(s.T, filepath.Join(s.admin.Dir, accessKeyFile))
	return strings.NewReplacer(
		"kms1.example.com", "127.0.0.1", // nothing listens there in the guest, so every call fails over
		"kms2.example.com", guest.HostAddress,
		"kms3.example.com", "127.0.0.2",
		"AKIAEXAMPLE", id,
		"SECRETEXAMPLE", secret,
	).Replace(codeBlocks(manual.Read(s.T, page), "ini")[0])
}

func (s *site) boot(offline bool) {
	endpoint, err := url.Parse(s.cluster.Nodes[0].Endpoint)
	check(s.T, err)
	port, err := strconv.Atoi(endpoint.Port())
	check(s.T, err)
	s.machine = s.image.Boot(s.T, guest.Options{Ports: map[int]int{9400: port}, Offline: offline, TPM: s.tpm})
}

func (s *site) setUp() {
	s.onMachine(manual.Disks, "Configure the machine")
	s.addVolume("/dev/vdb", exampleARN, s.dataKey)
	s.addVolume("/dev/vdc", exampleARN, s.postgresKey, "alias/disks", "alias/postgres", "/srv/data", "/var/lib/postgresql", "data", "postgres")
	s.onMachine(manual.Databases, "PostgreSQL on an encrypted volume", "apt-get install -y postgresql", installPostgreSQL)
	s.run("echo hello >/srv/data/file")
	// Without encryption, the search of the disk would find the row. In the write-ahead log, a page
	// header can split it.
	s.run("cd / && runuser -u postgres -- psql -c CHECKPOINT && grep -rqF " + cardNumber + " /var/lib/postgresql/*/main/base")
	contains(s.T, s.run("stat -c '%a %U' /run/kmsd-disk.sock"), "600 root")
}

// addVolume follows the page for one volume. replace has pairs of the page's text and its replacement.
func (s *site) addVolume(device string, replace ...string) {
	format := "luksFormat --batch-mode --key-file=/root/recovery " + cheapKDF
	s.onMachine(manual.Disks, "Format the volume", "/dev/vdb", device, "luksFormat", format, exampleUUID, "…")
	replace = append(replace, "/dev/vdb", device, exampleUUID, s.uuid(device))
	s.asAdmin("Allow the machine to unlock it", replace...)
	s.run("udevadm settle")
	s.onMachine(manual.Disks, "Enroll the volume", replace...)
}

// checkOtherVolume shows that the machine's policy does not cover another volume under the same key.
func (s *site) checkOtherVolume() {
	admin := "AWS_ACCESS_KEY_ID=" + s.cluster.AccessKeyID + " AWS_SECRET_ACCESS_KEY=" + s.cluster.SecretAccessKey
	s.run("truncate -s 20M /root/other && cryptsetup luksFormat --batch-mode --key-file=/root/recovery " + cheapKDF + " /root/other")
	s.run(admin + " kmsd disk enroll /root/other --key alias/disks --passphrase-file /root/recovery")
	out, code := s.machine.Try(s.T, "kmsd disk key /root/other >/dev/null")
	if code == 0 {
		s.Fatal("the machine got the key of another volume")
	}
	contains(s.T, out, "may not decrypt", "kmsd explain", "kms:EncryptionContext:kmsd:volume="+s.uuid("/root/other"))
}

// addNofail lets the boot continue without the volume data. The mount must wait for the passphrase
// without a timeout, like that of the other volume.
func (s *site) addNofail() {
	s.run(`sed -i '/^data /s/$/,nofail/' /etc/crypttab`)
	s.run(`sed -i '/mapper.data /s/_netdev/&,nofail,x-systemd.device-timeout=0/' /etc/fstab`)
}

// bootWithLateNetwork shows that the boot waits for KMS, but not for a locked volume with nofail.
func (s *site) bootWithLateNetwork() {
	s.boot(true)
	s.machine.Console.Expect(s.T, `waiting up to \S+ to unlock postgres`)
	s.run("test ! -e /dev/mapper/data && test ! -e /dev/mapper/postgres && network-up")
	s.run("systemctl start --no-ask-password multi-user.target") // waits for the boot
	s.checkDatabase()
}

// unlockAfterBoot answers the pending passphrase request of the volume with nofail.
func (s *site) unlockAfterBoot() {
	s.run("until grep -qs data /run/systemd/ask-password/ask.*; do sleep 1; done; test ! -e /dev/mapper/data")
	timeouts := s.run("systemctl show --value -p JobRunningTimeoutUSec dev-mapper-data.device dev-mapper-postgres.device")
	if !slices.Equal(strings.Fields(timeouts), []string{"infinity", "infinity"}) {
		s.Errorf("a mount would stop waiting for the passphrase. The timeouts are:\n%s", timeouts)
	}
	s.machine.Run(s.T, "systemd-tty-ask-password-agent", guest.Answer{Prompt: "Please enter passphrase for disk", Line: recovery})
	s.machine.WaitForBoot(s.T)
	contains(s.T, s.run("cat /srv/data/file"), "hello")
}

func (s *site) checkDatabase() {
	s.Helper()
	contains(s.T, s.run("cd / && runuser -u postgres -- psql --pset pager=off -c 'TABLE cards'"), cardNumber)
}

func (s *site) bootWithDisabledKey() {
	s.boot(false)
	s.machine.Console.Expect(s.T, `Please enter passphrase for disk [^\n]*postgres`)
	s.run("systemctl start --no-ask-password srv-data.mount") // waits for the volume whose key is enabled
	contains(s.T, s.run("cat /srv/data/file"), "hello")
	s.run("test ! -e /dev/mapper/postgres && test ! -e /run/postgresql/.s.PGSQL.5432")
	contains(s.T, s.run("journalctl --sync; journalctl -b -t kmsd-disk"), "cannot unlock postgres: the key "+s.postgresKey+" is disabled")
	contains(s.T, s.machine.Console.Output(), "is disabled")

	s.machine.Console.Type(s.T, recovery)
	s.machine.WaitForBoot(s.T)
	s.checkDatabase()
	s.run("set -a; . /root/disk.env; set +a")
}

// checkKeyFile runs the commands for ZFS, which the guest does not have. They must give it one key.
func (s *site) checkKeyFile() {
	s.asAdmin("Allow the machine to unlock it", exampleARN, s.dataKey, exampleUUID, "tank", "unlock-data", "unlock-tank")
	s.run(`zfs() { cat >"/run/zfs-$1"; }`)
	s.onMachine(manual.Disks, "ZFS and scripts")
	s.run("grep -Eqx '[0-9a-f]{64}' /run/zfs-create && test $(</run/zfs-create) = $(</run/zfs-load-key)")
	out, _ := s.machine.Try(s.T, "kmsd disk key /etc/kmsd/tank.key --name tank")
	contains(s.T, out, "refusing to write a key to a terminal")
}

// checkKubernetesUnit starts the plugin under the restrictions of its unit. It is here because the
// tests with the API server have no systemd.
func (s *site) checkKubernetesUnit() {
	s.admin.Run(s.T, manual.Steps(manual.Section(s.T, kubernetesPage, "Create a key and a user")))
	settings := s.settings(kubernetesPage, "kubernetes.env") + "AWS_EC2_METADATA_DISABLED=true\n"
	s.run("install -m 600 /dev/stdin /etc/kmsd/k8s-plugin.env <<END\n" + settings + "END")
	s.run("systemctl enable --now --no-ask-password --no-block kmsd-k8s-plugin")
	s.run("until journalctl -u kmsd-k8s-plugin | grep -qE 'the key is ready|Main process exited'; do sleep 1; done")
	contains(s.T, s.run("journalctl -u kmsd-k8s-plugin"), "the key is ready")
	contains(s.T, s.run("stat -c '%a %U %F' /run/kmsd-k8s/kms.sock"), "600 root socket")
}

func (s *site) run(command string) string {
	s.Helper()
	return s.machine.Run(s.T, command)
}

func (s *site) uuid(device string) string {
	return strings.TrimSpace(s.run("cryptsetup luksUUID " + device))
}

func (s *site) asAdmin(heading string, replace ...string) {
	s.Helper()
	shell := s.admin
	shell.Replace = slices.Concat(shell.Replace, replace)
	shell.Run(s.T, manual.Steps(manual.Section(s.T, manual.Disks, heading)))
}

// onMachine runs a section's commands in the guest, and compares their output with the page.
func (s *site) onMachine(page, heading string, replace ...string) {
	s.Helper()
	replacer := strings.NewReplacer(replace...)
	steps := manual.Steps(manual.Section(s.T, page, heading))
	if len(steps) == 0 {
		s.Fatalf("%s has no commands", heading)
	}
	for _, step := range steps {
		var answers []guest.Answer
		if step.Confirms {
			answers = append(answers, guest.Answer{Prompt: regexp.QuoteMeta(manual.ConfirmationPrompt), Line: "yes"})
		}
		shown, asks := strings.CutPrefix(replacer.Replace(step.Shown), "Recovery passphrase:")
		if asks {
			answers = append(answers, guest.Answer{Prompt: "Recovery passphrase: ", Line: recovery})
		}
		out := s.machine.Run(s.T, replacer.Replace(step.Command), answers...)
		pattern := strings.ReplaceAll(regexp.QuoteMeta(strings.TrimSpace(shown)), "…", ".*")
		if !regexp.MustCompile(pattern).MatchString(out) {
			s.Fatalf("%s shows\n%s\nwant\n%s", step.Command, out, shown)
		}
	}
}
