package simdisk_test

import (
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testhost"
	"github.com/kmsd/kmsd/test/sim/simdisk"
	"github.com/kmsd/kmsd/test/sim/simrt"
)

// A process makes file operations and reports them to a disk, as the modified runtime does.
type process struct {
	t    *testing.T
	disk *simdisk.Disk
	dir  string
}

func (p process) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p process) write(name, text string) {
	f, err := os.OpenFile(filepath.Join(p.dir, name), os.O_RDWR|os.O_CREATE, 0o600)
	p.check(err)
	defer f.Close()
	p.check(p.disk.Before(simrt.FileCall{Op: "write", FD: int(f.Fd()), Size: len(text)}))
	_, err = f.WriteAt([]byte(text), 0)
	p.check(err)
}

func (p process) sync(name string) {
	f, err := os.Open(filepath.Join(p.dir, name))
	p.check(err)
	defer f.Close()
	_ = p.disk.Before(simrt.FileCall{Op: "sync", FD: int(f.Fd())}) // one case makes it fail
}

func (p process) replace(name, text string) {
	p.write("temporary", text)
	p.sync("temporary")
	p.check(os.Rename(filepath.Join(p.dir, "temporary"), filepath.Join(p.dir, name)))
}

// TestPowerFailure starts with a synced file that contains "old", and lists what it may contain in the end.
func TestPowerFailure(t *testing.T) {
	if runtime.GOOS != "linux" {
		testhost.Lacks(t, "Linux")
	}
	for name, tc := range map[string]struct {
		steps func(process)
		want  []string
	}{
		"not synced": {func(p process) { p.write("f", "new") }, []string{"new", "old"}},
		"synced":     {func(p process) { p.write("f", "new"); p.sync("f") }, []string{"new"}},
		"renamed":    {func(p process) { p.replace("f", "new") }, []string{"new", "old"}},
		"renamed, directory synced": {func(p process) {
			p.replace("f", "new")
			p.sync(".")
		}, []string{"new"}},
		"synced again after a failure": {func(p process) {
			p.disk.Faults.FailSync = 1
			p.write("f", "new")
			p.sync("f")
			p.sync("f")
		}, []string{"old"}},
	} {
		seen := map[string]bool{}
		for range 32 { // each outcome has a probability of about one half
			dir := t.TempDir()
			p := process{t: t, dir: dir}
			p.check(os.WriteFile(filepath.Join(dir, "f"), []byte("old"), 0o600))
			p.disk = simdisk.New(dir, 0)
			tc.steps(p)
			p.disk.PowerFailure()
			text, err := os.ReadFile(filepath.Join(dir, "f"))
			p.check(err)
			seen[string(text)] = true
		}
		if got := slices.Sorted(maps.Keys(seen)); !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
