//go:build drill

package integration_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// A drillEntry is what a client was told of a key, a secret and a parameter.
type drillEntry struct {
	region, name string // the name is also each value, and the plaintext
	key          string // an ARN
	ciphertext   []byte
}

func (e *drillEntry) inRegion(o *kms.Options) { o.Region = e.region }

// write creates n entries of a ledger through a member. They have their own Region, and so their own
// AWS managed keys. The last write is that of a key.
func (m *member) write(n int) (ledger []drillEntry) {
	t := m.f.t
	t.Helper()
	values := m.values()
	values.region = newRegion()
	for i := range n {
		e := drillEntry{region: values.region, name: fmt.Sprint(values.region, "-", i)}
		values.createSecret(e.name, e.name, "")
		values.putParameter(e.name, e.name, "Standard")
		client := m.f.kms(m, e.inRegion)
		_, e.key = create(t, client)
		out, err := client.Encrypt(t.Context(), &kms.EncryptInput{KeyId: &e.key, Plaintext: []byte(e.name)})
		must(t, "Encrypt", out, err)
		e.ciphertext = out.CiphertextBlob
		ledger = append(ledger, e)
	}
	return ledger
}

// wantLedger checks that every running member serves every entry, and that their states are equal.
func (f *deployment) wantLedger(ledgers ...[]drillEntry) {
	f.t.Helper()
	for _, m := range f.alive() {
		values := m.values()
		for _, e := range slices.Concat(ledgers...) {
			out, err := f.kms(m, e.inRegion).Decrypt(f.t.Context(), &kms.DecryptInput{CiphertextBlob: e.ciphertext})
			if err != nil || string(out.Plaintext) != e.name {
				f.t.Fatalf("%s has lost the acknowledged key %s: %v", m.name, e.key, err)
			}
			values.region = e.region
			values.wantSecret(e.name, e.name)
			values.wantParameter(e.name, e.name)
		}
	}
	f.checkDigests()
}

// An image is a copy of a member's data directory, as a snapshot of its machine has it.
type image struct {
	of  *member
	dir string
}

// takeImages suspends running members, and copies their data directories.
func takeImages(members ...*member) (images []image) {
	for _, m := range members {
		m.freeze()
	}
	for _, m := range members {
		im := image{m, filepath.Join(m.f.t.TempDir(), "data")}
		copyDir(m.f.t, m.data, im.dir)
		images = append(images, im)
	}
	for _, m := range members {
		m.thaw()
	}
	return images
}

func copyDir(t *testing.T, from, to string) {
	t.Helper()
	if out, err := exec.Command("cp", "-a", from, to).CombinedOutput(); err != nil {
		t.Fatalf("copying %s: %v\n%s", from, err, out)
	}
}

// revert replaces the data directories of stopped members by their images.
func revert(images []image) {
	for _, im := range images {
		t := im.of.f.t
		must(t, "deleting "+im.of.data, 0, os.RemoveAll(im.of.data))
		copyDir(t, im.dir, im.of.data)
	}
}

// clone returns a second machine with the image, its member's seal and other addresses.
func (im image) clone() *member {
	t := im.of.f.t
	c := *im.of
	c.data, c.config, c.process = im.dir, filepath.Join(t.TempDir(), "kmsd.yaml"), nil
	c.env = slices.Clone(c.env)
	c.move()
	t.Cleanup(func() {
		if c.runs() {
			c.crash()
		}
	})
	return &c
}

// crashAll kills the running members, once each has had time to store its position.
func (f *deployment) crashAll() {
	f.t.Helper()
	f.checkDigests()
	for _, m := range f.alive() {
		s, _ := m.tryStatus()
		poll(f.t, pollInterval, m.name+" to store its position", func() bool { return m.storedIndex() >= s.DigestIndex })
	}
	alive := f.alive()
	for _, m := range alive {
		m.freeze() // or the last two would elect a leader
	}
	for _, m := range alive {
		m.crash()
	}
}

// storedIndex returns the log index in the member's position.json, or 0.
func (m *member) storedIndex() uint64 {
	var position struct{ Index uint64 }
	text, _ := os.ReadFile(filepath.Join(m.data, "position.json")) // it may not exist yet
	_ = json.NewDecoder(bytes.NewReader(text)).Decode(&position)
	return position.Index
}

// supervise starts members, and restarts them as systemd does until all of them meet a condition.
func supervise(what string, ok func(*member) bool, members ...*member) {
	t := members[0].f.t
	t.Helper()
	for _, m := range members {
		if !m.runs() {
			m.launch()
		}
	}
	poll(t, pollInterval, what, func() bool {
		for _, m := range members {
			if !m.runs() {
				m.exitsWith(codeRestart)
				m.launch()
			}
		}
		return !slices.ContainsFunc(members, func(m *member) bool { return !ok(m) })
	})
}

func startAll(members ...*member) {
	members[0].f.t.Helper()
	supervise("the members to be ready", (*member).isReady, members...)
}

// warns returns a condition: the member's status has a warning or a remedy with the text.
func warns(text string) func(*member) bool {
	return func(m *member) bool {
		var s struct{ Warnings, Fixes any }
		return m.askSocket("/v1/status", &s) && strings.Contains(fmt.Sprint(s), text)
	}
}

// wantReported waits until both kmsd status and kmsd doctor print a text.
func (m *member) wantReported(text string) {
	t := m.f.t
	t.Helper()
	for _, command := range []string{"status", "doctor"} {
		m.awaitOutput(text, command)
	}
}

// awaitOutput repeats a command until it prints a text.
func (m *member) awaitOutput(text string, args ...string) {
	t := m.f.t
	t.Helper()
	var r result
	found := false
	defer func() {
		if !found {
			t.Logf("kmsd %q on %s printed:\n%s%s", args, m.name, r.stdout, r.stderr)
		}
	}()
	poll(t, 10*pollInterval, fmt.Sprintf("kmsd %q on %s to print %q", args, m.name, text), func() bool {
		r = runOnce(t, m.program, append([]string{"KMSD_CONFIG=" + m.config}, m.env...), args...)
		found = strings.Contains(r.stdout+r.stderr, text)
		return found
	})
}

// withSource runs a command that reads a source against a running member. The source is a backup, or a
// directory that the owner's seal opens.
func (m *member) withSource(owner *member, args ...string) result {
	m.f.t.Helper()
	return owner.admin(append(args, "--endpoint", "https://"+m.api, "--ca-bundle", m.f.root.APICAFile, "--recovery-identity", m.f.identity())...)
}

// bringBack checks that a source is known to have what the cluster lacks, and restores that with one command.
func (m *member) bringBack(owner *member, source string, lost []drillEntry) (comparison string) {
	t := m.f.t
	t.Helper()
	before := m.withSource(owner, "backup", "compare", source)
	if before.code != 1 {
		t.Fatalf("kmsd backup compare exited with code %d, want 1:\n%s%s", before.code, before.stdout, before.stderr)
	}
	for _, e := range lost {
		wantText(t, before.stdout, e.key, ":secret:"+e.name, ":parameter/"+e.name)
	}
	if r := m.withSource(owner, "restore", source, "--missing", "--yes"); r.code != 0 {
		t.Fatalf("kmsd restore --missing exited with code %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
	after := m.withSource(owner, "backup", "compare", source)
	if strings.Contains(after.stdout, "--missing") || after.stdout == "" {
		t.Errorf("after the restore, kmsd backup compare prints:\n%s%s", after.stdout, after.stderr)
	}
	for _, e := range lost { // restored keys are disabled
		out, err := m.f.kms(m, e.inRegion).EnableKey(t.Context(), &kms.EnableKeyInput{KeyId: &e.key})
		must(t, "EnableKey", out, err)
	}
	return before.stdout
}

// stop ends the process as an operator does.
func (m *member) stop() {
	m.f.t.Helper()
	must(m.f.t, "stopping "+m.name, 0, m.Stop())
}
