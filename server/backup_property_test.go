package server_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/bucket"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// aboutAnHour is an hour and the default of backup.within.
const aboutAnHour = 65 * time.Minute

// For a day after any change, a backup exists from before it that lacks at most about an hour of earlier changes.
func TestEveryChangeCanBeUndoneForADay(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for i, test := range []struct {
		name        string
		every, keep time.Duration
		busy        time.Duration
		place       func(*testing.T) backupPlace
	}{
		{"a write-only bucket for 90 days", oneDay, 90 * oneDay, 28 * time.Hour, writeOnlyBucket},
		{"a write-only bucket for two hours", 2 * time.Hour, 2 * time.Hour, 5 * time.Hour, writeOnlyBucket},
		{"a directory on each node for 30 days", oneDay, 30 * oneDay, 5 * time.Hour, separateDirectories},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			trial := &undoTrial{
				random: rand.New(rand.NewPCG(sweep.Seed(t), uint64(i))),
				place:  test.place(t),
				keep:   test.keep,
				busy:   test.busy,
				opened: map[string]openedBackup{},
			}
			adjust := func(cfg *server.Config) {
				cfg.Backups = trial.place.settings(cfg.DataDir)
				cfg.Backups.Every = test.every
				cfg.Backups.Keep = test.keep
				cfg.Backups.Within = 5 * time.Minute
			}
			testcluster.Run(t, testcluster.Options{AdjustNode: adjust}, trial.run)
		})
	}
}

// A backupPlace is where a cluster stores its backups.
type backupPlace struct {
	settings func(dataDir string) config.Backup
	list     func() (paths []string)
	read     func(path string) []byte
}

func writeOnlyBucket(t *testing.T) backupPlace {
	store := bucket.Serve(t)
	store.Break("GetObject", bucket.Refused)
	store.Break("HeadObject", bucket.Refused)
	c := &config.Config{Backup: config.Backup{Dir: "s3://" + bucket.Name + "/kmsd"}}
	server.UseStore(c, store.URL, store)
	return backupPlace{settings: func(string) config.Backup { return c.Backup }, list: store.Keys, read: store.Object}
}

func separateDirectories(t *testing.T) backupPlace {
	root := memnet.TempDir(t)
	return backupPlace{
		settings: func(dataDir string) config.Backup {
			dir := filepath.Join(root, filepath.Base(filepath.Dir(dataDir)))
			check(t, os.MkdirAll(dir, 0o700))
			return config.Backup{Dir: dir}
		},
		list: func() []string {
			paths, err := filepath.Glob(filepath.Join(root, "*", "*.backup"))
			check(t, err)
			return paths
		},
		read: func(path string) []byte {
			content, err := os.ReadFile(path)
			check(t, err)
			return content
		},
	}
}

// An undoTrial creates and deletes aliases and parameters, and compares the backups with its own record of that.
type undoTrial struct {
	*testcluster.Cluster
	t        *testing.T
	random   *rand.Rand
	place    backupPlace
	keep     time.Duration
	busy     time.Duration // for so long, there are changes in every hour
	recovery age.Identity
	keyID    string
	live     []string // the names that exist, oldest first
	changes  []recordedChange
	opened   map[string]openedBackup // by path
}

// A recordedChange is the creation or deletion of an alias or a parameter.
type recordedChange struct {
	at      time.Time
	index   uint64
	name    string
	deletes bool
}

// An openedBackup describes the contents of a file.
type openedBackup struct {
	path    string
	made    time.Time
	index   uint64
	changes int // it has this many of the trial's changes
}

func (u *undoTrial) now() time.Time { return u.Nodes[0].Clock.Wall() }

// run begins with the busy period. Then bursts alternate with quiet periods.
func (u *undoTrial) run(t *testing.T, c *testcluster.Cluster) {
	u.t = t
	u.Cluster = c
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	identity, err := age.GenerateX25519Identity()
	check(t, err)
	u.recovery = identity
	c.Apply(fsm.SetRecovery{Recipient: identity.Recipient().String()})
	u.keyID = c.NewKey(c.Leader())
	u.pass(3 * time.Minute)
	began := u.now()
	for u.now().Sub(began) < time.Duration(sweep.Size(3, 20))*oneDay {
		for range 1 + u.random.IntN(2) {
			u.change()
			u.pass(3 * time.Minute)
		}
		longestPause := time.Hour
		if u.now().Sub(began) > u.busy && u.random.IntN(2) == 0 {
			longestPause = 14 * time.Hour
		}
		u.pass(time.Duration(u.random.Int64N(int64(longestPause))))
	}
}

// change creates or deletes something. Sometimes the leader then fails before it has made the backup.
func (u *undoTrial) change() {
	change := recordedChange{at: u.now(), deletes: u.random.IntN(5) < len(u.live)}
	if change.deletes {
		i := u.random.IntN(len(u.live))
		change.name = u.live[i]
		u.live = slices.Delete(u.live, i, i+1)
	} else {
		change.name = fmt.Sprint([]string{"alias/a", "p"}[u.random.IntN(2)], len(u.changes))
		u.live = append(u.live, change.name)
	}
	switch {
	case change.isAlias() && change.deletes:
		mustIn(u.t, u.Cluster, "kms", "DeleteAlias", obj{"AliasName": change.name})
	case change.isAlias():
		mustIn(u.t, u.Cluster, "kms", "CreateAlias", obj{"AliasName": change.name, "TargetKeyId": u.keyID})
	case change.deletes:
		mustIn(u.t, u.Cluster, "ssm", "DeleteParameter", obj{"Name": change.name})
	default:
		mustIn(u.t, u.Cluster, "ssm", "PutParameter", obj{"Name": change.name, "Type": "String", "Value": "v"})
	}
	leader := u.Leader()
	change.index = u.Nodes[leader].State().Index()
	u.changes = append(u.changes, change)
	if u.random.IntN(10) == 0 {
		u.StopAbruptly(leader)
		u.Leader()
		u.Start(leader)
		u.Ready()
	}
}

func (c recordedChange) isAlias() bool { return strings.HasPrefix(c.name, "alias/") }

// pass lets time pass, and checks the files until the nodes have made and deleted those that are due.
func (u *undoTrial) pass(d time.Duration) {
	const step = 55 * time.Minute // a node trusts its clock up to an hour past the cluster's time
	for ; d > 0; d -= step {
		u.skip(min(d, step))
	}
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(2 * time.Second) {
		files := u.files()
		for i := range u.changes {
			u.checkUndo(files, i)
			u.checkDeletedValue(files, i)
		}
		err := u.checkSettled(files)
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			u.t.Fatalf("at %v, %v: %q", u.now(), err, u.place.list())
		}
	}
}

// skip advances the clocks as if all machines were suspended, which saves days of heartbeats. A write that
// changes nothing then advances the cluster's time, as a running leader would have.
func (u *undoTrial) skip(d time.Duration) {
	synctest.Wait()
	u.Advance(d)
	for _, n := range u.Nodes {
		n.Clock.AddUptime(d)
	}
	time.Sleep(time.Second)
	u.Until("the cluster's time follows the clocks", func() bool {
		leader := u.Nodes[u.Leader()]
		now := u.now()
		cmd, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: now.UnixMilli()}, fsm.PruneAudit{})
		check(u.t, err)
		_, _, err = leader.Propose(u.t.Context(), cmd)
		return err == nil && now.Sub(leader.Clocks().State) < time.Second
	})
}

func (u *undoTrial) files() (files []openedBackup) {
	synctest.Wait()
	for _, path := range u.place.list() {
		if _, ok := u.opened[path]; !ok {
			u.opened[path] = u.open(path)
		}
		files = append(files, u.opened[path])
	}
	return files
}

// open decrypts a backup, and checks that it has exactly the aliases and parameters of its time.
func (u *undoTrial) open(path string) openedBackup {
	file, err := backup.Read(bytes.NewReader(u.place.read(path)))
	check(u.t, err)
	machine, _, err := file.Open(u.recovery)
	check(u.t, err)
	b := openedBackup{path: path, made: file.Header.Created, index: file.Header.Index}
	exists := map[string]bool{}
	for _, change := range u.changes {
		if change.index <= b.index {
			b.changes++
			exists[change.name] = !change.deletes
		}
	}
	for _, change := range u.changes {
		_, hasAlias := machine.View().Alias(testkit.Account, testkit.Region, change.name)
		_, hasParameter := machine.View().Parameter(fsm.ParameterID{Account: testkit.Account, Region: testkit.Region, Path: change.name})
		if has := hasAlias || hasParameter; has != exists[change.name] {
			u.t.Fatalf("%s has %s: %t, want %t", path, change.name, has, !has)
		}
	}
	return b
}

// checkUndo requires a backup from before change i that has all changes from more than about an hour earlier.
func (u *undoTrial) checkUndo(files []openedBackup, i int) {
	change := u.changes[i]
	needed := slices.IndexFunc(u.changes, func(c recordedChange) bool { return change.at.Sub(c.at) <= aboutAnHour })
	earliestBackup := u.changes[max(0, needed-1)].at.Add(-time.Minute)
	mayHaveExpired := u.now().Sub(earliestBackup) >= u.keep
	if u.now().Sub(change.at) >= oneDay-time.Second || mayHaveExpired {
		return
	}
	if !slices.ContainsFunc(files, func(b openedBackup) bool { return needed <= b.changes && b.changes <= i }) {
		u.t.Fatalf("at %v, no backup undoes %+v: %q", u.now(), change, u.place.list())
	}
}

// checkDeletedValue requires a backup with the parameter that change i deleted, if it had existed for about an hour.
func (u *undoTrial) checkDeletedValue(files []openedBackup, i int) {
	change := u.changes[i]
	created := slices.IndexFunc(u.changes, func(c recordedChange) bool { return c.name == change.name })
	since := u.changes[created].at
	if change.isAlias() || change.at.Sub(since) < aboutAnHour || u.now().Sub(since) >= u.keep {
		return
	}
	if !slices.ContainsFunc(files, func(b openedBackup) bool { return created < b.changes && b.changes <= i }) {
		u.t.Fatalf("at %v, no backup has the value of %+v: %q", u.now(), change, u.place.list())
	}
}

// checkSettled requires a backup of the current state, and a reason for each extra backup: it is the newest of its
// store or one of 25 hourly ones, or it has a deleted value. Only the newest file and three regular ones may outlast
// backup.keep.
func (u *undoTrial) checkSettled(files []openedBackup) error {
	state := u.Nodes[u.Leader()].State()
	recorded := state.View().Meta().BackupFiles()
	if state.ChangedSince(recorded.Counted.Backup.Index) {
		return errors.New("a change is in no backup")
	}
	hourly := map[string]int{} // by store
	oldRegular := 0
	for _, b := range files {
		isOld := u.now().Sub(b.made) > u.keep+time.Minute && filepath.Base(b.path) != recorded.Counted.Name
		switch {
		case !strings.Contains(b.path, "-extra-"):
			if isOld {
				oldRegular++
			}
		case isOld:
			return fmt.Errorf("%s has outlasted backup.keep", b.path)
		case recorded.Retains(b.index):
			if next := u.changes[b.changes]; next.isAlias() || !next.deletes {
				return fmt.Errorf("%s is retained, but the next change is %+v", b.path, next)
			}
		default:
			hourly[filepath.Dir(b.path)]++
		}
	}
	for store, count := range hourly {
		if count > 26 {
			return fmt.Errorf("%s has %d hourly backups", store, count)
		}
	}
	if oldRegular > 3 {
		return fmt.Errorf("%d regular backups have outlasted backup.keep", oldRegular)
	}
	return nil
}
