package search_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/audit/search"
)

// A node that shuts down stops following its logs. Their index files must stay for the next start.
func TestShutdownKeepsTheIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		files := filepath.Join(dir, "own")
		if err := os.Mkdir(files, 0o700); err != nil {
			t.Fatal(err)
		}
		x := search.NewIndex(dir, slog.New(slog.DiscardHandler))
		x.After(search.Log{Name: "own", Dir: t.TempDir()})
		ctx, cancel := context.WithCancel(t.Context())
		go x.Run(ctx)
		synctest.Wait()
		x.Forget("own")
		cancel()
		synctest.Wait()
		if _, err := os.Stat(files); err != nil {
			t.Errorf("the index was deleted: %v", err)
		}
	})
}
