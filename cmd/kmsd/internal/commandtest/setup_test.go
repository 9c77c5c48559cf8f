package commandtest

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

var joinLine = regexp.MustCompile(`(?m)^  echo (kmsd1\.\S+) \| sudo kmsd setup (.*)$`)

// The lines that the first node prints give three voters, and each works once.
func TestSetupThreeNodes(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newSimulatedMachine(t)
		first := m.newSetupHost()
		out := first.setup(cli.ExitOK, `systemd is not running.*kmsd server --config.*Still unprotected:.*three nodes.*on the data disk.*Backups in.*create administrators`,
			first.fileSeal("--init", "--api-name", "kms.example.com", "--name", "first")...)
		if strings.Contains(out, "can copy every key") {
			t.Errorf("the setting is ignored:\n%s", out)
		}
		lines := joinLine.FindAllStringSubmatch(out, -1)
		if len(lines) != 2 || lines[0][1] == lines[1][1] {
			t.Fatalf("want two lines with different tokens:\n%s", out)
		}
		first.serve()
		join := func(line []string, code int, pattern string) *setupHost {
			h := m.newSetupHost()
			h.input = line[1] + "\n"
			args := strings.Fields(strings.ReplaceAll(line[2], first.dir, h.dir))
			h.setup(code, pattern, args...)
			if code == cli.ExitOK {
				h.serve()
				h.setup(cli.ExitOK, `already is a node.*The node is ready`, args...)
			}
			return h
		}
		second := join(lines[0], cli.ExitOK, `Joined the cluster`)
		join(lines[0], cli.ExitRefused, `token`)
		join(lines[1], cli.ExitOK, `Joined the cluster`)
		until(t, "three voters", func() bool { return strings.Contains(second.setup(cli.ExitOK, ""), "3 members and 3 voters") })
		if text := second.read("etc/kmsd.yaml"); !strings.Contains(text, "kms.example.com") || !strings.Contains(text, "custody: socket") || strings.Contains(text, "first") {
			t.Errorf("want the shared name, the default custody, and not the first node's name:\n%s", text)
		}

		m.useKey(printed(t, out, "access key id"), printed(t, out, "secret access key"))
		if got := m.run("token", "create", "--config", second.config); got.code != cli.ExitOK {
			t.Errorf("using the root credential: %+v", got)
		}
		for _, secret := range []string{printed(t, out, "secret access key"), printed(t, out, "recovery identity"), lines[0][1]} {
			first.wantNowhere(secret)
			second.wantNowhere(secret)
		}
	})
}

func (h *setupHost) wantNowhere(secret string) {
	h.t.Helper()
	for name, text := range h.files() {
		if strings.Contains(text, secret) {
			h.t.Errorf("%s contains a secret", name)
		}
	}
}

func TestSetupRejectsBadInput(t *testing.T) {
	t.Parallel()
	h := newMachine(t).newSetupHost()
	for pattern, args := range map[string][]string{
		`pass --init .* or --join`:    h.fileSeal(),
		`no TPM.*pass --seal`:         {"--init"},
		`--seal tpm needs`:            {"--init", "--seal", "tpm"},
		`--seal-on-same-disk`:         {"--init", "--seal", "file:" + h.path("seal.key")},
		`pass --token`:                h.fileSeal("--join", "kms1.example.com:9500"),
		`--token: there is no token`:  h.fileSeal("--join", "kms1.example.com:9500", "--token", "-"),
		`--join: .* is not HOST:PORT`: h.fileSeal("--join", "kms1.example.com"),
		`--init and --join`:           h.fileSeal("--init", "--join", "kms1.example.com:9500"),
		`--account must be 12 digits`: h.fileSeal("--init", "--account", "1"),
		`--audit-keep`:                h.fileSeal("--init", "--audit-keep", "much"),
		`--nodes`:                     h.fileSeal("--init", "--nodes", "2"),
		`--reseal: .* no node`:        {"--reseal"},
		`--from-backup requires`:      h.fileSeal("--init", "--from-backup", h.path("none")),
	} {
		h.setup(cli.ExitUsage, pattern, args...)
		if left, _ := os.ReadDir(h.dir); len(left) > 0 {
			t.Fatalf("%q created %v", args, left)
		}
	}
}

func TestSetupAgainChangesNothing(t *testing.T) {
	t.Parallel()
	h := newMachine(t).newSetupHost()
	h.initAlone(h.fileSeal("--api-name", "kms.example.com")...)
	if text := h.read("etc/kmsd.yaml"); !regexp.MustCompile(`keep:\s+- 400d\s+- \d+[MG]iB`).MatchString(text) {
		t.Errorf("the audit log is not bounded:\n%s", text)
	}
	h.write("etc/kmsd.yaml", strings.Replace(h.read("etc/kmsd.yaml"), "kms.example.com", "edited.example.com # why", 1))
	before := h.files()
	if out := h.setup(cli.ExitOK, `already is a node`, h.fileSeal("--init")...); strings.Contains(out, "secret access key") {
		t.Errorf("new credentials:\n%s", out)
	}
	h.setup(cli.ExitUsage, `--api-name differs from api.name`, "--init", "--api-name", "kms.example.com")
	h.setup(cli.ExitUsage, `--seal differs`, "--seal", "file:"+h.path("other.key"))
	h.setup(cli.ExitUsage, `belongs to another cluster`, "--join", h.freeAddr(), "--token", trust.NewToken([32]byte{}).Text())
	if !maps.Equal(before, h.files()) {
		t.Error("files have changed")
	}

	h.must(os.Rename(h.data, h.path("unmounted")))
	h.setup(cli.ExitUsage, `was a node of the cluster`, "--init")
	h.must(os.Rename(h.path("unmounted"), h.data))
	h.must(os.Remove(h.config))
	h.setup(cli.ExitFailed, `does not open this node`, "--seal", "file:"+h.path("other.key"), "--seal-on-same-disk")
	h.setup(cli.ExitOK, `Wrote.*already is a node`, h.fileSeal()...)
}

// A cluster whose secrets could not be printed never becomes valid.
func TestSetupDoesNotLoseSecrets(t *testing.T) {
	t.Parallel()
	for _, flag := range []int{os.O_WRONLY, os.O_RDONLY} {
		h := newMachine(t).newSetupHost()
		path := os.DevNull
		if flag == os.O_RDONLY { // writes fail
			h.write("output", "")
			path = h.path("output")
		}
		stdout, err := os.OpenFile(path, flag, 0)
		h.must(err)
		code := run(t.Context(), h.args(h.fileSeal("--init")), h.process(stdout, &testtext.Buffer{}))
		h.must(stdout.Close())
		if _, exists := h.files()["data/node.json"]; exists || code == cli.ExitOK {
			t.Fatalf("output to %s: exit code %d, node created: %v", path, code, exists)
		}
		key := h.read("keys/seal.key")
		if out := h.initAlone(); !strings.Contains(out, "Discard any credentials") || key != h.read("keys/seal.key") {
			t.Errorf("want a notice and the same seal:\n%s", out)
		}
	}
}

func TestSetupKeepsUnknownFiles(t *testing.T) {
	t.Parallel()
	for _, names := range [][]string{{"notes"}, {"lock", "raft/raft.db", "seal/current"}, {"join.json"}} {
		h := newMachine(t).newSetupHost()
		for _, name := range names {
			h.write("data/"+name, "kept")
		}
		if got := h.run(h.args(h.fileSeal("--init"))...); got.code == cli.ExitOK {
			t.Errorf("a cluster was created beside %v", names)
		}
		for _, name := range names {
			h.read("data/" + name)
		}
	}
}

func TestSetupFromBackup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newSimulatedMachine(t)
		old, restored := m.newSetupHost(), m.newSetupHost()
		out := old.initAlone(old.fileSeal()...)
		old.serve()
		var backups []string
		until(t, "an automatic backup", func() bool {
			backups, _ = filepath.Glob(old.path("backups/*.backup"))
			return len(backups) > 0
		})
		restored.write("recovery.txt", printed(t, out, "recovery identity"))
		report := restored.setup(cli.ExitOK, `is restored as of.*kmsd resume.*kmsd token create prints.*Nothing alerts you`,
			restored.fileSeal("--init", "--from-backup", backups[0], "--recovery-identity", restored.path("recovery.txt"))...)
		if strings.Contains(report, "first node printed") || strings.Contains(report, "create administrators") {
			t.Errorf("the report is that of a new cluster:\n%s", report)
		}
		restored.serve()
		m.useKey(printed(t, out, "access key id"), printed(t, out, "secret access key"))
		if got := m.run("token", "create", "--config", restored.config); got.code != cli.ExitOK {
			t.Errorf("using the old root credential: %+v", got)
		}
	})
}

func TestSetupWithTPM(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	h := newMachine(t).newSetupHost()
	h.addSystemd()
	out := h.initAlone("--no-start")
	passphrase := printed(t, out, "spare passphrase")
	h.wantNowhere(passphrase)
	for name, want := range map[string]string{
		"etc/kmsd.yaml":                   "seal: credential:kmsd-seal\n",
		"etc/seal.cred":                   " --with-key=host+tpm2 --tpm2-pcrs= ",
		"units/kmsd.service.d/seal.conf":  "[Service]\nLoadCredentialEncrypted=kmsd-seal:" + h.path("etc/seal.cred") + "\n",
		"units/kmsd.service.d/paths.conf": `ReadWritePaths="-` + h.path("backups") + `"`,
	} {
		if got := h.read(name); !strings.Contains(got, want) {
			t.Errorf("%s is %q, want %q in it", name, got, want)
		}
	}

	h.write("bin/tpm", "cleared\n")
	h.setup(cli.ExitFailed, `another TPM.*--reseal`)
	h.setup(cli.ExitUsage, `pass --spare-passphrase`, "--reseal")
	h.input = passphrase + "\n"
	h.setup(cli.ExitOK, `Created the seal.*Resealed`, "--reseal", "--spare-passphrase", "-", "--no-start")
	if kept, _ := filepath.Glob(h.path("etc/seal.cred.old-*")); len(kept) != 1 {
		t.Errorf("former credentials: %v, want one", kept)
	}

	h.setup(cli.ExitFailed, `already is a node.*the service has failed.*journalctl`)
	if got, want := h.read("bin/commands"), "daemon-reload\nstop kmsd\nreset-failed kmsd\nenable --now --no-block kmsd\n"; got != want {
		t.Errorf("systemctl got %q, want %q", got, want)
	}
}

// A configured spare replaces the passphrase, and a credential is used only if it can be decrypted.
func TestSetupWithTPMAndConfiguredSpare(t *testing.T) {
	t.Parallel()
	h := newMachine(t).newSetupHost()
	h.addSystemd()
	h.write("bin/252", "")
	out := h.initAlone("--no-start", "--seal-spare", "file:"+h.path("spare.key"), "--seal-on-same-disk")
	if credential := h.read("etc/seal.cred"); strings.Contains(out, "spare passphrase") || !strings.Contains(credential, "--tpm2-pcrs=22 ") {
		t.Errorf("credential %q, output:\n%s", credential, out)
	}
	h.write("bin/tpm", "cleared\n")
	key, credential := h.read("spare.key"), h.read("etc/seal.cred")
	h.write("spare.key", strings.Repeat("x", len(key)))
	h.setup(cli.ExitFailed, `the spare seal does not unseal`, "--reseal", "--no-start")
	if h.read("etc/seal.cred") != credential {
		t.Error("a wrong spare has replaced the credential")
	}
	h.write("spare.key", key)
	h.setup(cli.ExitOK, `Resealed`, "--reseal", "--no-start")
	h.setup(cli.ExitOK, `already is a node`, "--no-start")
}
