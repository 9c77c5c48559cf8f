package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/test/sim/simdisk"
	"github.com/kmsd/kmsd/test/sim/simrt"
)

const (
	apiPort     = 9400
	adminPort   = 9401 // stands in for the admin socket
	metricsPort = 9402
	clusterPort = 9500
)

var background = context.Background()

// A machine is a host with a disk and clocks. It runs at most one process.
type machine struct {
	world *world
	host  int
	seal  seal.Sealer
	disk  *simdisk.Disk
	id    string // of its node; empty before the first start

	site     string
	nonVoter bool
	proved   time.Duration // when the last call was sent that it answered from current state
	started  bool          // kmsd stale-reads start is in effect
	staleEnd time.Duration // after which it must give no stale response, or 0 if that is unknown

	booted time.Time
	rate   float64       // of the boot clock
	skew   time.Duration // of the wall clock

	stdout bytes.Buffer // of all its processes

	process *process // nil if none is running
	trap    *trap    // nil if none is set

	leaving, retired bool
	generation       int       // counts the calls of serve, each of which starts a supervisor
	downUntil        time.Time // the earliest time for a restart
	held             bool      // no restart for now
	// troubled is when the disk or a suspension last gave the node a reason to exit.
	troubled time.Time
	// auditSynced is the time up to which a power failure can take no more audit records.
	auditSynced time.Duration
	syncFailed  bool     // at any time
	damaged     []string // the files with flipped bits, lost writes or other damage
	// mayBeOutdated is set if the members may have seen a newer copy of the disk.
	mayBeOutdated bool
	altered       alteration // empty if its memory was never altered
	rebuilds      int        // the exits because of that
	failedAtEntry bool
	posesAs       *machine // whose addresses a clone announces, or nil
}

func (w *world) newMachine() *machine {
	m := &machine{world: w, host: len(w.machines) + 1, auditSynced: w.now(), seal: watchedSeal{seal.NewMemory(), w}}
	check(os.Mkdir(m.String(), 0o700))
	check(os.MkdirAll(m.backupDir(), 0o700))
	m.place()
	m.boot()
	w.machines = append(w.machines, m)
	return m
}

func (m *machine) String() string          { return fmt.Sprint("node", m.host) }
func (m *machine) addr(port uint16) string { return m.world.net.Addr(m.host, port).String() }
func (m *machine) dataDir() string         { return filepath.Join(m.String(), "data") }
func (m *machine) auditDir() string        { return filepath.Join(m.String(), "audit") }
func (m *machine) log() *slog.Logger       { return slog.New(nodeLog{machine: m}) }

func (m *machine) initNode() cluster.InitNode {
	return cluster.InitNode{DataDir: m.dataDir(), Seal: m.seal, Advertise: m.advertised(clusterPort), APIAddress: m.advertised(apiPort)}
}

// mountDisk starts to simulate the disk. What is in the machine's directory counts as synced.
func (m *machine) mountDisk() {
	m.disk = simdisk.New(m.String(), m.world.syncTime)
	m.disk.Called = func(c simrt.FileCall) {
		m.step(fileCall, c.Op)
		m.watchRetention(c)
	}
	m.disk.Failed = func(op, file string) {
		m.troubled = time.Now()
		m.syncFailed = m.syncFailed || op == "sync"
		m.world.injected("failed "+op, "%s on %v", file, m)
	}
}

// boot starts the boot clock, with a rate that is just within the 10% that leases tolerate.
func (m *machine) boot() {
	m.booted = time.Now().Add(-between(time.Second, time.Minute))
	m.rate = pick(0.905, 1.095, 0.905+0.19*rand.Float64())
}

// Boot implements cluster.Clock.
func (m *machine) Boot() time.Duration { return time.Duration(float64(time.Since(m.booted)) * m.rate) }

// Wall implements cluster.Clock. The runtime adds the skew for the machine's processes.
func (m *machine) Wall() time.Time { return time.Now().Round(0) }

func (m *machine) setSkew(ahead time.Duration) {
	m.world.noteClocks()
	m.skew = ahead
	if m.process != nil {
		m.process.SetSkew(ahead)
	}
}

// node returns the machine's node if it is open, and otherwise nil.
func (m *machine) node() *server.Server {
	if m.process == nil {
		return nil
	}
	return m.process.node
}

var errKilled = errors.New("the process was killed")

// kill ends the machine's process at once. What it has written but not synced stays that way.
func (m *machine) kill() {
	if m.process != nil {
		m.process.end(errKilled)
	}
}

// cutPower is like kill, but peers get no notice and the disk loses what was not synced. The machine
// stays off until the next process starts.
func (m *machine) cutPower() {
	m.world.net.SetPower(m.host, false)
	m.kill()
	m.disk.PowerFailure()
	m.world.clients.excuseRecords(m)
	m.boot()
}

// A watchedSeal adds the keys that it seals to the secrets that no file may contain.
type watchedSeal struct {
	seal.Sealer
	world *world
}

func (s watchedSeal) Seal(ctx context.Context, key []byte, b seal.Binding) ([]byte, error) {
	s.world.keepSecret("a key that was given to a seal", string(key))
	return s.Sealer.Seal(ctx, key, b)
}
