// Package machine changes the host on which kmsd setup runs: the service's user, its files, its
// systemd unit and the credential that the TPM protects.
//
// Trust: it runs as root, and runs the programs that it finds in $PATH. Whatever lies in the service
// user's directories must be written through User.Do, because that user could replace a file there
// with a link.
package machine

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A Host runs the system's programs.
type Host struct {
	// Path lists the directories to search for them, like $PATH.
	Path string
	env  []string
}

// NewHost returns a Host whose programs get the current environment. They run as root, so they must
// not get what LoadEnvironment adds later.
func NewHost(path string) Host { return Host{Path: path, env: os.Environ()} }

// run runs a program and returns its standard output, also if it fails. The error includes its
// standard error.
func (h Host) run(ctx context.Context, stdin []byte, name string, args ...string) ([]byte, error) {
	path, err := h.find(name)
	if err != nil {
		return nil, err
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env, cmd.Stdin, cmd.Stderr = h.env, bytes.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if err != nil {
		return out, fmt.Errorf("%s %s: %w: %s", name, args[0], err, strings.TrimSpace(stderr.String()))
	}
	return out, nil
}

func (h Host) find(name string) (string, error) {
	for _, dir := range filepath.SplitList(h.Path) {
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil && filepath.IsAbs(dir) {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s: %w", name, exec.ErrNotFound)
}
