//go:build slow

package disks

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// A volume is a LUKS volume in a file, with the recovery passphrase in slot 0.
type volume struct {
	*testing.T
	cluster        *realcluster.Cluster
	path, crypttab string
}

func newVolume(t *testing.T, c *realcluster.Cluster, formatOptions ...string) *volume {
	t.Helper()
	dir := t.TempDir()
	v := &volume{t, c, emptyFile(t, filepath.Join(dir, "my disk"), 20<<20), filepath.Join(dir, "crypttab")}
	v.cryptsetup(recovery, slices.Concat([]string{"luksFormat", "--key-file=-"}, strings.Fields(cheapKDF), formatOptions)...)
	return v
}

func (v *volume) cryptsetup(stdin string, args ...string) string {
	v.Helper()
	cmd := exec.Command("/sbin/cryptsetup", append(args, "--batch-mode", v.path)...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil {
		v.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

func (v *volume) opens(passphrase string) bool {
	cmd := exec.Command("/sbin/cryptsetup", "open", "--test-passphrase", "--key-file=-", v.path)
	cmd.Stdin = strings.NewReader(passphrase)
	return cmd.Run() == nil
}

func (v *volume) metadata() string { return v.cryptsetup("", "luksDump", "--dump-json-metadata") }

// expect checks the numbers of slots and tokens, and that the recovery passphrase works.
func (v *volume) expect(slots, tokens int) {
	v.Helper()
	var header struct{ Keyslots, Tokens map[int]any }
	check(v.T, json.Unmarshal([]byte(v.metadata()), &header))
	if len(header.Keyslots) != slots || len(header.Tokens) != tokens {
		v.Fatalf("slots %v and tokens %v, want %d and %d", slices.Sorted(maps.Keys(header.Keyslots)), header.Tokens, slots, tokens)
	}
	if !v.opens(recovery) {
		v.Fatal("the recovery passphrase does not open the volume")
	}
}

// try runs "kmsd disk COMMAND" on the volume, through testdata/cryptsetup.
func (v *volume) try(stdin, command string, args ...string) (string, error) {
	if command == "enroll" || command == "rekey" {
		args = append(args, "--crypttab", v.crypttab)
	}
	cmd := v.cluster.Command("kmsd", append([]string{"disk", command, v.path}, args...)...)
	cmd.Env = v.cluster.Env("PATH=" + manual.Path(v.T, "test/disks/testdata"))
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (v *volume) kmsd(stdin, command string, args ...string) string {
	v.Helper()
	out, err := v.try(stdin, command, args...)
	if err != nil {
		v.Fatalf("kmsd disk %s: %v\n%s", command, err, out)
	}
	return out
}

// refused checks that a command fails with a message, and leaves the header's metadata as it was.
func (v *volume) refused(message, stdin, command string, args ...string) {
	v.Helper()
	before := v.metadata()
	v.fails(message, stdin, command, args...)
	if after := v.metadata(); after != before {
		v.Fatalf("kmsd disk %s changed the header from %s to %s", command, before, after)
	}
}

func (v *volume) fails(message, stdin, command string, args ...string) {
	v.Helper()
	out, err := v.try(stdin, command, args...)
	if err == nil {
		v.Fatalf("kmsd disk %s succeeded:\n%s", command, out)
	}
	contains(v.T, out, message)
}

// key returns the output of "kmsd disk key", which must open the volume.
func (v *volume) key() string {
	v.Helper()
	key := v.kmsd("", "key")
	if !v.opens(key) {
		v.Fatal("the output of kmsd disk key does not open the volume")
	}
	return key
}

func (v *volume) write(suffix, text string) string {
	v.Helper()
	check(v.T, os.WriteFile(v.path+suffix, []byte(text), 0o600))
	return v.path + suffix
}
