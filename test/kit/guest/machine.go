package guest

import (
	"bytes"
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	// Address is the guest's own address.
	Address = "10.0.2.15"
	// HostAddress is the address at which the guest reaches the forwarded ports.
	HostAddress = "10.0.2.100"
)

const kernelArguments = "console=ttyS0 quiet panic=-1 net.ifnames=0 no_timer_check systemd.show_status=1 " +
	"systemd.unit=multi-user.target " + emulationArguments

// emulationArguments turn off work that is expensive to emulate. With randomized addresses, QEMU would
// translate the same programs and libraries again for every process.
const emulationArguments = "norandmaps mitigations=off cryptomgr.notests init_on_alloc=0 randomize_kstack_offset=off " +
	"audit=0 lsm=capability nowatchdog transparent_hugepage=never"

// Options configure one boot.
type Options struct {
	// Ports maps ports of HostAddress to ports of the host's 127.0.0.1.
	Ports map[int]int
	// Published maps ports of the guest to addresses of the host's loopback, where QEMU listens.
	Published map[int]string
	// Offline leaves the network down until the guest runs the command network-up.
	Offline bool
	// TPM is the machine's TPM, if it has one.
	TPM *TPM
	// SlowClock counts a nanosecond for each instruction, so that timeouts hold however slow the emulation is.
	// The guest's time falls behind the host's.
	SlowClock bool
	// SkipIdle makes a slow clock jump to the next timer while the guest is idle. The guest's time is then
	// independent of the host's, and the guest does not notice if the host suspends it.
	SkipIdle bool
	// MemoryMiB is the size of the memory. The default is 1024.
	MemoryMiB int
	// Timeout limits every wait for the guest, in the host's time. The default is ten minutes.
	Timeout time.Duration
}

// A Machine is a running guest.
type Machine struct {
	// Console shows systemd's messages and password prompts.
	Console *Terminal

	shell *Terminal
	qemu  *exec.Cmd
}

// Boot starts the guest and returns as soon as it has a root shell, which is early in the boot. If
// the test fails, it logs the output of the console and the shell.
func (im *Image) Boot(t testing.TB, o Options) *Machine {
	t.Helper()
	m := &Machine{qemu: exec.Command("qemu-system-x86_64", im.arguments(o)...)}
	var stderr bytes.Buffer
	m.qemu.Stderr, m.qemu.SysProcAttr = &stderr, childAttributes()
	timeout := cmp.Or(o.Timeout, 10*time.Minute)
	m.Console = m.addSerialPort(t, timeout)
	m.shell = m.addSerialPort(t, timeout)
	if o.TPM != nil {
		m.addTPM(t, o.TPM)
	}
	check(t, m.qemu.Start())
	for _, f := range m.qemu.ExtraFiles {
		f.Close()
	}
	t.Cleanup(func() {
		_ = m.qemu.Process.Kill() // it may have exited
		_ = m.qemu.Wait()
		if t.Failed() {
			t.Logf("QEMU:\n%s\nconsole:\n%s\nshell:\n%s", &stderr, m.Console.Output(), m.shell.Output())
		}
	})
	m.shell.Expect(t, "shell is ready\n")
	return m
}

func (im *Image) arguments(o Options) []string {
	var network strings.Builder
	network.WriteString("user,restrict=on,ipv6=off,model=virtio-net-pci")
	for guestPort, hostPort := range o.Ports {
		// Only the form with a command supports more than one connection.
		fmt.Fprintf(&network, ",guestfwd=tcp:%s:%d-cmd:%s nc 127.0.0.1 %d", HostAddress, guestPort, filepath.Join(im.base, "busybox"), hostPort)
	}
	for guestPort, hostAddr := range o.Published {
		fmt.Fprintf(&network, ",hostfwd=tcp:%s-%s:%d", hostAddr, Address, guestPort)
	}
	kernel := kernelArguments
	if o.Offline {
		kernel += " guest.offline"
	}
	args := []string{
		"-accel", "tcg", "-m", strconv.Itoa(cmp.Or(o.MemoryMiB, 1024)), "-nodefaults", "-display", "none", "-no-reboot",
		"-kernel", filepath.Join(im.base, "vmlinuz"), "-initrd", filepath.Join(im.base, "initrd"), "-append", kernel,
		"-device", "virtio-rng-pci", "-nic", network.String(),
	}
	if o.SlowClock {
		clock := "shift=0"
		if o.SkipIdle {
			clock += ",sleep=off"
		}
		args = append(args, "-icount", clock)
	}
	for _, disk := range im.disks {
		args = append(args, "-drive", "if=virtio,format=raw,cache=unsafe,file="+disk)
	}
	return args
}

// addSocket adds a character device to QEMU, and returns its id and the other end of its socket.
func (m *Machine) addSocket(t testing.TB) (id string, other *os.File) {
	t.Helper()
	syscall.ForkLock.RLock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fds[0])
		syscall.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	check(t, err)
	fd := 3 + len(m.qemu.ExtraFiles)
	id = fmt.Sprint("fd", fd)
	m.qemu.ExtraFiles = append(m.qemu.ExtraFiles, os.NewFile(uintptr(fds[1]), id))
	m.qemu.Args = append(m.qemu.Args, "-chardev", fmt.Sprintf("socket,id=%s,fd=%d", id, fd))
	return id, os.NewFile(uintptr(fds[0]), id)
}

// addSerialPort connects the guest's next serial port.
func (m *Machine) addSerialPort(t testing.TB, timeout time.Duration) *Terminal {
	t.Helper()
	id, ours := m.addSocket(t)
	defer ours.Close()
	conn, err := net.FileConn(ours)
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	m.qemu.Args = append(m.qemu.Args, "-serial", "chardev:"+id)
	return newTerminal(conn, timeout)
}

// An Answer is typed when a command prints a prompt.
type Answer struct {
	Prompt string // a regular expression
	Line   string
}

// Try runs a command of at most 3,000 bytes in the guest's root shell, and returns its output and
// exit code. The shell keeps its variables and directory between commands.
func (m *Machine) Try(t testing.TB, command string, answers ...Answer) (string, int) {
	t.Helper()
	quoted := strings.NewReplacer(`\`, `\\`, `'`, `\'`, "\n", `\n`, "\t", `\t`).Replace(command)
	m.shell.Type(t, "eval $'"+quoted+`'; echo "[exit code $?]"`)
	for _, answer := range answers {
		if got := m.shell.Expect(t, answer.Prompt+`|\[exit code`); got[0] == "[exit code" {
			t.Fatalf("%s: no prompt %q", command, answer.Prompt)
		}
		m.shell.Type(t, answer.Line)
	}
	groups := m.shell.Expect(t, `(?s)^(.*?)\[exit code (\d+)\]\n`)
	code, err := strconv.Atoi(groups[2])
	check(t, err)
	return groups[1], code
}

// Run is like Try, but fails the test unless the command succeeds.
func (m *Machine) Run(t testing.TB, command string, answers ...Answer) string {
	t.Helper()
	out, code := m.Try(t, command, answers...)
	if code != 0 {
		t.Fatalf("%s: exit code %d\n%s", command, code, out)
	}
	return out
}

// WaitForBoot waits until systemd has finished starting, and fails the test if a unit has failed or
// systemd had to break an ordering cycle.
func (m *Machine) WaitForBoot(t testing.TB) {
	t.Helper()
	if state, code := m.Try(t, "systemctl is-system-running --wait"); code != 0 {
		t.Fatalf("the system is %s%s", state, m.Run(t, "systemctl --failed; journalctl -b -n 60"))
	}
	if strings.Contains(m.Console.Output(), "rdering cycle") {
		t.Fatal("systemd found an ordering cycle")
	}
}

// PowerOff shuts the guest down cleanly.
func (m *Machine) PowerOff(t testing.TB) {
	t.Helper()
	m.shell.Type(t, "systemctl poweroff")
	m.Console.Expect(t, "reboot: Power down")
	check(t, m.qemu.Wait())
}
