//go:build keep

package integration_test

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"github.com/kmsd/kmsd/test/kit/archives"
)

// fillAudit makes calls on the first node. Records that audit.keep deletes afterwards are counted
// only in usage.db.
func (k *keeper) fillAudit(calls int) {
	x := request(k.root, k.regions[0], "GenerateRandom", obj{"NumberOfBytes": 1})
	for range calls {
		k.asked = -1 // ask takes the next node
		k.ask(x)
	}
}

// backUp writes the archive's backup and recovery identity.
func (k *keeper) backUp() {
	m, path := k.f.members[0], filepath.Join(k.f.dir, archives.BackupFile)
	identity := filepath.Join(k.f.dir, archives.IdentityFile)
	must(k.t, "writing the recovery identity", 0, os.WriteFile(identity, []byte(k.f.root.RecoveryIdentity+"\n"), 0o600))
	k.f.ok(m.admin("backup", "create", "-o", path))
	k.f.json(m.local("backup", "verify", "--json", path, "--recovery-identity", identity), &k.c.Backup)
}

// logs returns the directories of a node's audit log and of its copies.
func (k *keeper) logs(m *member) []string {
	return append(m.files("audit"), m.files("audit/nodes/*")...)
}

// noteUsage waits until audit.keep has nothing left to do and all nodes have counted every call.
func (k *keeper) noteUsage() {
	for _, m := range k.f.members {
		for _, dir := range k.logs(m) {
			poll(k.t, pollInterval, dir+" to shrink", func() bool { return logSize(dir) <= 1<<20 })
		}
	}
	poll(k.t, 3*time.Second, "usage to settle", func() bool {
		settled := true
		for _, m := range k.f.members {
			var now *archives.Usage
			k.f.json(m.local("usage", "--json"), &now)
			settled = settled && reflect.DeepEqual(now, k.c.Usage)
			k.c.Usage = now
		}
		return settled
	})
}

func logSize(dir string) (size int64) {
	files, _ := filepath.Glob(filepath.Join(dir, "audit-*")) // the pattern is valid
	for _, name := range files {
		if info, err := os.Stat(name); err == nil { // or it was just compressed
			size += info.Size()
		}
	}
	return size
}

// noteAudit records what the program says about the audit logs of the stopped nodes.
func (k *keeper) noteAudit() {
	relative := func(path string) string {
		rel, err := filepath.Rel(k.f.dir, path)
		must(k.t, "finding "+path, rel, err)
		return rel
	}
	for _, m := range k.f.members {
		for _, dir := range k.logs(m) {
			log := archives.Log{Dir: relative(dir)}
			k.f.json(m.local("audit", "verify", "--json", dir), &log)
			k.c.Logs = append(k.c.Logs, log)
		}
	}
	m := k.f.members[len(k.f.members)-1]
	dir := k.logs(m)[0]
	for _, flags := range [][]string{
		{"--operation", "CreateKey"}, {"--key", "alias/kept/one"}, {"--principal", "reader"}, {"--account", tenant}, {"--refused"},
	} {
		r := m.local(slices.Concat([]string{"audit", "search", dir, "--json", "--limit=0"}, flags)...)
		k.f.ok(r)
		found := archives.EventsIn(k.t, r.stdout)
		if found.Count == 0 {
			k.t.Errorf("audit search %q finds nothing", flags)
		}
		k.c.Searches = append(k.c.Searches, archives.Search{Dir: relative(dir), Flags: flags, Found: found})
	}
}
