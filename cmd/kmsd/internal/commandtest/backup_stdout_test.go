package commandtest

import (
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestBackupToStandardOutput(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	n.init()
	n.serve()
	n.addUnbackedKey()
	got := n.run("backup", "create", "-o", "-", "--data", n.data)
	file, err := backup.Read(strings.NewReader(got.out))
	if err != nil || got.code != cli.ExitOK || !strings.Contains(got.err, "does not count") {
		t.Fatalf("got exit code %d, %q and a backup with the error %v", got.code, got.err, err)
	}
	if file.Header.Keys != 1 {
		t.Errorf("the backup has %d keys, want 1", file.Header.Keys)
	}
	n.wantUnbackedKeys("1")
	n.want(cli.ExitUsage, "", "(?s).*--json cannot be combined.*", "backup", "create", "-o", "-", "--json")

	half := got.out[:len(got.out)/2]
	for reason, end := range map[string]func(){
		"unexpected EOF":     func() { panic(http.ErrAbortHandler) },
		"discard the output": func() {}, // a proxy hides the interruption
	} {
		got := n.backupThrough("-", func(w http.ResponseWriter, _ *http.Request) bool {
			w.Header().Set("X-Amzn-Requestid", "1")
			_, _ = io.WriteString(w, half)
			_ = http.NewResponseController(w).Flush()
			end()
			return true
		})
		if got.code == cli.ExitOK || got.out != half || !strings.Contains(got.err, reason) {
			t.Errorf("half a backup: got exit code %d, %d of %d bytes and %q, want %q", got.code, len(got.out), len(half), got.err, reason)
		}
	}

	r, w, err := os.Pipe()
	mustWork(t, err)
	defer w.Close()
	r.Close()
	var errs testtext.Buffer
	code := run(t.Context(), []string{"backup", "create", "-o", "-", "--data", n.data}, n.process(w, &errs))
	if text := string(errs.Bytes()); code != cli.ExitFailed || !strings.Contains(text, "writing the backup to standard output") {
		t.Errorf("a closed pipe: got exit code %d and %q", code, text)
	}
}
