package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// Streams are a command's input, output and environment. Untrusted text must be printed with Table,
// Printf or JSON, which keep it from adding lines.
type Streams struct {
	In io.Reader
	// Out and Err escape terminal control sequences.
	Out, Err io.Writer
	// Raw is unfiltered standard output, for audit records whose bytes are hashed.
	Raw   io.Writer
	Queue *LogQueue // the queue behind Err in a long-running command, otherwise nil
	// RawErr is unfiltered standard error, for another program.
	RawErr io.Writer
	// Target is the result of the command's Server.Flags.
	Target string
	// Region is the --region of a command that has connected as target.KmsdOnly, or "".
	Region string
	// NamedKey is the key that the user has named by an alias. Calls use its ARN, but a denial shows the name.
	NamedKey struct{ ARN, Alias string }
	// Interrupt ends the wait for a confirmation, unless it is nil.
	Interrupt context.Context
	// Run runs another of the program's commands.
	Run Runner
	// Getenv returns an environment variable.
	Getenv func(name string) string
	// LoadAWSConfig returns the AWS SDK's configuration, like its LoadDefaultConfig.
	LoadAWSConfig func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error)
	// These are as in Process.
	Environ       func() []string
	NotifyHangup  func(c chan<- os.Signal) (stop func())
	NotifyContext func(context.Context, ...os.Signal) (context.Context, context.CancelFunc)
	ignoresHangup bool
	Network       Network
	Clock         Clock
	DiskSpace     func() (free, total uint64)
	Unsetenv      func(name string) error
	stat          func(path string) (os.FileInfo, error)
	openTerminal  func() (io.ReadWriteCloser, error)
	detachStdin   func()
	collector     func(f func())

	// AsksForMFA is set if the command accepts a target profile with mfa_serial.
	AsksForMFA    bool
	inputReserved bool
	asking        chan struct{} // holds a value while the question for an MFA code is open

	laterAnswers string // what Prompt has read from In beyond the line of its answer
}

// NewStreams returns the streams of a command that runs in p.
func NewStreams(p Process) *Streams {
	return &Streams{
		In: p.Stdin, Out: safetext.NewWriter(p.Stdout), Err: safetext.NewWriter(p.Stderr), Raw: p.Stdout, RawErr: p.Stderr, Environ: p.Environ,
		Getenv: p.Getenv, LoadAWSConfig: p.LoadAWSConfig, NotifyHangup: p.NotifyHangup, Network: p.Network, Clock: p.Clock,
		NotifyContext: p.NotifyContext, ignoresHangup: p.IgnoresHangup, DiskSpace: p.DiskSpace, stat: p.Stat, Unsetenv: p.Unsetenv,
		openTerminal: p.OpenTerminal, detachStdin: p.DetachStdin, collector: p.ControlCollector, asking: make(chan struct{}, 1),
	}
}

// ControlCollector calls f, which tunes or runs the garbage collector, if the command has the process to itself.
func (s *Streams) ControlCollector(f func()) {
	if s.collector != nil {
		s.collector(f)
	}
}

// Exists reports whether a file exists. One that the user may not see counts.
func (s *Streams) Exists(path string) bool {
	return !errors.Is(s.lookUp(path), os.ErrNotExist)
}

// CanSee reports whether a file exists where the user may see it.
func (s *Streams) CanSee(path string) bool { return s.lookUp(path) == nil }

func (s *Streams) lookUp(path string) error {
	stat := s.stat
	if stat == nil {
		stat = os.Lstat
	}
	_, err := stat(path)
	return err
}

// Dial connects to an address on the process's network.
func (s *Streams) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if s.Network != nil {
		return s.Network.Dial(ctx, address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// Listen listens on a TCP address on the process's network.
func (s *Streams) Listen(address string) (net.Listener, error) {
	if s.Network != nil {
		return s.Network.Listen(address)
	}
	return net.Listen("tcp", address)
}

// QueueLog protects a long-running command from readers of its output that hang or exit. From then on,
// writes to Err are queued and never block. format creates the handler for the queue's own log lines.
func (s *Streams) QueueLog(format func(io.Writer) slog.Handler) {
	signal.Ignore(syscall.SIGPIPE)
	s.Queue = newLogQueue(s.Err, format)
	s.Err = s.Queue
}

// Flush waits, for a limited time, until everything is written.
func (s *Streams) Flush() {
	if s.Queue != nil {
		s.Queue.flush(logFlush)
	}
}

// JSON prints v as indented JSON, with a newline at the end.
func (s *Streams) JSON(v any) error {
	enc := json.NewEncoder(s.Out)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// Printf prints to Out. Only the format can start a new line.
func (s *Streams) Printf(format string, args ...any) error {
	return safetext.Fprintf(s.Out, format, args...)
}

// PrintError prints an error without credentials. A node's message stays on one line, and further
// lines are indented, so that none can pass for other output. A terminal gets a denial in plain words.
func (s *Streams) PrintError(err error) {
	if errors.Is(err, errSilent) {
		return
	}
	text := err.Error()
	if errors.Is(err, context.Canceled) {
		text = strings.ReplaceAll(text, context.Canceled.Error(), ErrInterrupted.Error())
	}
	answer, isAnswer := errors.AsType[*adminclient.Error](err)
	if short, isDenial := s.shortenDenial(err); isDenial && s.ErrOnTerminal() {
		text = short
	} else if isAnswer {
		text = strings.Replace(text, answer.Error(), safetext.Line(answer.Error()), 1)
		if answer.Advice != "" {
			text += "\n" + answer.Advice
		}
	}
	lines := strings.Split(safetext.Redact(text), "\n")
	for i, line := range lines {
		lines[i] = safetext.Line(s.WithTarget(strings.TrimLeft(line, " ")))
	}
	fmt.Fprintln(s.Err, "kmsd:", strings.Join(lines, "\n  "))
}
