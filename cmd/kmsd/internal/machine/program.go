// Package machine knows the host on which a node is installed: the service's user, its files and
// variables, its systemd unit and the credential that the TPM protects.
//
// Trust: it runs as root, and runs the programs that it finds in $PATH. Whatever lies in the service
// user's directories must be written through User.Do, because that user could replace a file there
// with a link.
package machine

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// A Host runs the system's programs.
type Host struct {
	// Path lists the directories to search for them, like $PATH.
	Path string
}

// NewHost returns a Host that finds its programs in path.
func NewHost(path string) Host { return Host{Path: path} }

// run runs a program and returns its standard output, also if it fails. The error includes its
// standard error.
func (h Host) run(ctx context.Context, stdin []byte, name string, args ...string) ([]byte, error) {
	path, err := h.find(name)
	if err != nil {
		return nil, err
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(stdin), &stderr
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
