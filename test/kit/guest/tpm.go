package guest

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// A TPM is a TPM 2.0 that swtpm emulates. It keeps its seeds from one boot to the next.
type TPM struct{ dir string }

// NewTPM returns a TPM as it comes from the factory.
func NewTPM(t testing.TB) *TPM { return &TPM{dir: t.TempDir()} }

func (m *Machine) addTPM(t testing.TB, tpm *TPM) {
	t.Helper()
	id, control := m.addSocket(t)
	defer control.Close()
	swtpm := exec.Command("swtpm", "socket", "--tpm2", "--tpmstate", "dir="+tpm.dir, "--ctrl", "type=unixio,clientfd=3")
	swtpm.ExtraFiles, swtpm.Stderr, swtpm.SysProcAttr = []*os.File{control}, os.Stderr, childAttributes()
	check(t, swtpm.Start())
	t.Cleanup(func() {
		_ = swtpm.Process.Kill() // it exits when the guest is powered off
		_ = swtpm.Wait()
	})
	m.qemu.Args = append(m.qemu.Args, "-tpmdev", "emulator,id=tpm,chardev="+id, "-device", "tpm-crb,tpmdev=tpm")
}

// The commands are from the TPM 2.0 Library Specification, part 3.
const (
	commandClear    = 0x126
	commandPCREvent = 0x13c
	lockoutHandle   = 0x4000000a
)

// ExtendPCRs changes PCRs 0 to 15, into which firmware, boot loaders and systemd measure, until the
// next boot.
func (m *Machine) ExtendPCRs(t testing.TB) {
	t.Helper()
	for pcr := range uint32(16) {
		m.callTPM(t, commandPCREvent, pcr, 0, 1, 'x') // an event of one byte
	}
}

// ClearTPM replaces the TPM's storage seed, as the firmware's menu does. Nothing that the TPM has
// sealed can be unsealed afterwards.
func (m *Machine) ClearTPM(t testing.TB) {
	t.Helper()
	m.callTPM(t, commandClear, lockoutHandle)
}

// callTPM sends a command that has one handle, whose password is empty.
func (m *Machine) callTPM(t testing.TB, code, handle uint32, parameters ...byte) {
	t.Helper()
	const emptyPassword = "00000009" + "40000009" + "0000" + "00" + "0000"
	body := fmt.Sprintf("%08x%08x%s%x", code, handle, emptyPassword, parameters)
	request := fmt.Sprintf("8002%08x%s", 6+len(body)/2, body)
	// The device takes a command in a single write. Bytes 6 to 9 of the response are its code.
	out := m.Run(t, "{ echo "+request+" | busybox xxd -r -p >&3; busybox hexdump -v -n 10 -e '/1 \"%02x\"' <&3; } 3<>/dev/tpmrm0")
	if len(out) != 20 || out[12:] != "00000000" {
		t.Fatalf("the TPM answered %q to %s", out, request)
	}
}
