package commandtest

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// filesBelow returns the contents of all files, and "" for directories.
func filesBelow(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	mustWork(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		text, _ := os.ReadFile(path)
		files[path] = string(text)
		return err
	}))
	return files
}

func wantUnchanged(t *testing.T, dir string, run func()) {
	t.Helper()
	before := filesBelow(t, dir)
	run()
	if after := filesBelow(t, dir); !maps.Equal(after, before) {
		t.Errorf("the files have changed from %v to %v", slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after)))
	}
}

func TestDoctorBeforeSetup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		wantUnchanged(t, n.dir, func() {
			n.examine().want("skipped node : this machine has no node yet.* kmsd setup", "ok ports : the node's ports are free",
				"skipped ports : no other member", `\w+ clock`, `\w+ disk-sync`, `\w+ swap`, "skipped disk-space : the audit rate",
				"warning disk-space : audit.keep has no size limit", "skipped seal : there is no root key",
				"warning seal : the seal's key file is on the data directory's file system", "warning backups : automatic backups are disabled",
			).wantNone("ok seal")
		})
		n.examine("--strict").wantCode(cli.ExitFailed)
		n.examine("--audit-keep=99999TiB").want("warning disk-space : audit.keep lets the audit logs grow to")
		n.examine("--drain=1h").want("failed node : the node would not start.*--drain", "skipped seal : this check needs the node's settings")
		n.examine("--seal=").want("skipped seal", "skipped certificates", "skipped backups")
		n.examine("--data", filepath.Join(n.config, "data")).want("failed disk-sync : the data directory is not writable")

		taken := n.listen()
		defer taken.Close()
		addr := taken.Addr().String()
		n.examine("--api-listen", addr).want("failed ports : the node could not listen")
		n.examine("--cluster-peers", addr).want("ok ports : "+addr+" accepts", "skipped ports : UDP")
		n.examine("--cluster-peers", n.freeAddr()).want("failed ports : no TCP connection to 127.*proto tcp")
		n.examine("--cluster-peers", "no-port").want("failed ports : a member's address is not valid")
	})
}

func TestDoctorWithStoppedNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		backups := t.TempDir()
		wantUnchanged(t, n.dir, func() {
			n.examine("--backup-dir", backups).want("warning node : the node is stopped", "ok seal : every seal opens the node",
				"ok certificates : the node certificate is valid", "ok backups : backup.dir accepts", "skipped backups : only a running node")
		})
		n.examine("--backup-dir", filepath.Join(backups, "missing")).want("failed backups : backup.dir does not accept")
		n.examine("--backup-dir", filepath.Join(n.data, "seal")).want("warning backups : backup.dir is unsuitable: backup.dir is inside the data directory",
			"warning backups : backup.dir is on this machine's own disks")
		n.examine("--seal-spare=shamir:2of3").want("skipped seal .*would wait for input", "ok seal : the other seal")
		n.examine("--seal=credential:kmsd-seal").want("skipped seal .*only to the service").wantNone("ok seal")

		_, cert, key := testkit.WriteServerCertificate(t, n.dir)
		own := []string{"--tls-cert", cert, "--tls-key", key}
		valid := n.examine(own...).want("ok certificates : the API certificate is valid")
		ends, err := time.Parse(time.RFC3339, regexp.MustCompile(`API certificate is valid until (\S+Z)`).FindStringSubmatch(valid.lines)[1])
		mustWork(t, err)
		time.Sleep(time.Until(ends) - 7*24*time.Hour)
		n.examine(own...).want("warning certificates : the API certificate expires")
		time.Sleep(40 * 24 * time.Hour)
		n.examine(own...).want("failed certificates : the API certificate expired", "warning certificates : the node certificate expired")
		n.examine("--tls-cert", key, "--tls-key", key).want("failed certificates : the API certificate cannot be loaded")

		mustWork(t, os.WriteFile(filepath.Join(n.dir, "seal.key"), bytes.Repeat([]byte{7, 9}, 16), 0o600))
		n.examine().want("failed seal : a seal or an HSM does not work: --seal does not open").wantNone("ok seal")
		mustWork(t, os.WriteFile(filepath.Join(n.data, "peers.json"), []byte("{"), 0o600))
		n.examine().want("failed node : the node's files cannot be read")
		mustWork(t, os.Remove(filepath.Join(n.data, "node.json")))
		n.examine().want("warning node : the data directory contains no member")
	})
}

func TestDoctorReportsUnreadableVariables(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.examine().wantNone("skipped node .*environment variables")
		mustWork(t, os.Mkdir(filepath.Join(filepath.Dir(n.config), "seal.env"), 0o700))
		n.examine().want("skipped node : the service's environment variables could not be read")
	})
}

func TestDoctorWithRunningNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backups := filepath.Join(t.TempDir(), "backups")
		mustWork(t, os.Mkdir(backups, 0o700))
		n := newSimulatedMachine(t).newNode("name: kms1\nbackup: {dir: " + backups + "}\n")
		n.init()
		n.serve()
		until(t, "a backup", func() bool { return n.examine().has("ok backups kms1: the last backup was made") })
		n.examine().want("warning cluster : 1 of 1 voters.*kmsd token create", "ok node kms1: the node is ready", "ok seal kms1: the file seal opens",
			"warning seal kms1: the seal's key file is on", "skipped ports kms1: there is no other member", "skipped clock kms1",
			"ok certificates kms1: the node certificate", "ok certificates kms1: the API certificate", "ok backups kms1: backup.dir accepts",
			`\w+ disk-sync kms1`, `\w+ disk-space kms1: the audit logs grow by`, `\w+ swap kms1`)
		if text := n.run("doctor", "--config", n.config).out; !strings.Contains(text, "\nok       seal          kms1: the file seal opens the node\n") {
			t.Errorf("got:\n%s", text)
		}

		remote := []string{"--endpoint", "https://" + n.api, "--ca-bundle", n.created.CAFile}
		n.doctor(remote...).wantCode(cli.ExitUsage).want("skipped cluster .*needs credentials")
		n.useKey(n.created.AccessKeyID, "wrong")
		n.doctor(remote...).wantCode(cli.ExitRefused).want("skipped cluster : the cluster refused")
		n.asRoot()
		otherCA, _, _ := testkit.WriteServerCertificate(t, n.dir)
		n.doctor("--endpoint", "https://"+n.api, "--ca-bundle", otherCA).want("failed certificates : this machine does not accept")
		n.doctor(remote...).want("ok seal kms1", "skipped restore : no backup was restored")

		mustWork(t, os.Remove(filepath.Join(n.dir, "seal.key")))
		mustWork(t, os.Rename(backups, backups+"-unmounted"))
		time.Sleep(probeReuse)
		n.doctor(remote...).want("warning seal kms1: the file seal does not open", "failed seal kms1: no seal opens the node",
			"failed backups kms1: backup.dir does not accept").wantNone("ok seal")
	})
}

func TestDoctorFindsExpiringCertificateOfRunningNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, clock := newSimulatedNode(t), new(movedClock)
		clock.Clock = n.clock
		n.clock = clock
		_, n.env["KMSD_TLS_CERT"], n.env["KMSD_TLS_KEY"] = testkit.WriteServerCertificate(t, n.dir) // valid for 30 days
		n.init()
		n.serve()
		clock.days.Store(23)
		n.examine().want(`warning certificates \S+: the API certificate expires .*cp NEW-CERTIFICATE`).wantNone(`warning node`)
		clock.days.Store(31)
		n.examine().want(`failed certificates \S+: the API certificate expired`)
	})
}

// A movedClock is some days ahead.
type movedClock struct {
	cli.Clock
	days atomic.Int64
}

func (c *movedClock) Wall() time.Time { return c.Clock.Wall().AddDate(0, 0, int(c.days.Load())) }

func TestDoctorUsage(t *testing.T) {
	t.Parallel()
	missing := filepath.Join(t.TempDir(), "missing")
	for want, args := range map[string][]string{
		"--backup requires --recovery-identity": {"--backup", missing},
		"requires --backup or --endpoint":       {"--recovery-identity", missing},
		"reading the recovery identity":         {"--recovery-identity", missing, "--backup", missing},
		"--bundle: ":                            {"--bundle", t.TempDir(), "--data", missing},
	} {
		if got := runCLI(t, append([]string{"doctor"}, args...)...); got.code != cli.ExitUsage || !strings.Contains(got.err, want) {
			t.Errorf("%q: got %+v", args, got)
		}
	}
}
