package commandtest

import (
	"bytes"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func TestAuditVerify(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l, err := store.Open(store.Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if err := l.Append(t.Context(), &audit.Record{EventName: "Encrypt"}); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	_, hash := l.Head()
	head := hex.EncodeToString(hash[:])
	for _, tt := range []struct{ flag, want string }{
		{"--after=3:" + head, "Files      1\nRecords    1 to 3\nLast hash  " + head + "\n"},
		{"--json=false", "Files      1\nRecords    1 to 3\nLast hash  " + head + "\n"},
		{"--json", `{"files":1,"firstRecord":1,"lastRecord":3,"lastHash":"` + head + "\"}\n"},
	} {
		if got := runCLI(t, "audit", "verify", dir, tt.flag); got.code != cli.ExitOK || got.out != tt.want || got.err != "" {
			t.Errorf("%s: got %+v, want %q", tt.flag, got, tt.want)
		}
	}
	if got := runCLI(t, "audit", "verify", "--data", dir); !strings.Contains(got.err, dir+"/audit") {
		t.Errorf("without a directory: %+v", got)
	}
	if got := runCLI(t, "audit", "verify", dir, "--after=4:"+head); got.code != cli.ExitFailed || !strings.Contains(got.err, "the newest records are missing") {
		t.Errorf("after a missing record: got %+v", got)
	}
	for _, wrong := range []string{head, "0:" + head, "3:" + head[1:], "3", "3:x"} {
		if got := runCLI(t, "audit", "verify", dir, "--after="+wrong); got.code != cli.ExitUsage {
			t.Errorf("--after=%s: got %+v, want exit code 2", wrong, got)
		}
	}
	paths, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	if err != nil || len(paths) != 1 {
		t.Fatal(paths, err)
	}
	text, err := os.ReadFile(paths[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(paths[0], bytes.Replace(text, []byte("Encrypt"), []byte("Decrypt"), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	want := "kmsd: audit log broken: " + filepath.Base(paths[0]) + " line 2: the hash of the previous line does not match\n"
	if got := runCLI(t, "audit", "verify", dir); got.code != cli.ExitFailed || got.out != "" || got.err != want {
		t.Errorf("a changed record: got %+v, want %q", got, want)
	}
}
