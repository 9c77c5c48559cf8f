package child

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// CheckArguments refuses the arguments that a program would not get as they are, because it is a batch file.
func CheckArguments(program string, arguments []string) error {
	_, err := command(program, arguments)
	return err
}

// Replace runs a program in place of this process, as far as Windows can. The program shares the console, and so
// gets Ctrl-C. It ends with this process, and decides its exit code.
func Replace(ctx context.Context, path string, args, env []string) error {
	cmd, err := command(path, args[1:])
	if err != nil {
		return err
	}
	cmd.Env = env
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	release, err := endChildrenWithProcess()
	if err != nil {
		return cli.StartError(fmt.Errorf("creating its job object: %w", err))
	}
	defer release() // as on Linux, what the program has left running outlives it

	signal.Notify(make(chan os.Signal, 1), os.Interrupt) // the program would inherit an ignored Ctrl-C, but not a handler
	if ctx.Err() != nil {
		return cli.ErrInterrupted
	}
	err = cmd.Run()
	if exit, exited := errors.AsType[*exec.ExitError](err); exited {
		return cli.Exit(exit.ExitCode())
	}
	return cli.StartError(err)
}

// command returns the process for a program, which is cmd.exe for a batch file.
func command(program string, arguments []string) (*exec.Cmd, error) {
	path, err := findProgram(program)
	if err != nil {
		return nil, cli.StartError(err)
	}
	if !batchFile.MatchString(path) {
		return exec.Command(path, arguments...), nil
	}
	line, err := batchCommandLine(path, arguments)
	if err != nil {
		return nil, err
	}
	system, err := windows.GetSystemDirectory()
	if err != nil {
		return nil, cli.StartError(err)
	}
	cmd := exec.Command(filepath.Join(system, "cmd.exe"))
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: line}
	return cmd, nil
}

// findProgram returns the absolute path of the file that Windows would start.
func findProgram(program string) (string, error) {
	path, err := exec.LookPath(program)
	if err != nil {
		return "", err
	}
	path, err = filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return exec.LookPath(path) // Abs removes final dots, after which PATHEXT can select another file
}

// endChildrenWithProcess makes Windows kill this process's descendants when it exits, until release is called. The
// process itself joins a job object, so that each child is in the job from its start.
func endChildrenWithProcess() (release func(), err error) {
	job, err := windows.CreateJobObject(nil, nil) // the handle stays open until the process exits
	if err != nil {
		return nil, err
	}
	if err := setLimits(job, windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE); err != nil {
		return nil, err
	}
	release = func() { _ = setLimits(job, 0) } // after a failure, the descendants end too
	return release, windows.AssignProcessToJobObject(job, windows.CurrentProcess())
}

// setLimits always lets a child leave the job on request, as a daemon does. Otherwise it could not start.
func setLimits(job windows.Handle, flags uint32) error {
	limits := new(windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION)
	limits.BasicLimitInformation.LimitFlags = flags | windows.JOB_OBJECT_LIMIT_BREAKAWAY_OK
	// The call takes the address as a number, so the struct must not be on a stack, which can move.
	var pinner runtime.Pinner
	pinner.Pin(limits)
	defer pinner.Unpin()
	_, err := windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(limits)), uint32(unsafe.Sizeof(*limits)))
	return err
}
