package ownersocket_test

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/sys/ownersocket"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

func socketPath(t *testing.T) string { return filepath.Join(testhost.SocketDir(t), "kms.sock") }

func TestListen(t *testing.T) {
	t.Parallel()
	path := socketPath(t)
	first, err := ownersocket.Listen(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the socket is %v, %v", info, err)
	}
	file := socketPath(t)
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for want, path := range map[string]string{"another process": path, "not a socket": file, "absolute": "@kms", "limit": path + strings.Repeat("x", 100)} {
		if _, err := ownersocket.Listen(t.Context(), path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}

	first.(*net.UnixListener).SetUnlinkOnClose(false) // as after a crash
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	second, err := ownersocket.Listen(t.Context(), path)
	if err != nil {
		t.Fatalf("replacing a stale socket: %v", err)
	}
	if err := second.Close(); err != nil {
		t.Error(err)
	}
}

func TestListenRefusesASharedDirectory(t *testing.T) {
	t.Parallel()
	path := socketPath(t)
	for _, mode := range []os.FileMode{0o770, 0o777 | os.ModeSticky} {
		if err := os.Chmod(filepath.Dir(path), mode); err != nil {
			t.Fatal(err)
		}
		if _, err := ownersocket.Listen(t.Context(), path); err == nil || !strings.Contains(err.Error(), "other users can write") {
			t.Errorf("%v: got %v", mode, err)
		}
	}
}
