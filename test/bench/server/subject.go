package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/test/bench/internal/node"
	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

// A subject is a running server or cluster that is measured.
type subject struct {
	name      string
	processes []*launcher.Process
	auditDirs []string // of kmsd's nodes
	metrics   []string // the nodes' addresses for metrics, with TLS only
	admin     []string // the environment of admin commands, with TLS only
	meter     meter
	// prepare creates the resources that a workload needs, and returns a function that opens a
	// caller for each connection.
	prepare func(w work) (newCaller, error)
	// prepareExternal replaces prepare if the callers run in another process.
	prepareExternal func(w work) (runner, error)
}

// A runner runs a workload for d.
type runner func(ctx context.Context, d time.Duration) (round, error)

// newCaller opens the connection with the given number.
type newCaller func(number int) (caller, error)

// A caller makes the next call over its connection. One goroutine uses it.
type caller interface {
	call() error
	close()
}

// stop stops the processes and waits for them to exit.
func (s *subject) stop() {
	var all sync.WaitGroup
	for _, p := range s.processes {
		all.Go(func() { _ = p.Stop() }) // the exit status does not matter
	}
	all.Wait()
}

// restart stops the processes and starts them again with more environment variables.
func (s *subject) restart(ctx context.Context, env ...string) error {
	s.stop()
	stopped := s.processes
	s.processes = nil
	for _, p := range stopped {
		if err := s.run(ctx, env, p.Cmd.Path, p.Cmd.Args[1:]...); err != nil {
			return err
		}
	}
	return nil
}

// run starts a process of the subject.
func (s *subject) run(ctx context.Context, env []string, name string, args ...string) error {
	c := exec.CommandContext(ctx, name, args...)
	c.Cancel = func() error { return c.Process.Signal(syscall.SIGTERM) }
	c.Env = node.Environment(env...)
	p := launcher.New(c)
	if os.Getenv("KMSD_BENCH_VERBOSE") != "" {
		c.Stderr = io.MultiWriter(p.Stderr, os.Stderr) // the servers log elections and the like
	}
	if err := p.Start(); err != nil {
		return err
	}
	s.processes = append(s.processes, p)
	return nil
}

// output runs a command to completion and returns its output.
func output(ctx context.Context, env []string, name string, args ...string) ([]byte, error) {
	c := exec.CommandContext(ctx, name, args...)
	c.Env = node.Environment(env...)
	var said bytes.Buffer
	c.Stderr = &said
	out, err := c.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w: %s", name, args[0], err, said.Bytes())
	}
	return out, nil
}

// startTime bounds the wait for a server's first response.
const startTime = time.Minute

// await retries ask until it succeeds or a process of the subject exits.
func (s *subject) await(ctx context.Context, ask func() error) error {
	return s.awaitFor(ctx, startTime, ask)
}

func (s *subject) awaitFor(ctx context.Context, timeout time.Duration, ask func() error) error {
	return launcher.Await(ctx, timeout, 50*time.Millisecond, ask, s.processes...)
}

// resident returns the resident memory of the subject's processes, in bytes.
func (s *subject) resident() (sum int64) {
	for _, p := range s.processes {
		statm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.Cmd.Process.Pid))
		if fields := strings.Fields(string(statm)); len(fields) > 1 {
			pages, _ := strconv.ParseInt(fields[1], 10, 64)
			sum += pages * int64(os.Getpagesize())
		}
	}
	return sum
}
