//go:build unix

package valuecmd

import (
	"context"
	"encoding/gob"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/child"
)

// command returns the process to start, and a function to call once it has started.
func (l *launch) command() (cmd *exec.Cmd, handOver func(), err error) {
	cmd = &exec.Cmd{Path: l.path, Args: l.args, Env: l.env, Stdin: l.std.In, Stdout: l.std.Raw, Stderr: l.std.RawErr}
	if len(l.files) == 0 {
		return cmd, func() {}, nil
	}
	cmd.Path, err = ownExecutable()
	if err != nil {
		return nil, nil, err
	}
	var pipe [2]int // ExtraFiles would replace a descriptor that the user passes to the program
	if err := syscall.Pipe(pipe[:]); err != nil {
		return nil, nil, err
	}
	syscall.CloseOnExec(pipe[1])
	cmd.Args = []string{"kmsd", "run-child", strconv.Itoa(pipe[0])}
	cmd.Env = []string{}
	return cmd, func() {
		_ = syscall.Close(pipe[0])
		l.send(os.NewFile(uintptr(pipe[1]), "pipe"))
	}, nil
}

// A childRequest tells RunChild what to start.
type childRequest struct {
	Path      string
	Args, Env []string
	Files     map[string]string
}

// send passes the launch to RunChild, and drops the files, which may be large.
func (l *launch) send(pipe *os.File) {
	defer pipe.Close()
	request := childRequest{Path: l.path, Args: l.args, Env: l.env, Files: map[string]string{}}
	for _, v := range l.files {
		request.Files[v.name] = v.value
	}
	l.files = nil
	_ = gob.NewEncoder(pipe).Encode(request) // it fails only if the child has exited, which the supervisor reports
}

// RunChild is the hidden command that creates a supervised program's files in memory. The supervisor cannot
// hold them, because its own descriptors are unreadable to other processes.
type RunChild struct {
	Pipe uint `arg:"" help:"The descriptor from which to read the request."`
}

// Run replaces this process with the program.
func (c *RunChild) Run(ctx context.Context) error {
	pipe := os.NewFile(uintptr(c.Pipe), "pipe")
	var request childRequest
	if err := gob.NewDecoder(pipe).Decode(&request); err != nil {
		return fmt.Errorf("reading the request of kmsd run: %w", err)
	}
	_ = pipe.Close()
	values := programValues{env: request.Env}
	for name, value := range request.Files {
		values.files = append(values.files, variable{name: name, value: value})
	}
	child.EndWithParentAfterExec()
	return replaceProcess(ctx, request.Path, request.Args, values)
}
