package commandtest

import (
	"encoding/json"
	"math"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/archives"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// forKeptBackups runs a parallel subtest for each archive that has a backup and answers about its audit logs.
func forKeptBackups(t *testing.T, test func(t *testing.T, name string)) {
	names := slices.DeleteFunc(archives.Archives(t), func(name string) bool { return archives.Describe(t, name).Backup == nil })
	if len(names) == 0 {
		t.Fatal("no archive has a backup")
	}
	forArchives(t, names, test)
}

// decodeResult checks that a command has succeeded, and decodes its output.
func decodeResult(t *testing.T, got result, into any) {
	t.Helper()
	if got.code != cli.ExitOK {
		t.Fatalf("got %+v", got)
	}
	if err := json.Unmarshal([]byte(got.out), into); err != nil {
		t.Fatalf("%v: %s", err, got.out)
	}
}

// TestKeptAuditLogs verifies and searches the logs, copies and index files of earlier versions.
func TestKeptAuditLogs(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	forKeptBackups(t, func(t *testing.T, name string) {
		c := archives.Unpack(t, name)
		for _, want := range c.Logs {
			got := archives.Log{Dir: want.Dir}
			decodeResult(t, runCLI(t, "audit", "verify", "--json", filepath.Join(c.Dir, want.Dir)), &got)
			if got != want {
				t.Errorf("audit verify: got %+v, want %+v", got, want)
			}
		}
		for _, want := range c.Searches {
			got := runCLI(t, append([]string{"audit", "search", filepath.Join(c.Dir, want.Dir), "--json", "--limit=0"}, want.Flags...)...)
			if found := archives.EventsIn(t, got.out); got.code != cli.ExitOK || found != want.Found {
				t.Errorf("audit search %q: exit code %d, %+v, want %+v\n%s", want.Flags, got.code, found, want.Found, got.err)
			}
		}
	})
}

// TestKeptBackups verifies the backups of earlier versions and makes new clusters from them.
func TestKeptBackups(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	forKeptBackups(t, func(t *testing.T, name string) {
		c := archives.Unpack(t, name)
		file, identity := filepath.Join(c.Dir, archives.BackupFile), "--recovery-identity="+filepath.Join(c.Dir, archives.IdentityFile)
		var got archives.Backup
		decodeResult(t, runCLI(t, "backup", "verify", "--json", file, identity), &got)
		if got != *c.Backup {
			t.Errorf("backup verify: got %+v, want %+v", got, *c.Backup)
		}

		time.Sleep(time.Until(c.Made.Add(time.Minute)))
		n := newSimulatedNode(t)
		var made struct{ NodeID string }
		decodeResult(t, runCLI(t, "init", "--json", "--config", n.config, "--from-backup", file, identity), &made)
		c.Nodes = []archives.Node{{ID: made.NodeID, Data: n.data, Seal: filepath.Join(n.dir, "seal.key")}}
		k := startKept(t, c)
		k.awaitVersion(fsm.NewestVersion)
		k.wantAnswers(c.Uses, false)
		k.wantObjects()
		k.wantAuthors()
		k.undoRetirements()
	})
}

// TestKeptBackupsRestore restores the backup of an earlier version into its own cluster, after the keys
// that decrypt the kept ciphertexts were disabled and the retirements were undone.
func TestKeptBackupsRestore(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	forKeptBackups(t, func(t *testing.T, name string) {
		k := openKept(t, name, func(made time.Time) time.Time { return made.Add(time.Minute) })
		k.undoRetirements()
		k.disableKeys()
		got := k.command(0, "restore", filepath.Join(k.kept.Dir, archives.BackupFile),
			"--recovery-identity", filepath.Join(k.kept.Dir, archives.IdentityFile), "--undo-revocations", "--yes")
		if got.code != cli.ExitOK {
			t.Fatalf("restore: %+v", got)
		}
		k.wantAnswers(k.kept.Uses, false)
		k.wantObjects()
		k.wantAuthors()
	})
}

// command runs a command against a member, retrying while the member is unavailable.
func (k *keptCluster) command(i int, args ...string) result {
	k.t.Helper()
	return (&testNode{machine: k.machine, data: k.kept.Nodes[i].Data}).ask(append(args, "--endpoint", k.Endpoint(i))...)
}

// disableKeys disables the operator account's keys that have decrypted something.
func (k *keptCluster) disableKeys() {
	k.t.Helper()
	disabled := map[string]bool{}
	for _, x := range k.kept.Uses {
		var answer struct{ KeyID string }
		if x.Operation != "Decrypt" || x.By != k.kept.Root || x.Status != http.StatusOK {
			continue
		}
		if err := json.Unmarshal([]byte(x.Answer), &answer); err != nil {
			k.t.Fatal(err)
		}
		if !disabled[answer.KeyID] {
			x.Operation, x.Body = "DisableKey", `{"KeyId":"`+answer.KeyID+`"}`
			if status, text := k.ask(0, &x); status != http.StatusOK {
				k.t.Fatalf("%v: %d %s", &x, status, text)
			}
		}
		disabled[answer.KeyID] = true
	}
	if len(disabled) == 0 {
		k.t.Fatal("no key was disabled")
	}
}

// wantUsage checks that every member reports the totals that the earlier version printed. It must
// run before any other calls.
//
// Each member first receives a call that fails. Once those are counted, all logs have been read to
// the end, so records that are counted twice would show up.
func (k *keptCluster) wantUsage() {
	k.t.Helper()
	for i := range k.Nodes {
		k.ask(i, &archives.Exchange{By: k.kept.Root, Service: "kms", Region: "us-east-1", Operation: "DescribeKey", Body: `{"KeyId":"alias/absent"}`})
	}
	want := k.kept.Usage
	for key := range k.Nodes[0].Cluster().State().EachKey() { // 6085827 charged for AWS managed keys, which are free
		i := slices.IndexFunc(want.Usage, func(u archives.UsageLine) bool { return u.KeyARN == key.ARN() })
		if i >= 0 && key.Manager == awstypes.ManagerAWS {
			want.Usage[i].KeyMonths = 0
		}
	}
	operator := k.Nodes[0].Cluster().Status().OperatorAccount
	keyless := slices.IndexFunc(want.Usage, func(u archives.UsageLine) bool { return u.AccountID == operator && u.KeyARN == "" })
	for i := range k.Nodes {
		var got archives.Usage
		until(k.t, "the new calls to be counted", func() bool {
			got = archives.Usage{}
			decodeResult(k.t, k.command(i, "usage", "--json", "--month", want.Month), &got)
			return plainRequests(&got) >= plainRequests(want)+len(k.Nodes)
		})
		if len(got.Usage) != len(want.Usage) {
			k.t.Fatalf("node %d: %d lines of usage, want %d", i, len(got.Usage), len(want.Usage))
		}
		for j, line := range got.Usage {
			if more := line.Requests.Plain - want.Usage[j].Requests.Plain; j == keyless && more <= k.sent {
				line.Requests.Plain -= max(more, 0)
			}
			if k.sameKeyMonths(line.KeyMonths, want.Usage[j].KeyMonths) {
				line.KeyMonths = want.Usage[j].KeyMonths
			}
			if line != want.Usage[j] {
				k.t.Errorf("node %d: usage %+v, want %+v", i, line, want.Usage[j])
			}
		}
	}
}

func plainRequests(u *archives.Usage) (n int) {
	for _, line := range u.Usage {
		n += line.Requests.Plain
	}
	return n
}

// sameKeyMonths compares key-months, allowing for a new hour that has begun since the cluster
// stopped. That hour is counted at most three times.
func (k *keptCluster) sameKeyMonths(got, want float64) bool {
	const rounding, threeHours = 1e-9, 3.0 / (28 * 24)
	if k.clock.Wall().Truncate(time.Hour).Equal(k.kept.Made.Truncate(time.Hour)) {
		return math.Abs(got-want) < rounding
	}
	return got > want-rounding && got < want+threeHours+rounding
}
