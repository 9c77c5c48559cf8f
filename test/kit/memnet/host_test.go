package memnet

import (
	"path/filepath"
	"testing"
)

func TestTempDirAvoidsSmallMemory(t *testing.T) {
	t.Parallel()
	memory := t.TempDir()
	for free, want := range map[uint64]bool{0: false, 64 << 20: false, 1 << 30: true} {
		if dir := tempDirIn(t, memory, free); (filepath.Dir(dir) == memory) != want {
			t.Errorf("with %d bytes free, got %s, want it in memory: %t", free, dir, want)
		}
	}
}
