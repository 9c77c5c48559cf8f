//go:build unix

package child

import (
	"cmp"
	"os"
	"os/exec"
	"syscall"
	"time"
)

const (
	// groupPoll is how often a stop checks whether processes remain.
	groupPoll = 20 * time.Millisecond
	// killTimeout limits the wait for killed processes. Zombies that no init process reaps never disappear.
	killTimeout = 5 * time.Second
)

// A Supervisor runs one program at a time.
type Supervisor struct {
	// Signals comes from CatchSignals.
	Signals <-chan os.Signal
	// Restartable gives the program its own process group, which ends with it. Otherwise the
	// program shares kmsd's group and terminal, and the supervisor only forwards signals.
	Restartable bool
	// StopTimeout is the time between asking the program to stop and killing its group.
	StopTimeout time.Duration
	// OnKill is called when the group has been killed.
	OnKill func()
}

// A process is a program that has started.
type process struct {
	*os.Process
	exited chan struct{}
	result error // set before exited is closed
}

// Run starts a program, calls started, and waits. It stops the program when restart is closed. It returns
// whether the caller should start the next one, and an error with the exit code.
func (s *Supervisor) Run(cmd *exec.Cmd, started func(), restart <-chan struct{}) (again bool, err error) {
	defer EndWithParent(cmd)()
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, new(syscall.SysProcAttr))
	cmd.SysProcAttr.Setsid = s.Restartable // in kmsd's session, the group would be suspended for reading the terminal
	if err := Start(cmd); err != nil {
		return false, err
	}
	p := &process{Process: cmd.Process, exited: make(chan struct{})}
	go func() {
		p.result = Wait(cmd)
		close(p.exited)
	}()
	started()
	stopSignal, again := s.await(p, restart)
	if s.Restartable {
		interrupted := s.stop(p, stopSignal)
		again = again && !interrupted
	}
	<-p.exited
	return again, p.result
}

// await forwards signals until the program has exited or must be stopped.
func (s *Supervisor) await(p *process, restart <-chan struct{}) (stopSignal syscall.Signal, again bool) {
	for {
		select {
		case <-p.exited:
			return syscall.SIGTERM, false
		case <-restart:
			return syscall.SIGTERM, true
		case received := <-s.Signals:
			if s.Restartable && (received == syscall.SIGTERM || received == syscall.SIGINT) {
				return received.(syscall.Signal), false
			}
			Forward(p.Process, received)
		}
	}
}

// stop ends the program's process group. It reports whether kmsd was asked to exit meanwhile.
// The group gets SIGTERM only once the program has exited, so that the program can let its workers finish.
func (s *Supervisor) stop(p *process, stopSignal syscall.Signal) (interrupted bool) {
	p.pass(stopSignal)
	_ = p.signalGroup(syscall.SIGCONT) // a suspended process handles no signal
	kill := time.After(s.StopTimeout)
	var giveUp <-chan time.Time
	exited := p.exited
	if stopSignal == syscall.SIGINT { // the group has it already, and a second signal could cut its cleanup short
		exited = nil
	}
	for p.groupExists() {
		select {
		case <-exited:
			exited = nil
			_ = p.signalGroup(syscall.SIGTERM)
		case received := <-s.Signals:
			p.pass(received)
			if received == syscall.SIGTERM || received == syscall.SIGINT || received == syscall.SIGQUIT {
				interrupted = true
			}
		case <-kill:
			_ = p.signalGroup(syscall.SIGKILL)
			s.OnKill()
			giveUp = time.After(killTimeout)
		case <-giveUp:
			return interrupted
		case <-time.After(groupPoll):
		}
	}
	return interrupted
}

// pass sends SIGINT to the whole group, as a terminal does for Ctrl-C, and any other signal to the program.
func (p *process) pass(s os.Signal) {
	if s == syscall.SIGINT {
		_ = p.signalGroup(syscall.SIGINT)
		return
	}
	Forward(p.Process, s)
}

func (p *process) signalGroup(s syscall.Signal) error { return syscall.Kill(-p.Pid, s) }

func (p *process) groupExists() bool {
	select {
	case <-p.exited:
		_, _ = syscall.Wait4(-p.Pid, nil, syscall.WNOHANG, nil) // as a container's first process, kmsd inherits the orphans
		return p.signalGroup(0) == nil
	default:
		return true
	}
}
