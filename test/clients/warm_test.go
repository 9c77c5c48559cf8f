package clients_test

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// preloaded holds the preloaded AWS CLIs. Loading a CLI takes many times as long as a call. Each
// call still runs in its own process.
var preloaded = struct {
	dir    string // for sockets and launchers
	client string // the program of package warm

	sync.Mutex
	clis map[string]*preloadedCLI // by the path of the CLI
}{clis: map[string]*preloadedCLI{}}

// A preloadedCLI is an installed AWS CLI that starts quickly.
type preloadedCLI struct {
	start   sync.Once
	err     error
	version string
	// launcher is a program named "aws" that makes a call, in a directory of its own.
	launcher string
	server   *exec.Cmd
}

// preload returns the preloaded CLI for a path, or for a name on the PATH.
func preload(t *testing.T, name string) *preloadedCLI {
	t.Helper()
	path, other := onPath(name, debianCLI)
	if !other {
		path = debianCLI
	}
	preloaded.Lock()
	c := preloaded.clis[path]
	if c == nil {
		c = new(preloadedCLI)
		preloaded.clis[path] = c
	}
	preloaded.Unlock()
	c.start.Do(func() { c.err = c.load(t, path) })
	if c.err != nil {
		t.Fatalf("preloading %s: %v", path, c.err)
	}
	return c
}

// dir returns the directory to put on a shell's PATH.
func (c *preloadedCLI) dir() string { return filepath.Dir(c.launcher) }

// load starts the server and writes the launcher. A CLI that does not use the accompanying Python,
// such as a version 2 that bundles its own, cannot be preloaded. Its launcher runs it directly.
func (c *preloadedCLI) load(t *testing.T, path string) error {
	version, err := exec.Command(path, "--version").CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, version)
	}
	c.version = strings.TrimSpace(string(version))
	dir, err := os.MkdirTemp(preloaded.dir, "cli")
	if err != nil {
		return err
	}
	c.launcher = filepath.Join(dir, "aws")
	socket := filepath.Join(dir, "socket")
	if err := c.serve(path, socket); err != nil {
		t.Logf("%s is not preloaded: %v", path, err)
		return os.Symlink(path, c.launcher)
	}
	// A fork while the file is open for writing would make running it fail with ETXTBSY.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	script := fmt.Sprintf("#!/bin/sh\nexec '%s' '%s' \"$@\"\n", preloaded.client, socket)
	return os.WriteFile(c.launcher, []byte(script), 0o700)
}

// serve starts testdata/warm.py, and checks that it has loaded the same CLI.
func (c *preloadedCLI) serve(path, socket string) error {
	interpreter := "python3"
	if path == debianCLI {
		interpreter = debianPython
	}
	c.server = exec.Command(interpreter, filepath.Join("testdata", "warm.py"), socket)
	out, err := c.server.StdoutPipe()
	if err != nil {
		return err
	}
	if err := c.server.Start(); err != nil {
		return err
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "ready\n" {
		return fmt.Errorf("%s printed %q (%v)", c.server, line, err)
	}
	got, err := exec.Command(preloaded.client, socket, "--version").CombinedOutput()
	if err != nil || strings.TrimSpace(string(got)) != c.version {
		return fmt.Errorf("%s has %s (%v)", interpreter, got, err)
	}
	return nil
}

// stopPreloaded stops the processes that preload started.
func stopPreloaded() {
	preloaded.Lock()
	defer preloaded.Unlock()
	for _, c := range preloaded.clis {
		if c.server != nil && c.server.Process != nil {
			_ = c.server.Process.Kill()
			_ = c.server.Wait() // it was killed
		}
	}
}
