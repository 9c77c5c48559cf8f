//go:build strace

package kmsdtest_test

import (
	"context"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/kmsdtest"
	"github.com/kmsd/kmsd/server"
)

const (
	// realDataVariable names the directory of real data in the traced process.
	realDataVariable = "TRACED_REAL_DATA"
	writes           = 50
	// bbolt syncs each of its two files when it creates it, whatever its options say.
	unavoidableSyncs = 2
)

// TestOnlyRealDataIsSynced runs itself under strace, with a temporary and a real cluster in one process.
func TestOnlyRealDataIsSynced(t *testing.T) {
	if data := os.Getenv(realDataVariable); data != "" {
		writeToBoth(t, data)
		return
	}
	temporary := t.TempDir()
	data := filepath.Join(temporary, "kmsd-dev-1") // named like a temporary cluster's
	syncs := traceSyncs(t, "TMPDIR="+temporary, realDataVariable+"="+data)

	inTemporary := 0
	for path, n := range syncs {
		if strings.HasPrefix(path, temporary+"/") && !strings.HasPrefix(path+"/", data+"/") {
			inTemporary += n
		}
	}
	if inTemporary > unavoidableSyncs {
		t.Errorf("the temporary cluster synced %d times, want at most %d", inTemporary, unavoidableSyncs)
	}
	raft := filepath.Join(data, "node0", "raft")
	if n := syncs[filepath.Join(raft, "raft.journal")] + syncs[filepath.Join(raft, "raft.db")]; n < writes {
		t.Errorf("the real cluster synced its log %d times for %d writes", n, writes)
	}
	if n := syncs[filepath.Join(data, "node0", "audit", "usage.db")]; n < 2 {
		t.Errorf("the real cluster synced its usage %d times, want also after the file's creation", n)
	}
	expectAllSynced(t, data, syncs)
}

// expectAllSynced expects a sync of every file and directory that has any content.
func expectAllSynced(t *testing.T, data string, syncs map[string]int) {
	err := filepath.Walk(data, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		entries, _ := os.ReadDir(path)
		hasContent := len(entries) > 0 || (info.Mode().IsRegular() && info.Size() > 0)
		if hasContent && syncs[path] == 0 {
			t.Errorf("%s was never synced", path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// traceSyncs returns how often the test's second process has synced each path. A temporary file counts under its final name.
func traceSyncs(t *testing.T, env ...string) map[string]int {
	trace := filepath.Join(t.TempDir(), "trace")
	cmd := exec.Command("strace", "-f", "-y", "-o", trace, "-e", "trace=fsync,fdatasync", os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), env...)
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	calls, err := os.ReadFile(trace)
	if err != nil {
		t.Fatal(err)
	}
	syncs := map[string]int{}
	for _, call := range regexp.MustCompile(`sync\(\d+<([^>]*)>`).FindAllStringSubmatch(string(calls), -1) {
		dir, name := filepath.Split(call[1])
		if final, isTemporary := durable.Unfinished(name); isTemporary {
			name = final
		}
		syncs[dir+name]++
	}
	return syncs
}

func writeToBoth(t *testing.T, data string) {
	temporary := kmsdtest.Start(t)
	settings := &server.DevConfig{Nodes: 1, Listen: "127.0.0.1:0", Account: "123456789012", Data: data}
	c, err := server.StartDev(t.Context(), settings, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	kept := temporary.Copy()
	kept.BaseEndpoint = aws.String(c.Endpoint(0))
	kept.Credentials = credentials.NewStaticCredentialsProvider(c.Root.ID, c.Root.Secret, "")
	for range writes {
		for _, cfg := range []aws.Config{temporary, kept} {
			if _, err := kms.NewFromConfig(cfg).CreateKey(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
		}
	}
}
