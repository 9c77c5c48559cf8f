package child

import (
	"strings"
	"testing"
)

func TestBatchFilesAreRecognized(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]bool{
		`C:\npm.cmd`: true, `C:\A.BAT`: true, `C:\a.Cmd.`: true, `C:\a.cmd . `: true, `C:\a.exe.bat`: true,
		`C:\a.exe`: false, `C:\a.cmd.exe`: false, `C:\a.cmd\b`: false, `C:\acmd`: false,
	} {
		if got := batchFile.MatchString(path); got != want {
			t.Errorf("%q: got %t", path, got)
		}
	}
}

func TestBatchCommandLine(t *testing.T) {
	t.Parallel()
	got, err := batchCommandLine(`C:\R&D (x86)\a.cmd`, []string{"run", `C:\a\`, "", "a b", "a=b", "a,b", "a;b", `a b\`})
	const want = `cmd.exe /d /v:off /s /c ""C:\R&D (x86)\a.cmd" run C:\a\ "" "a b" "a=b" "a,b" "a;b" "a b\\""`
	if got != want || err != nil {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

func TestBatchSyntaxIsRefused(t *testing.T) {
	t.Parallel()
	for _, special := range "\"%!^&|<>()\r\n\x1a" {
		_, err := batchCommandLine(`C:\a.cmd`, []string{"run", "hunter2" + string(special)})
		if err == nil || !strings.Contains(err.Error(), "argument 2") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v", special, err)
		}
	}
	if _, err := batchCommandLine(`C:\%TEMP%\a.cmd`, nil); err == nil {
		t.Error("a path with a variable is accepted")
	}
}
