package launcher

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/kmsd/kmsd/test/kit/testhost"
)

// A Variant is a way to build kmsd. Every variant inherits GOFLAGS, so that it finds the packages in
// the build cache, and omits debug information, which takes much of the linker's time.
type Variant struct {
	Tags string
	Race bool
	// Env has further environment variables for the go command.
	Env []string
}

// Build writes the kmsd of the current checkout to path.
//
// The checkout's bin/variants holds one binary for each variant, which the go command only links
// again if it is out of date. The caller gets a copy, so a later build does not affect it.
func Build(ctx context.Context, path string, v Variant) error {
	testhost.DisableCache()
	root, err := v.run(ctx, "go", "list", "-m", "-f={{.Dir}}", "github.com/kmsd/kmsd")
	if err != nil {
		return err
	}
	settings, err := v.run(ctx, "go", "env", "CGO_ENABLED", "GOFLAGS", "GOFIPS140", "GOOS", "GOARCH")
	if err != nil {
		return err
	}
	key := sha256.Sum256(fmt.Appendln(nil, settings, v.Tags, v.Race))
	shared := filepath.Join(root, "bin", "variants", fmt.Sprintf("kmsd-%x", key[:6]))
	held, err := lock(shared + ".lock")
	if err != nil {
		return err
	}
	defer held.Close()
	if _, err := v.run(ctx, "go", "-C", root, "build", "-ldflags=-w", "-tags="+v.Tags, fmt.Sprint("-race=", v.Race), "-o", shared, "./cmd/kmsd"); err != nil {
		return err
	}
	// If this process wrote the copy, a concurrent fork could hold it open and make exec fail with ETXTBSY.
	_, err = v.run(ctx, "cp", shared, path)
	return err
}

func (v Variant) run(ctx context.Context, name string, args ...string) (string, error) {
	var log strings.Builder
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), v.Env...), &log
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, &log)
	}
	return strings.TrimSpace(string(out)), nil
}

// lock waits for an exclusive lock, which lasts until the file is closed.
func lock(path string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDONLY, 0o644)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}
