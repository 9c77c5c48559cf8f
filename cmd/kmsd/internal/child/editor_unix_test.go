//go:build unix

package child

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testhost"
)

func TestEditorIsReadAsGitDoes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	echo, err := exec.LookPath("echo")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a=b", "vim"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(echo, filepath.Join(dir, name, "echo")); err != nil {
			t.Fatal(err)
		}
	}
	for _, editor := range []string{"echo", "A=1 echo", "cd /; echo", "true && echo", "command echo", dir + "/a=b/echo", dir + "/vim/echo"} {
		cmd, _ := editorCommand(editor, "the file")
		if out, err := cmd.CombinedOutput(); string(out) != "the file\n" {
			t.Errorf("%s: got %q, %v", editor, out, err)
		}
	}
}

func TestVimKeepsNoCopy(t *testing.T) {
	t.Parallel()
	vim, err := exec.LookPath("vim")
	if err != nil {
		testhost.Lacks(t, "vim")
	}
	home := t.TempDir()
	vi, file := filepath.Join(t.TempDir(), "vi"), filepath.Join(t.TempDir(), "secret.env")
	if err := os.Symlink(vim, vi); err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string]string{file: "A=hunter2\nB=2\n", home + "/.vimrc": "set backup undofile backupdir=~ undodir=~ directory=~ backupskip=\n"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cmd, _ := editorCommand(vi, file)
	cmd.Env, cmd.Stdin = []string{"HOME=" + home, "TERM=dumb"}, strings.NewReader("dd:wq\n")
	out, err := cmd.CombinedOutput()
	if saved, _ := os.ReadFile(file); err != nil || string(saved) != "B=2\n" {
		t.Fatalf("the file has %q: %v\n%s", saved, err, out)
	}
	if left, _ := os.ReadDir(home); len(left) != 1 {
		t.Errorf("the home directory has %v", left)
	}
}
