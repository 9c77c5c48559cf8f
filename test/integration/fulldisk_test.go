//go:build netns

package integration_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// TestFullDisk fills a node's disk completely and restarts the node. It must report the problem to
// a local operator, and resume once there is free space. Like the other tests with this build tag,
// it mounts a file system.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	f := newDeployment(t)
	m := f.newMember()
	must(t, "making a directory for a disk", 0, os.Mkdir(m.data, 0o700))
	must(t, "mounting a disk", 0, syscall.Mount("kmsd-full", m.data, "tmpfs", 0, "mode=0700,size=128m"))
	t.Cleanup(func() {
		f.end()
		if err := syscall.Unmount(m.data, syscall.MNT_DETACH); err != nil {
			t.Error("unmounting a disk: ", err)
		}
	})
	f.readInit(m.run("init", "--json"))
	m.launch()
	m.awaitReady()

	client := f.kms(m, once)
	create(t, client)
	m.leaveFree(4)
	poll(t, pollInterval, "the node to notice", func() bool { return strings.Contains(m.Stderr.String(), "is nearly full") })
	m.awaitReady() // no other node could take its requests
	create(t, client)
	m.leaveFree(1)
	poll(t, pollInterval, "writes to be refused", func() bool {
		_, err := client.CreateKey(t.Context(), &kms.CreateKeyInput{})
		return outcomeOf(err) == retryable
	})

	// A start frees the Raft journal as well as the reserve. Together they would be just enough for the
	// audit log, and on this small disk more than 5 %.
	must(t, "shrinking the reserve", 0, os.Truncate(filepath.Join(m.data, "reserve"), 15<<20))
	ballast := filepath.Join(m.data, "ballast")
	file, err := os.Create(ballast)
	must(t, "filling the disk", file, err)
	if _, err := io.Copy(file, zeros{}); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("filling the disk: %v", err)
	}
	must(t, "filling the disk", 0, file.Close())
	for range 2 {
		m.crash()
		m.launch()
		var said result
		poll(t, pollInterval, "the node to tell its status", func() bool {
			if !m.runs() {
				t.Fatalf("the node exited: %v\n%s", m.Err, m.Tail())
			}
			said = m.local("status")
			return strings.Contains(said.stdout, "Ready")
		})
		if said.code != 1 || !strings.Contains(said.stdout, "no space left on device") || m.isReady() {
			t.Errorf("status exited with %d and says\n%s%s", said.code, said.stdout, said.stderr)
		}
	}
	must(t, "freeing disk space", 0, os.Remove(ballast))
	m.awaitReady()
	poll(t, pollInterval, "the node to reserve disk space again", func() bool {
		_, err := os.Stat(filepath.Join(m.data, "reserve"))
		return err == nil
	})
}

// leaveFree fills the member's disk until the given percentage is free.
func (m *member) leaveFree(percent uint64) {
	t := m.f.t
	t.Helper()
	f, err := os.OpenFile(filepath.Join(m.data, "ballast"), os.O_CREATE|os.O_WRONLY, 0o600)
	must(t, "filling the disk", f, err)
	defer f.Close()
	var space syscall.Statfs_t
	info, err := f.Stat()
	must(t, "measuring the disk", 0, errors.Join(err, syscall.Statfs(m.data, &space)))
	more := int64(space.Bavail-space.Blocks*percent/100) * space.Bsize
	must(t, "filling the disk", 0, syscall.Fallocate(int(f.Fd()), 0, 0, info.Size()+more))
}

// TestNoRoomForSnapshots gives a node a snapshot directory that is too small for any snapshot. The
// node keeps serving and reports this, and also that it cannot erase a credential destroyed two
// days ago. With enough space it does both.
func TestNoRoomForSnapshots(t *testing.T) {
	t.Parallel()
	f := newDeployment(t)
	m := f.newMember()
	f.readInit(m.run("init", "--json"))
	place := filepath.Join(m.data, "raft", "snapshots")
	must(t, "making a directory for snapshots", 0, os.MkdirAll(place, 0o700))
	must(t, "mounting a disk", 0, syscall.Mount("kmsd-full", place, "tmpfs", 0, "mode=0700,size=4k"))
	t.Cleanup(func() {
		f.end()
		if err := syscall.Unmount(place, syscall.MNT_DETACH); err != nil {
			t.Error("unmounting a disk: ", err)
		}
	})
	m.env = []string{"KMSD_FAILPOINT_SETTINGS=hasty,snapshots"}
	m.launch()
	m.awaitReady()
	const noSnapshot, destroyed = "writing snapshots has been failing since", "secrets that were destroyed"
	says := func(what string) bool {
		create(t, f.kms(m)) // there is a snapshot after some writes
		r := m.local("status")
		f.ok(r)
		return strings.Contains(r.stdout, what)
	}
	poll(t, pollInterval, "a warning about snapshots", func() bool { return says(noSnapshot) })

	f.json(m.local("root-credential", "reset", "--yes", "--json"), &f.root)
	poll(t, pollInterval, "destroyed secrets", func() bool { return says("Destroyed secrets") })
	must(t, "stopping the node", 0, m.Stop())
	since := fmt.Sprintf(`{"cleared":0,"since":%d}`, time.Now().Add(-48*time.Hour).UnixMilli())
	must(t, "making the secrets older", 0, os.WriteFile(filepath.Join(m.data, "erased.json"), []byte(since), 0o600))
	m.launch()
	m.awaitReady()
	poll(t, pollInterval, "a warning about destroyed secrets", func() bool { return says(destroyed) })
	poll(t, pollInterval, "the log to say why", func() bool {
		return strings.Contains(m.Stderr.String(), "purging destroyed secrets from the disk failed") && strings.Contains(m.Stderr.String(), "no space left on device")
	})

	must(t, "freeing disk space", 0, syscall.Mount("kmsd-full", place, "tmpfs", syscall.MS_REMOUNT, "mode=0700,size=64m"))
	poll(t, pollInterval, "snapshots", func() bool { return !says(noSnapshot) })
	must(t, "stopping the node, which would try again within ten minutes", 0, m.Stop())
	m.launch()
	m.awaitReady()
	poll(t, pollInterval, "a disk that is clear", func() bool { return !says(destroyed) && !says("Destroyed secrets") })
}

// zeros is an endless reader.
type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}
