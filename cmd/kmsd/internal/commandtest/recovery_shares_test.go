package commandtest

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"filippo.io/age"
	"filippo.io/age/armor"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// shareHolders are three people with age keys, any two of whom are to open a backup.
type shareHolders struct {
	t     *testing.T
	dir   string // for the shares
	keys  map[string]age.Identity
	flags []string
}

func newShareHolders(t *testing.T) *shareHolders {
	dir := t.TempDir()
	h := &shareHolders{t: t, dir: filepath.Join(dir, "shares"), keys: map[string]age.Identity{}}
	h.flags = []string{"--threshold", "2", "--shares-dir", h.dir}
	for _, name := range []string{"ada", "bo", "cy"} {
		key, err := age.GenerateHybridIdentity()
		h.check(err)
		file := filepath.Join(dir, name+".pub")
		h.check(os.WriteFile(file, []byte(key.Recipient().String()), 0o600))
		h.keys[name] = key
		h.flags = append(h.flags, "--holder", file)
	}
	return h
}

func (h *shareHolders) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// decrypt returns the shares of some holders, one after the other.
func (h *shareHolders) decrypt(names ...string) string {
	h.t.Helper()
	var text strings.Builder
	for _, name := range names {
		data, err := os.ReadFile(filepath.Join(h.dir, name+".age"))
		h.check(err)
		r, err := age.Decrypt(armor.NewReader(bytes.NewReader(data)), h.keys[name])
		h.check(err)
		_, err = io.Copy(&text, r)
		h.check(err)
	}
	return text.String()
}

// wantSplit checks that a command has shown no identity, and that the shares are those of recipient.
func (h *shareHolders) wantSplit(output, recipient string) {
	h.t.Helper()
	if strings.Contains(output, "AGE-SECRET-KEY") || strings.Contains(output, "KMSDSHARE") || !strings.Contains(output, "cy.age") {
		h.t.Errorf("got:\n%s", output)
	}
	flags := backupfile.RecoveryFlags{RecoveryIdentity: []string{fileWith(h.t, []byte(h.decrypt("cy", "ada")))}}
	keys, err := flags.Keys()
	h.check(err)
	if !slices.Equal(keys.Recipients(), []string{recipient}) {
		h.t.Errorf("the shares are those of %v, want %s", keys.Recipients(), recipient)
	}
}

func TestRotateRecoveryToShares(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		h := newShareHolders(t)
		rotate := append([]string{"rotate-recovery", "--rotate-root", "--json"}, h.flags...)

		n.iam("CreateUser", "UserName", "ana")
		key := n.iam("CreateAccessKey", "UserName", "ana")
		n.useKey(firstValue(key, "AccessKeyId"), firstValue(key, "SecretAccessKey"))
		if got := n.ask(rotate...); got.code != cli.ExitRefused {
			t.Errorf("without permission: %+v", got)
		}
		if _, err := os.Stat(h.dir); err == nil {
			t.Fatal("a refused call has left shares")
		}

		n.withoutCredentials()
		unwritable := filepath.Join(filepath.Dir(h.dir), "link")
		n.check(os.Symlink("missing/shares", unwritable))
		if got := n.ask(withValue(rotate, "--shares-dir", unwritable)...); got.code != cli.ExitFailed {
			t.Errorf("without a place for the shares: %+v", got)
		}
		n.wantRecipients(n.created.RecoveryRecipient)

		got := n.ask(rotate...)
		recipient := firstValue(got.out, "recoveryRecipient")
		h.wantSplit(got.out+got.err, recipient)
		if strings.Contains(got.err, "ends any split") {
			t.Errorf("got %+v", got)
		}
		n.wantPrinted(n.ask(rotate...), cli.ExitUsage, "never overwritten")
		n.wantRecipients(recipient)

		n.asRoot()
		n.newKey()
		file := n.backup("split.backup")
		verify := func(names ...string) result {
			return n.run("backup", "verify", file, "--recovery-identity", fileWith(t, []byte(h.decrypt(names...))))
		}
		n.wantPrinted(verify("bo", "ada"), cli.ExitOK, "(?s)all secrets.*Shares checked +1, 2 of 3")
		n.wantPrinted(verify("cy", "bo", "ada"), cli.ExitOK, "Shares checked +1, 2, 3 of 3")
		n.wantPrinted(verify("bo", "bo"), cli.ExitFailed, "too few shares")

		// Shares that do not open the backup are not proven by another identity that does.
		stranger := newShareHolders(t)
		n.run(append([]string{"kubernetes", "identity"}, stranger.flags...)...)
		both := fileWith(t, []byte(stranger.decrypt("ada", "bo", "cy")+h.decrypt("ada", "cy")))
		got = n.run("backup", "verify", file, "--recovery-identity", both)
		if strings.Count(got.out, "Shares checked") != 1 || !strings.Contains(got.out, "1, 3 of 3") || !strings.Contains(got.err, "do NOT open") {
			t.Errorf("with the shares of another cluster: %+v", got)
		}

		// This is the input of kmsd kubernetes restore.
		data, err := os.ReadFile(file)
		n.check(err)
		for name, shares := range testtext.Encodings(h.decrypt("cy", "bo")) {
			if b, err := backupfile.ReadStream(bytes.NewReader(slices.Concat(shares, data))); err != nil || b.Header.Keys != 1 {
				t.Errorf("as a stream, %s: %v", name, err)
			}
		}

		// kmsd backup recipients does not change which of them rotate-recovery replaces.
		n.succeed("backup", "recipients", unknownRecipient(t), "--keep-root", "--yes")
		remote := []string{"--endpoint", "https://" + n.api, "--ca-bundle", n.created.CAFile}
		n.doctor(append(remote, "--backup", file, "--recovery-identity", both)...).want("failed restore .*new backups.* => sudo kmsd rotate-recovery --holder")
		n.expect(cli.ExitOK, append([]string{"rotate-recovery", "--keep-root"}, newShareHolders(t).flags...), "still open new backups: age1")
	})
}

func TestNewClustersWithShares(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, h := newSimulatedNode(t), newShareHolders(t)
		n.init(h.flags...)
		h.wantSplit(n.created.RecoveryIdentity+strings.Join(n.created.RecoveryShares, " "), n.created.RecoveryRecipient)

		h = newShareHolders(t)
		got := n.run(append([]string{"kubernetes", "identity"}, h.flags...)...)
		h.wantSplit(got.out+got.err, strings.TrimSuffix(got.out, "\n"))

		host, h := n.newSetupHost(), newShareHolders(t)
		out := host.initAlone(host.fileSeal(h.flags...)...)
		host.setup(cli.ExitOK, "This run wrote no shares", host.fileSeal(append(h.flags, "--init")...)...)
		host.serve()
		status := n.run("status", "--json", "--config", host.config)
		_, recipient, _ := strings.Cut(status.out, `"age1`)
		recipient, _, _ = strings.Cut(recipient, `"`)
		h.wantSplit(out, "age1"+recipient)
		host.wantNowhere("AGE-SECRET-KEY")
	})
}

func TestFailedSetupDisownsItsShares(t *testing.T) {
	t.Parallel()
	host, h := newMachine(t).newSetupHost(), newShareHolders(t)
	host.write("data/notes", "kept")
	host.setup(cli.ExitFailed, "belong to no cluster", host.fileSeal(append(h.flags, "--init")...)...)
}

// withValue returns a copy of args in which a flag has another value.
func withValue(args []string, flag, value string) []string {
	args = slices.Clone(args)
	args[slices.Index(args, flag)+1] = value
	return args
}

func TestRefusedSplits(t *testing.T) {
	t.Parallel()
	host, h := newMachine(t).newSetupHost(), newShareHolders(t)
	node := host.newNode("")
	all, holders := h.flags, h.flags[4:]
	with := func(base []string, more ...string) []string { return slices.Concat(base, more) }
	commands := [][]string{
		{"rotate-recovery", "--config", node.config}, {"init", "--config", node.config},
		{"kubernetes", "identity"}, host.args(host.fileSeal("--init")),
	}
	refused := func(pattern string, args ...string) {
		t.Helper()
		host.wantPrinted(host.run(args...), cli.ExitUsage, pattern)
		for _, path := range []string{h.dir, node.data, host.data, host.config} {
			if _, err := os.Stat(path); err == nil {
				t.Fatalf("%q has created %s", args, path)
			}
		}
	}
	for _, command := range commands {
		refused("at least 2", withValue(with(command, all...), "--threshold", "1")...)
		refused("--threshold from 2 to 3", withValue(with(command, all...), "--threshold", "4")...)
		refused("the same key", with(with(command, all...), holders[:2]...)...)
		refused("require --holder", with(command, "--threshold", "2")...)
	}
	refused("requires --shares-dir", with(with(commands[2], holders...), "--threshold", "2")...)
	refused("omit the file", with(with(commands[2], all...), filepath.Join(t.TempDir(), "recovery.txt"))...)
	refused("name the file", commands[2]...)
	refused("keeps the backup's", with(with(commands[1], all...), "--from-backup", "b", "--recovery-identity", "r")...)
	refused("requires --init", host.args(host.fileSeal(with(all, "--join", "kms1.example.com:9500")...))...)
}
