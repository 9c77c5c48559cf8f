//go:build drill

package integration_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// injectFault makes system calls of the running member fail as on a full storage pool, after a delay.
func (m *member) injectFault(calls string, delay time.Duration) {
	t := m.f.t
	t.Helper()
	cmd := exec.Command("strace", "-f", "-p", fmt.Sprint(m.Cmd.Process.Pid), "-o", os.DevNull, "-e", "signal=none", "-e", "trace="+calls,
		"-e", fmt.Sprintf("inject=%s:error=ENOSPC:delay_exit=%d", calls, delay.Microseconds()))
	messages, err := cmd.StderrPipe()
	must(t, "starting strace", 0, err)
	must(t, "starting strace", 0, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it ends with the member
		_ = cmd.Wait()
	})
	if line, err := bufio.NewReader(messages).ReadString('\n'); !strings.Contains(line, "attached") {
		t.Fatalf("strace says %q: %v", line, err)
	}
}

// failSyncs makes the syncs of every node fail during writes, until all have exited. The followers' syncs first
// hang for a while, so that the leader is still there to send them an entry, and to append more.
func (d *badDay) failSyncs(calls string) {
	leader := d.leader()
	followers := d.followers(leader)
	for _, m := range followers {
		m.injectFault(calls, 8*time.Second)
	}
	ctx, cancel := context.WithCancel(d.t.Context())
	var writes sync.WaitGroup
	defer writes.Wait()
	defer cancel()
	client := d.kms(leader, once)
	write := func() { _, _ = client.CreateKey(ctx, &kms.CreateKeyInput{}) } // none is acknowledged
	writes.Go(write)
	time.Sleep(time.Second)
	leader.injectFault(calls, time.Millisecond)
	writes.Go(write)
	for _, m := range d.members {
		m.exitsWith(codeRestart)
	}
}

// advisesErasing matches advice that would destroy the cluster if every node gave it.
var advisesErasing = regexp.MustCompile(`(?i)\b(wipe|erase|empty|delete|remove) (it|its|the|this)\b.*`)

func (d *badDay) wantNoAdviceToErase() {
	d.t.Helper()
	for _, m := range d.members {
		if advice := advisesErasing.FindString(m.Stderr.String()); advice != "" {
			d.t.Errorf("%s has logged: %s", m.name, advice)
		}
	}
}

// Only the syncs of the Raft log fail, so each node records that it may have lost state.
func TestDrillDoctorAllSyncsFailBriefly(t *testing.T) {
	onEveryInstallation(t, false, func(d *badDay) {
		d.goOn()
		d.failSyncs("fdatasync")
		d.wantNoAdviceToErase()
		for _, m := range d.members {
			if len(m.files("forgotten.json")) == 0 {
				d.t.Errorf("%s has not recorded the failure", m.name)
			}
		}
		supervise("the loss to be reported", warns("state-lost"), d.members...)
		d.wantRepaired(d.n1, "recover --trust-disk")
	})
}

// The nodes cannot even record the failure.
func TestDrillDoctorAllSyncsKeepFailing(t *testing.T) {
	onEveryInstallation(t, false, func(d *badDay) {
		d.goOn()
		d.failSyncs("fsync,fdatasync")
		d.wantNoAdviceToErase()
		for _, m := range d.members {
			wantText(d.t, m.Stderr.String(), "cannot record that on disk", "run kmsd doctor")
		}
		d.wantRepaired(d.n1)
	})
}
