//go:build netns

package integration_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// A journal reads a node's log until a test blocks it.
type journal struct {
	p       *process
	r, w    *os.File   // the two ends of the pipe
	reading sync.Mutex // held to keep the journal from reading
	exited  chan struct{}
}

// newJournal makes the journal of a process that is not started yet.
func newJournal(p *process) (*journal, error) {
	r, w, err := os.Pipe()
	p.Cmd.Stderr = w
	return &journal{p: p, r: r, w: w, exited: make(chan struct{})}, err
}

// begin reads until the process has exited, or until close.
func (j *journal) begin() error {
	go func() {
		defer close(j.exited)
		part := make([]byte, 64<<10)
		for {
			n, err := j.r.Read(part)
			j.reading.Lock()
			_, _ = j.p.Stderr.Write(part[:n]) // to memory
			j.reading.Unlock()
			if err != nil {
				return
			}
		}
	}()
	return j.w.Close()
}

// await waits until all of the process's output has been read.
func (j *journal) await() { <-j.exited }

func (j *journal) close() error { return j.r.Close() }

// hang blocks a node's log: the reader stays alive but stops reading.
func (c *chaos) hang(ctx context.Context, b injection) (effective bool, err error) {
	j := b.victim.latestJournal()
	j.reading.Lock()
	defer j.reading.Unlock()
	for end := c.now() + b.length; c.now() < end && wait(ctx, time.After(50*time.Millisecond)); {
		j.fill()
		b.victim.causeLogLine()
		effective = effective || j.isStuck()
	}
	return effective, nil
}

// fill fills the pipe. The process may have exited.
func (j *journal) fill() {
	pipe := fmt.Sprintf("/proc/%d/fd/2", j.p.Cmd.Process.Pid)
	fd, err := syscall.Open(pipe, syscall.O_WRONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return
	}
	defer syscall.Close(fd)
	for size := 4096; size > 0; {
		if _, err := syscall.Write(fd, bytes.Repeat([]byte("\n"), size)); err != nil {
			size /= 2
		}
	}
}

// isStuck reports whether the process is blocked writing to the pipe.
func (j *journal) isStuck() bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/wchan", j.p.Cmd.Process.Pid)) // the pattern is good
	for _, path := range threads {
		if at, err := os.ReadFile(path); err == nil && strings.HasSuffix(string(at), "pipe_write") {
			return true
		}
	}
	return false
}

// causeLogLine gives the node something to log: a client that does not speak TLS.
func (h *host) causeLogLine() {
	c, err := net.DialTimeout("tcp", h.m.api, 100*time.Millisecond)
	if err != nil {
		return
	}
	_, _ = c.Write([]byte("What is this?\r\n\r\n")) // the node may have refused already
	_ = c.Close()
}

// closeLog closes the reader of a node's log. The node keeps running without it until it is
// restarted.
func (c *chaos) closeLog(ctx context.Context, b injection) (bool, error) {
	j := b.victim.latestJournal()
	select {
	case <-j.p.Exited:
		return false, nil
	default:
	}
	if err := j.close(); err != nil && !errors.Is(err, os.ErrClosed) {
		return false, err
	}
	for end := c.now() + b.length; c.now() < end && wait(ctx, time.After(50*time.Millisecond)); {
		b.victim.causeLogLine()
	}
	select {
	case <-j.p.Exited:
		return false, nil
	default:
		j.p.Kill()
		return true, nil
	}
}
