package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"filippo.io/age"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/test/kit/canary"
	"github.com/kmsd/kmsd/test/sim/result"
	"github.com/kmsd/kmsd/test/sim/simnet"
	"github.com/kmsd/kmsd/test/sim/simrt"
)

const (
	account = "123456789012"
	region  = "eu-central-1"
	// faultTime is how long a run injects faults.
	faultTime = 2 * time.Minute
	// accidentTime is how long a run may spend on accidents in addition.
	accidentTime = time.Minute
	// clientHost is the host of the clients and the operator. The faults spare its links, so that
	// clients also reach the wrong side of a partition.
	clientHost = 0
)

// settings are the choices that hold for a whole run.
type settings struct {
	size          int           // the number of voters
	sites         int           // 0 without sites. With two, the second has a non-voter
	roundTrip     time.Duration // between sites
	staleReads    time.Duration // the setting
	syncTime      time.Duration // of a healthy disk
	auditSync     bool          // audit.durability is sync
	shortLog      bool          // a snapshot drops all but trailingLogs entries
	earlySnapshot bool          // Raft takes a snapshot every few seconds
	writeEvery    time.Duration // on average
	dns           bool          // members announce names instead of IP addresses
	backupEvery   time.Duration // 0 without automatic backups
	sharedBackups bool          // all nodes have the same backup.dir
	retention     time.Duration // backup.keep and audit.keep
	auditTarget   bool          // audit.stdout is set
	retires       bool          // clients retire key material. Without that, trials, finales and focuses keep their seeds
	finale        finale
}

// syncTimes are the speeds of healthy disks. With the last one, an election outlasts Raft's usual timeout.
var syncTimes = []time.Duration{
	200 * time.Microsecond, 500 * time.Microsecond, time.Millisecond, time.Millisecond, 2 * time.Millisecond,
	5 * time.Millisecond, 10 * time.Millisecond, 10 * time.Millisecond, 90 * time.Millisecond,
}

func chooseSettings() settings {
	shortLog := chance(0.85)
	return settings{
		size:          pick(3, 3, 3, 5),
		sites:         pick(0, 0, 0, 0, 2, 3),
		roundTrip:     pick[time.Duration](30, 80, 80, 150) * time.Millisecond,
		staleReads:    pick(0, 0, staleTime),
		syncTime:      pick(syncTimes...),
		auditSync:     chance(0.5),
		shortLog:      shortLog,
		earlySnapshot: shortLog && chance(0.6),
		writeEvery:    pick(300*time.Millisecond, time.Second, time.Second),
		dns:           chance(0.7),
		backupEvery:   pick(0, 10*time.Second, 10*time.Second, day),
		sharedBackups: chance(0.6),
		retention:     pick(2*day, 30*day),
		finale:        chooseFinale(),
	}
}

// A world is one run: a cluster, its clients, its operator and what happens to them.
type world struct {
	settings
	timeline
	result   result.Result
	finished chan<- *world

	net      *simnet.Network
	machines []*machine // all that ever existed
	members  []*machine // those that should be running
	leader   *machine   // the last one that said so

	elections int // that a node has won, also if it led before or never begins to serve

	root     server.Credential
	recovery *age.X25519Identity
	canaries []canary.Canary // secrets that no file may contain

	clients  *clients
	operator *operator
	// fragile is set from the moment a member may lose its vote until all members vote again. A second
	// loss meanwhile could destroy the quorum, which only an operator can repair.
	fragile bool
	// lostState is set by a restore or a recovery, which may drop records that only the state still had.
	lostState bool
	// regrowing is set from a restore or a recovery until all members vote again.
	regrowing bool
	expected  alarms

	confirmed time.Time            // the latest time that the clocks of a majority have shown
	created   map[string]time.Time // backups and audit files, by the true clock
	records   *records             // nil if they are not checked
	backups   backupCache
}

func newWorld(finished chan<- *world) *world {
	w := &world{
		settings: chooseSettings(), finished: finished, net: simnet.New(),
		//lint:ignore SA1019 Recovery identities are X25519 keys.
		root: server.NewCredential(), recovery: must(age.GenerateX25519Identity()),
		result:  result.Result{Faults: map[string]int{}, Actions: map[string]int{}, Calls: map[string]int{}, Destroyed: map[string]int{}},
		created: map[string]time.Time{}, records: &records{requestIDs: map[string]bool{}, stale: map[string]bool{}},
		backups: backupCache{},
	}
	w.timeline.start = time.Now()
	w.clients, w.operator = newClients(w), &operator{world: w}
	w.keepSecret("the root user's secret access key", w.root.Secret)
	w.keepSecret("the recovery identity", w.recovery.String())
	return w
}

// begin starts the cluster and its clients.
func (w *world) begin() {
	go w.collectGarbage()
	go w.trackAuditSyncs()
	time.AfterFunc(time.Hour, func() { w.fail("the run does not end") })
	w.event("%d nodes, syncs take %v, audit.durability=sync is %v, a short log is %v, early snapshots are %v",
		w.size, w.syncTime, w.auditSync, w.shortLog, w.earlySnapshot)
	w.event("DNS names are %v, backup.every is %v, a shared backup.dir is %v, retention is %v", w.dns, w.backupEvery, w.sharedBackups, w.retention)
	w.event("%d sites, with a round trip of %v; stale-reads is %v", w.sites, w.roundTrip, w.staleReads)
	w.createCluster()
	w.awaitService()
	w.operator.grow()
	w.operator.setStaleReads()
	w.awaitService()
	w.clients.start()
}

func (w *world) run() {
	w.event("the finale is %T%+[1]v", w.finale)
	w.retires = !*onlyFinale
	w.begin()
	if !*onlyFinale {
		w.checkFailover()
		w.injectFaults()
		w.clients.pause()
		w.finalChecks()
		w.startMembers()
	}
	w.playFinale()
	w.finish("")
}

func (w *world) createCluster() {
	now := time.Now()
	cfg := cluster.InitConfig{Now: now, Genesis: func(g *fsm.Genesis, keyring *crypto.Keyring) error {
		g.RecoveryRecipient = w.recovery.Recipient().String()
		return server.AddOperator(g, keyring, account, w.root, now)
	}}
	for range w.size {
		cfg.Nodes = append(cfg.Nodes, w.newMachine().initNode())
	}
	must(cluster.Init(background, cfg))
	for _, m := range w.machines {
		m.mountDisk()
		m.serve()
	}
}

// collectGarbage collects at moments that the seed decides, about in proportion to the work done.
func (w *world) collectGarbage() {
	const packetsPerCollection = 8000
	for last := 0; ; time.Sleep(time.Second) {
		if w.net.Packets()-last > packetsPerCollection {
			last = w.net.Packets()
			simrt.CollectGarbage()
		}
	}
}

func (w *world) keepSecret(name, secret string) {
	if !slices.ContainsFunc(w.canaries, func(c canary.Canary) bool { return string(c.Secret) == secret }) {
		w.canaries = append(w.canaries, canary.Canary{Name: name, Secret: []byte(secret)})
	}
}

// fail ends the run with a failure. It does not return.
func (w *world) fail(format string, args ...any) {
	w.finish(w.withNames(fmt.Sprintf(format, args...)))
}

func (w *world) finish(failure string) {
	if !w.ended {
		w.event("the run ends")
		w.ended = true
		w.result.Failure, w.result.Virtual = failure, w.now()
		w.result.Checksum = fmt.Sprintf("%08x%08x", w.net.Checksum(), w.timeline.checksum)
		w.result.Unchecked = abandonedSearches
		w.finished <- w
	}
	<-forever
}

// forever was made outside the bubble, so virtual time stands still while a goroutine waits for it.
var forever = make(chan struct{})

func chance(p float64) bool { return rand.Float64() < p }

func pick[T any](choices ...T) T { return choices[rand.N(len(choices))] }

// between returns a random duration.
func between(least, most time.Duration) time.Duration { return least + rand.N(most-least) }
