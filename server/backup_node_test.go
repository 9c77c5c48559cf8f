package server

import (
	"bytes"
	"context"
	"crypto/sha256"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/cluster"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// steppedClock is a wall clock that moves only when the test says so.
type steppedClock struct {
	began time.Time
	ahead atomic.Int64
}

func (c *steppedClock) Boot() time.Duration { return time.Hour + time.Since(c.began) }
func (c *steppedClock) Wall() time.Time     { return c.began.Add(time.Duration(c.ahead.Load())) }

// skipToFullHour keeps the hourly backups of a test in real time from depending on when it runs.
func (c *steppedClock) skipToFullHour() {
	c.ahead.Store(int64(c.began.Truncate(time.Hour).Add(time.Hour).Sub(c.began)))
}

// A backupNode is a cluster of one node whose schedule of backups the test runs.
type backupNode struct {
	adminNode
	t        *testing.T
	clock    *steppedClock
	schedule backupSchedule
}

// backupSettings returns the settings of a new node, with a regular backup every 20 minutes, kept for 30.
func backupSettings(t *testing.T, dir string) *config.Config {
	t.Helper()
	home := memnet.TempDir(t)
	c := &config.Config{
		Data: filepath.Join(home, "data"), Seal: "file:" + filepath.Join(home, "seal.key"), SealOnSameDisk: true,
		Cluster: config.Cluster{Listen: "127.0.0.1:9401"}, Metrics: config.Metrics{Listen: "127.0.0.1:0"},
		API:    config.API{Listen: []string{"127.0.0.1:0"}, Advertise: "localhost:9400", AddressShare: 50},
		Backup: config.Backup{Dir: dir, Every: 20 * time.Minute, Keep: 30 * time.Minute, Within: 5 * time.Minute},
	}
	if err := c.Finalize(); err != nil {
		t.Fatal(err)
	}
	return c
}

// firstNode creates the node's seal and describes the node for a new cluster.
func firstNode(t *testing.T, c *config.Config) cluster.InitNode {
	t.Helper()
	sealer, err := c.OpenSeal(t.Context(), true)
	if err != nil {
		t.Fatal(err)
	}
	return cluster.InitNode{DataDir: c.Data, Seal: sealer, Advertise: c.Cluster.Advertise, APIAddress: c.API.Advertise}
}

// initCluster creates a cluster, as kmsd init does, and returns its recovery identity.
func initCluster(t *testing.T, c *config.Config) *age.X25519Identity {
	t.Helper()
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	recovery, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	_, err = cluster.Init(t.Context(), cluster.InitConfig{
		Nodes: []cluster.InitNode{firstNode(t, c)}, Now: now,
		Genesis: func(g *fsm.Genesis, keyring *kmscrypto.Keyring) error {
			g.RecoveryRecipient = recovery.Recipient().String()
			return AddOperator(g, keyring, "123456789012", NewCredential(), now)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return recovery
}

func readBackup(t *testing.T, path string) *backup.File {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	file, err := backup.Read(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// initFromBackup creates a cluster from a backup, as kmsd init --from-backup does.
func initFromBackup(t *testing.T, c *config.Config, file *backup.File, recovery *age.X25519Identity) {
	t.Helper()
	root, err := file.Root(recovery)
	if err != nil {
		t.Fatal(err)
	}
	machine, keyring, err := file.OpenWith(root)
	if err == nil {
		err = NoteOrigin(machine, file.Header.Created, time.Now())
	}
	if err == nil {
		_, err = cluster.InitRestored(t.Context(), cluster.RestoredConfig{Node: firstNode(t, c), State: machine, Keyring: keyring, Now: time.Now()})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// openBackupNode opens an initialized node.
func openBackupNode(t *testing.T, c *config.Config) *backupNode {
	t.Helper()
	return openBackupNodeOn(t, c, memnet.EmptyDisk)
}

func openBackupNodeOn(t *testing.T, c *config.Config, diskSpace func() (free, total uint64)) *backupNode {
	t.Helper()
	cfg, err := NewConfig(t.Context(), c, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	cfg.Registry = prometheus.NewRegistry()
	clock := &steppedClock{began: time.Now()}
	cfg.Clock, cfg.AdminSocket, cfg.ReserveDisk = clock, "", false
	cfg.Host.Network = memnet.New(1).Machine(0)
	cfg.Host.DiskSpace = diskSpace
	n, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testkit.Timeout)
		defer cancel()
		if err := n.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	n.cluster.Serve(cluster.Handlers{Execute: n.service.Execute, Lead: n.service.Lead, Erased: n.evictSecrets})
	if !testkit.Eventually(func() bool { return n.cluster.Status().Leads && n.service.Ready(t.Context()) == nil }) {
		t.Fatal("the node did not become the leader")
	}
	return &backupNode{adminNode: adminNode{n}, t: t, clock: clock, schedule: backupSchedule{n: adminNode{n}}}
}

func startBackupNode(t *testing.T, dir string) *backupNode {
	t.Helper()
	c := backupSettings(t, dir)
	initCluster(t, c)
	return openBackupNode(t, c)
}

// pass advances the clock by d, running the backup schedule at its usual interval.
func (n *backupNode) pass(d time.Duration) {
	for ; d > 0; d -= backupCheckInterval {
		n.clock.ahead.Add(int64(backupCheckInterval))
		n.unbacked()
		n.schedule.check(n.t.Context())
	}
}

func (n *backupNode) createKey() {
	n.t.Helper()
	id, now := service.NewUUID(), n.clock.Wall().UnixMilli()
	material := strings.Repeat("ab", 32)
	cmd, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: now}, fsm.CreateKey{
		Key: fsm.Key{
			Account: n.cluster.Status().OperatorAccount, Region: testkit.Region, ID: id, Created: now, Spec: awstypes.SymmetricDefault,
			Usage: awstypes.EncryptDecrypt, Origin: awstypes.OriginKMS, Manager: awstypes.ManagerCustomer, State: awstypes.Enabled,
			PolicyHash: sha256.Sum256([]byte("{}")), CurrentMaterial: material,
		},
		Material: &fsm.Material{KeyID: id, ID: material, Created: now, Sealed: []byte("sealed")}, Policy: "{}",
	})
	if err == nil {
		_, _, err = n.cluster.Propose(n.t.Context(), cmd)
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

// files returns the names of the cluster's regular and extra backups, the newest first.
func (n *backupNode) files() (regular, extra []string) {
	n.t.Helper()
	r, err := n.beginRound(n.t.Context())
	if err != nil {
		n.t.Fatal(err)
	}
	for _, b := range r.own {
		if b.extra == 0 {
			regular = append(regular, r.names.name(b))
		} else {
			extra = append(extra, r.names.name(b))
		}
	}
	return regular, extra
}

func (n *backupNode) wantFiles(when string, regulars, extras int) (regular, extra []string) {
	n.t.Helper()
	if regular, extra = n.files(); len(regular) != regulars || len(extra) != extras {
		n.t.Fatalf("%s: there are %q and %q, want %d regular and %d extra backups", when, regular, extra, regulars, extras)
	}
	return regular, extra
}

// want checks the number of keys in no backup, and matches each backup warning against a substring.
func (n *backupNode) want(when string, unbacked int, warnings ...string) {
	n.t.Helper()
	var s admin.GetStatusResponse
	n.addBackupStatus(&s)
	if *s.Unbacked != (admin.KeyCount{Keys: unbacked, KeyMaterials: unbacked}) || !slices.EqualFunc(s.Warnings, warnings, strings.Contains) {
		n.t.Fatalf("%s: in no backup are %+v with the warnings %q, want %d and %q", when, *s.Unbacked, s.Warnings, unbacked, warnings)
	}
}
