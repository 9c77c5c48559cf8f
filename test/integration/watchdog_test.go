package integration_test

import (
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// A serviceManager receives a member's notifications, as systemd does.
type serviceManager struct {
	t      *testing.T
	socket net.PacketConn
}

// manage gives the member's next run a watchdog with a timeout of 120 ms.
func (m *member) manage() serviceManager {
	t := m.f.t
	path := filepath.Join(m.dir, "notify")
	socket, err := net.ListenPacket("unixgram", path)
	must(t, "listening for notifications", socket, err)
	t.Cleanup(func() { _ = socket.Close() })
	m.env = append(m.env, "NOTIFY_SOCKET="+path, "WATCHDOG_USEC=120000")
	return serviceManager{t, socket}
}

func (s serviceManager) next(deadline time.Time) (string, error) {
	_ = s.socket.SetReadDeadline(deadline) // cannot fail on an open socket
	b := make([]byte, 4096)
	n, _, err := s.socket.ReadFrom(b)
	return string(b[:n]), err
}

// await reads until it has seen n notifications with a prefix.
func (s serviceManager) await(n int, prefix string) {
	s.t.Helper()
	for deadline := time.Now().Add(waitTimeout); n > 0; {
		state, err := s.next(deadline)
		must(s.t, "waiting for "+prefix, state, err)
		if strings.HasPrefix(state, prefix) {
			n--
		}
	}
}

func TestWatchdogWhileSealed(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	k := newSealKMS(t)
	f := newDeployment(t)
	m := f.newMember()
	k.seals(m)
	f.readInit(m.run("init", "--json"))
	must(t, "stopping the seal's cluster", 0, k.Stop())
	systemd := m.manage()
	m.launch()
	systemd.await(50, "WATCHDOG=1\nWATCHDOG_USEC=120000")
	m.waitsForSeal(1, "")
}

func TestWatchdogWithoutQuorum(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startThree(t, false)
	for _, m := range f.members {
		m.crash()
	}
	m := f.members[1]
	m.env = append(m.env, "KMSD_DRAIN=5m")
	systemd := m.manage()
	m.launch()
	defer m.crash()
	systemd.await(1, "EXTEND_TIMEOUT_USEC=")
	systemd.await(20, "WATCHDOG=1")
	m.signal(syscall.SIGTERM)
	systemd.await(1, "STOPPING=1")
	systemd.await(20, "WATCHDOG=1")
}

// A process that cannot write its traceback never exits, so the watchdog must expire.
func TestWatchdogAfterCrash(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := newDeployment(t)
	m := f.newMember()
	f.readInit(m.run("init", "--json"))
	systemd := m.manage()
	_, w := logPipe(t)
	fillPipe(t, w)
	m.process = commandOf(m.program, "server", "--config", m.config)
	setenv(m.env...)(m.process)
	m.Cmd.Stderr = w
	must(t, "starting the node", 0, m.Start())
	defer m.Kill()
	systemd.await(1, "READY=1")
	systemd.await(20, "WATCHDOG=1")
	m.signal(syscall.SIGABRT)
	poll(t, time.Millisecond, "the notifications to end", func() bool {
		_, err := systemd.next(time.Now().Add(time.Second))
		return err != nil
	})
}
