package testhost_test

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

type outcomeRecorder struct {
	testing.TB
	outcome string
}

func (r *outcomeRecorder) Skip(...any)  { r.outcome = "skipped" }
func (r *outcomeRecorder) Fatal(...any) { r.outcome = "failed" }

func TestMissingToolFailsInCI(t *testing.T) {
	t.Setenv("KMSD_TEST_ALL", "1")
	for ci, want := range map[string]string{"": "skipped", "true": "failed"} {
		t.Setenv("CI", ci)
		test := &outcomeRecorder{TB: t}
		testhost.Lacks(test, "a tool")
		if test.outcome != want {
			t.Errorf("with CI=%s the test %s, want %s", ci, test.outcome, want)
		}
	}
}

func TestSocketFitsDespiteLongTMPDIR(t *testing.T) {
	long := filepath.Join(t.TempDir(), strings.Repeat("x", 100))
	if err := os.Mkdir(long, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", long)
	l, err := net.Listen("unix", filepath.Join(testhost.SocketDir(t), "admin.sock"))
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
}

func TestLaterDirectoriesOutliveTheCluster(t *testing.T) {
	var dirs []string
	wantExist := func(want bool) {
		for _, dir := range dirs {
			if _, err := os.Stat(dir); (err == nil) != want {
				t.Errorf("%s exists: got %t, want %t", dir, err == nil, want)
			}
		}
	}
	t.Run("cluster", func(t *testing.T) {
		dirs = append(dirs, testhost.SocketDir(t))
		t.Cleanup(func() { wantExist(true) })
		dirs = append(dirs, testhost.SocketDir(t), t.TempDir())
	})
	wantExist(false)
}

func TestDisableCache(t *testing.T) {
	sweep.Long(t)
	for caller, wantCached := range map[string]bool{"nobody": true, "main": false, "test": false} {
		run := func() string {
			cmd := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "./testdata/cached")
			cmd.Env = append(os.Environ(), "CALLER="+caller, "GOFLAGS="+strings.ReplaceAll(os.Getenv("GOFLAGS"), "-count=1", ""))
			out, err := cmd.CombinedOutput()
			if err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			return string(out)
		}
		run()
		if out := run(); strings.Contains(out, "(cached)") != wantCached {
			t.Errorf("called by %s: the second run printed %s", caller, out)
		}
	}
}
