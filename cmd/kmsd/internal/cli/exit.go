package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// The exit codes.
const (
	ExitOK     = 0
	ExitFailed = 1
	ExitUsage  = 2
	// ExitRefused means that the cluster refused: nothing was done.
	ExitRefused = 3
	// ExitUnknown means that the outcome is unknown.
	ExitUnknown = 4
	// ExitDiffers means that an identity differs from the flags of --exact.
	ExitDiffers = 5
	// ExitNotConfigured means that there is no node in the data directory.
	ExitNotConfigured = 78
)

// ExitError is an error that decides the exit code.
type ExitError struct {
	Code int
	Err  error
}

func (e *ExitError) Error() string { return e.Err.Error() }
func (e *ExitError) Unwrap() error { return e.Err }

var errSilent = errors.New("the program has failed")

// Exit returns an error that passes on another program's exit code, and is not printed.
func Exit(code int) error { return &ExitError{code, errSilent} }

// Usagef returns an error with the exit code ExitUsage.
func Usagef(format string, args ...any) error {
	return &ExitError{ExitUsage, fmt.Errorf(format, args...)}
}

// Summaryf returns an error that sums up failures which are already printed. It wraps one of them, without its
// text or exit code, so that the advice for that cause can follow.
func Summaryf(cause error, format string, args ...any) error {
	return &ExitError{ExitFailed, summary{fmt.Sprintf(format, args...), cause}}
}

type summary struct {
	text  string
	cause error
}

func (s summary) Error() string { return s.text }
func (s summary) Unwrap() error { return s.cause }

// ExitCode returns the exit code of a command that has failed.
func ExitCode(err error) int {
	if exit, ok := errors.AsType[*ExitError](err); ok {
		return exit.Code
	}
	switch kmsclient.OutcomeOf(err) {
	case kmsclient.NotSent:
		return ExitUsage
	case kmsclient.Refused:
		return ExitRefused
	case kmsclient.Unknown:
		return ExitUnknown
	}
	return ExitFailed
}

// StartError gives the failure to start a user's program the exit code that a shell would.
func StartError(err error) error {
	const exitNotExecutable, exitNotFound = 126, 127
	if err == nil {
		return nil
	}
	code := exitNotExecutable
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		code = exitNotFound
	}
	if lookup, ok := errors.AsType[*exec.Error](err); ok && lookup.Err == exec.ErrDot { // Windows searches there by default
		err = fmt.Errorf("%w\nTo start it, write .%c%s", err, os.PathSeparator, lookup.Name)
	}
	return &ExitError{Code: code, Err: fmt.Errorf("starting the command: %w", err)}
}
