package cli

import (
	"context"
	"io"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// Process holds the standard streams and the environment with which a command runs. Only the
// variables that libraries read on their own are not covered: those for HTTP proxies, the system's
// CAs, OpenTelemetry and the width of the help.
type Process struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// Getenv returns an environment variable, like os.Getenv.
	Getenv func(name string) string
	// LookupEnv is like os.LookupEnv. It is used for the variables that set flags, where an empty
	// value overrides the default and the configuration file.
	LookupEnv func(name string) (value string, set bool)
	// Environ is like os.Environ.
	Environ func() []string
	// Unsetenv is like os.Unsetenv.
	Unsetenv func(name string) error
	// LoadAWSConfig returns the AWS SDK's configuration, like config.LoadDefaultConfig.
	LoadAWSConfig func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error)
	// NotifyHangup relays SIGHUP to c until stop is called.
	NotifyHangup func(c chan<- os.Signal) (stop func())

	// NotifyContext is like signal.NotifyContext. It is nil in a process that gets no signals.
	NotifyContext func(context.Context, ...os.Signal) (context.Context, context.CancelFunc)
	// IgnoresHangup is set under nohup.
	IgnoresHangup bool
	// OpenTerminal opens the controlling terminal. It is nil in a process that never has one.
	OpenTerminal func() (io.ReadWriteCloser, error)
	// DetachStdin keeps Stdin from the programs that libraries start, unless it is nil.
	DetachStdin func()
	// SurviveClosedPipe makes a write to a closed Stdout or Stderr fail instead of ending the process, unless it is nil.
	SurviveClosedPipe func()
	// KeepCatchingSignals prevents a second Ctrl-C or SIGTERM from ending the process, unless it is nil.
	KeepCatchingSignals func()
	// ControlCollector calls f, which tunes or runs the garbage collector. It is nil in a process that several
	// commands share.
	ControlCollector func(f func())
	// Network, Clock, DiskSpace and Stat replace the machine's in tests, unless they are nil.
	Network   Network
	Clock     Clock
	DiskSpace func() (free, total uint64)
	Stat      func(path string) (os.FileInfo, error)
}

// A Runner runs a command line in this process, and returns its exit code.
type Runner func(ctx context.Context, args []string, p Process) int

// Network carries TCP connections, and those to the admin socket, whose address is its path.
type Network interface {
	Listen(address string) (net.Listener, error)
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// Clock tells the time since the machine booted, and the wall clock time.
type Clock interface {
	Boot() time.Duration
	Wall() time.Time
}

// CurrentProcess returns the real streams and environment.
func CurrentProcess() Process {
	return Process{
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		Getenv: os.Getenv, LookupEnv: os.LookupEnv, Environ: os.Environ, Unsetenv: os.Unsetenv, LoadAWSConfig: kmsclient.LoadConfig,
		NotifyContext: signal.NotifyContext,
		IgnoresHangup: signal.Ignored(syscall.SIGHUP),
		NotifyHangup:  notifyHangup,
		OpenTerminal:  openTerminal,
		DetachStdin:   detachStdin,

		SurviveClosedPipe: surviveClosedPipe,
		ControlCollector:  func(f func()) { f() },
	}
}

// surviveClosedPipe handles SIGPIPE. Programs that the command starts would inherit an ignored signal, but not a handler.
func surviveClosedPipe() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

func notifyHangup(c chan<- os.Signal) (stop func()) {
	signal.Notify(c, syscall.SIGHUP)
	return func() { signal.Stop(c) }
}
