package commandtest

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/test/kit/bucket"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// dirWith returns a new directory with these files.
func dirWith(t *testing.T, files map[string][]byte) string {
	t.Helper()
	dir := t.TempDir()
	for name, data := range files {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func fileWith(t *testing.T, data []byte) string {
	t.Helper()
	return filepath.Join(dirWith(t, map[string][]byte{"file": data}), "file")
}

// backupWithNewKey creates a key through the API, and returns a backup.
func (n *testNode) backupWithNewKey() []byte {
	n.t.Helper()
	n.asRoot()
	if _, err := n.kms().CreateKey(n.t.Context(), &awskms.CreateKeyInput{}); err != nil {
		n.t.Fatal(err)
	}
	path := filepath.Join(n.t.TempDir(), "backup")
	got := n.ask("backup", "create", "-o", path)
	data, err := os.ReadFile(path)
	if err != nil {
		n.t.Fatal(got, err)
	}
	return data
}

func TestRebuildKeepsAPICA(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.created.CAFile = fileWith(t, []byte(n.ask("ca").out)) // the clients' copy
		restore := []string{"--from-backup", fileWith(t, n.backupWithNewKey()), "--recovery-identity", fileWith(t, []byte(n.created.RecoveryIdentity))}
		ca := n.ask("ca").out
		n.stop()

		if got := n.run("recover", "--yes", "--keep-api-ca", "--config", n.config); !strings.Contains(got.out, "The API CA is kept") {
			t.Fatalf("recover: %+v", got)
		}
		n.examine().want("warning node : the directory before-recovery")
		n.serve()
		n.backupWithNewKey()
		n.examine().want("warning node .*an earlier copy of the state retains destroyed secrets")

		kept, fresh := n.neighbor(), n.neighbor()
		if got := kept.run("init", "--keep-api-ca", "--config", kept.config); got.code != cli.ExitUsage {
			t.Errorf("without a backup: %+v", got)
		}
		kept.init(append(restore, "--keep-api-ca")...)
		kept.created = n.created
		kept.serve()
		kept.backupWithNewKey()
		fresh.init(restore...)
		if got, err := os.ReadFile(fresh.created.CAFile); err != nil || string(got) == ca {
			t.Errorf("by default, the API CA must be new: %v", err)
		}
	})
}

// withHeader returns a backup of the same state with another header.
func withHeader(t *testing.T, identity string, data []byte, change func(*backup.Header)) []byte {
	t.Helper()
	var out bytes.Buffer
	b, err := backupfile.ReadStream(strings.NewReader(identity + "\n" + string(data)))
	if err == nil {
		change(&b.Header)
		err = backup.Write(&out, b.Machine.Snapshot(), b.Keyring, b.Header)
	}
	if err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// sampleBackups returns backups of one cluster with one and two keys, variants of them, and one of
// another cluster, with the recovery identity of the first.
func sampleBackups(t *testing.T) (all map[string][]byte, identity string) {
	synctest.Test(t, func(t *testing.T) {
		n, other := newSimulatedNode(t), newSimulatedNode(t)
		for _, n := range []*testNode{n, other} {
			n.init()
			n.serve()
		}
		all = map[string][]byte{"one": n.backupWithNewKey(), "two": n.backupWithNewKey(), "foreign": other.backupWithNewKey()}
		n.stop()
		n.run("recover", "--yes", "--config", n.config)
		n.serve()
		all["recovered"], identity = n.backupWithNewKey(), n.created.RecoveryIdentity
	})
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	stranger, _ := age.GenerateX25519Identity()
	all["locked"] = withHeader(t, identity, all["two"], func(h *backup.Header) { h.Recipients = []string{stranger.Recipient().String()} })
	all["future"] = withHeader(t, identity, all["one"], func(h *backup.Header) { h.Created = time.Now().AddDate(3, 0, 0) })
	all["damaged"] = all["two"][:len(all["two"])-1]
	return all, identity
}

func TestInitChoosesBackup(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	all, identity := sampleBackups(t)
	store := bucket.Serve(t)
	want := func(code int, pattern string, sources ...string) {
		t.Helper()
		n := newTestNode(t, "")
		for _, variable := range store.Env() {
			name, value, _ := strings.Cut(variable, "=")
			n.env[name] = value
		}
		args := []string{"init", "--config", n.config, "--recovery-identity", fileWith(t, []byte(identity))}
		for _, source := range sources {
			args = append(args, "--from-backup", source)
		}
		got := n.run(args...)
		_, err := os.Stat(n.data)
		if got.code != code || !regexp.MustCompile("(?s)"+pattern).MatchString(got.err+got.out) || (err == nil) != (code == cli.ExitOK) {
			t.Errorf("got %+v (%v), want %d and %s", got, err, code, pattern)
		}
	}
	dir := func(names ...string) string {
		files := map[string][]byte{"notes.txt": nil}
		for _, name := range names {
			files[name+".backup"] = all[name]
		}
		return dirWith(t, files)
	}
	want(cli.ExitOK, `Chose \S+two.backup.*: 2 keys`, dir("one", "future"), dir("two"), dir())
	want(cli.ExitOK, `Skipped \S+empty.*Skipped \S+damaged.*Chose \S+one.backup`, dir("one", "damaged", "empty"))
	want(cli.ExitOK, `Skipped \S+foreign.*Chose \S+future.*dated in the future`, dir("future", "foreign"))
	want(cli.ExitFailed, `name one.*two.backup.*recovered.backup`, dir("one", "two", "recovered"))
	want(cli.ExitFailed, `locked.backup .* may be the newest.*identity opens.*\n +\S+one.backup`, dir("one", "locked"))
	want(cli.ExitFailed, `no usable backup`, dir("locked", "foreign"))
	rekeyed := dirWith(t, map[string][]byte{
		"kmsd-0123abcd-0123abcd-20000104T000000Z.backup": all["locked"],
		"kmsd-0123abcd-0123abcd-20000103T000000Z.backup": all["locked"],
		"kmsd-0123abcd-0123abcd-20000102T000000Z.backup": all["one"][:len(all["one"])-1],
		"kmsd-0123abcd-0123abcd-20000101T000000Z.backup": all["one"],
	})
	want(cli.ExitFailed, `may be the newest.*identity opens[^\n]*\n +\S+20000101T000000Z.backup [^\n]*\n$`, rekeyed)
	want(cli.ExitFailed, `no usable backup`, dir("damaged"))
	want(cli.ExitFailed, `no such file`, dir("one"), filepath.Join(dir(), "missing"))

	const url, series = "s3://" + bucket.Name + "/", "kmsd/kmsd-0123abcd-0123abcd-"
	for date, name := range map[string]string{"20000101": "damaged", "20000102": "two", "20300101": "future"} {
		store.Put(series+date+"T000000Z.backup", all[name])
	}
	want(cli.ExitOK, `Skipped \S+20000101.*Chose `+url+series+`20000102.*: 2 keys`, url+"kmsd")
	want(cli.ExitOK, `: 1 key in `, url+series+"20300101T000000Z.backup")
	store.Break("GetObject", bucket.Refused)
	want(cli.ExitFailed, `To leave that backup out`, url+"kmsd", dir("one"))
}
