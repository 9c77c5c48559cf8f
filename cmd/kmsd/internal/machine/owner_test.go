package machine

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestBecomeOwner runs in a child process, because the change is permanent. Only root changes its user.
func TestBecomeOwner(t *testing.T) {
	if dir := os.Getenv("KMSD_TEST_OWNED_DIR"); dir != "" {
		err := OwnerOf(dir).Become()
		fmt.Printf("ids %d %d %d %v\n", os.Getuid(), os.Geteuid(), os.Getegid(), err)
		os.Exit(0)
	}
	dir, uid, gid := t.TempDir(), os.Getuid(), os.Getegid()
	if uid == 0 {
		uid, gid = 54321, 54322
		if err := os.Chown(dir, uid, gid); err != nil {
			t.Fatal(err)
		}
	}
	child := exec.Command(os.Args[0], "-test.run=^TestBecomeOwner$")
	child.Env = append(os.Environ(), "KMSD_TEST_OWNED_DIR="+dir)
	out, _ := child.CombinedOutput()
	if want := fmt.Sprintf("ids %d %d %d <nil>\n", uid, uid, gid); !strings.HasPrefix(string(out), want) {
		t.Errorf("got %q, want %q", out, want)
	}
}
