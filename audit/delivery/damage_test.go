package delivery_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// A flipped bit turns a space into a NUL byte, which must not look like the end of the current file.
func TestDeliveryPassesDamagedLine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, m := newFixture(t), &memory{}
		p.write(t, 4)
		paths, _ := filepath.Glob(filepath.Join(p.audit(), "audit-*"))
		text, err := os.ReadFile(paths[0])
		if err == nil {
			err = os.WriteFile(paths[0], bytes.Replace(text, []byte("event-2"), []byte("event\x002"), 1), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		stop(p.start(t, m), time.Minute)
		if got := len(m.all()); got != 3 {
			t.Errorf("the target got %d records, want 3", got)
		}
	})
}
