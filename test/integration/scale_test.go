//go:build scale

package integration_test

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// TestScale runs each operator command once against three nodes with KMSD_TEST_KEYS keys, checks its
// result and logs what it cost. Each step can be selected or skipped. It needs Linux.
func TestScale(t *testing.T) {
	keys, err := strconv.Atoi(cmp.Or(os.Getenv("KMSD_TEST_KEYS"), "100000"))
	if err != nil || keys < scaleSamples {
		t.Fatalf("KMSD_TEST_KEYS must be a number, at least %d", scaleSamples)
	}
	t.Setenv("GOGC", "") // the figures are those of kmsd's own setting
	c := &largeCluster{deployment: startThree(t, true)}
	c.measureNodes("the creation of "+strconv.Itoa(keys)+" keys", func() { c.fill(keys) })
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"status", c.showStatus},
		{"usage", c.countUsage},
		{"key-list", c.listKeys},
		{"audit-search", c.searchAudit},
		{"explain-who", c.explainWho},
		{"policy-review", c.reviewPolicies},
		{"backup-create", func() { c.backedUp() }},
		{"backup-verify", c.verifyBackup},
		{"backup-compare", c.compareSources},
		{"backup-doctor", c.proveRestore},
		{"init-from-backup", func() { c.cloned() }},
		{"restore-key", c.restoreKey},
		{"restore-all", c.restoreAndUndo},
		{"rotate-root", c.rotateRoot},
		{"join", c.joinNode},
		{"values", c.storeValues},
		{"recover", c.recoverNode}, // last, because it ends the cluster
	} {
		t.Run(step.name, func(sub *testing.T) {
			c.t = sub
			defer func() { c.t = t }()
			step.run()
		})
	}
}

// command runs a command on the first node, and logs what it cost there and on all nodes.
func (c *largeCluster) command(what string, args ...string) (r result) {
	c.t.Helper()
	c.measureNodes(what, func() { r = c.members[0].measured(what, args...) })
	return r
}

func (c *largeCluster) showStatus() {
	c.wantKeys(c.members[0], c.keys, c.ledger)
	var s status
	c.json(c.command("status", "status", "--json"), &s)
	if !s.Ready || s.AppliedIndex < uint64(c.keys) {
		c.t.Errorf("got %+v", s)
	}
	c.checkDigests()
}

func (c *largeCluster) countUsage() {
	var out struct {
		Usage   []struct{ Requests struct{ Plain int } }
		Missing []any
	}
	c.awaitLong("every CreateKey to be counted", func() bool { // requests are counted after the reply
		c.json(c.members[0].measured("usage --json", "usage", "--json", "--month", c.month), &out)
		requests := 0
		for _, u := range out.Usage {
			requests += u.Requests.Plain
		}
		return requests >= c.keys
	})
	if len(out.Missing) > 0 {
		c.t.Errorf("not counted: %+v", out.Missing)
	}
	if r := c.command("usage", "usage", "--month", c.month); strings.Count(r.stdout, c.root.AccountID) != 1 {
		c.t.Errorf("want one line for the account:\n%s", r.stdout)
	}
	r := c.command("usage --keys", "usage", "--keys", "--month", c.month)
	if got := strings.Count(r.stdout, ":key/"); got != c.keys {
		c.t.Errorf("usage --keys shows %d keys, want %d", got, c.keys)
	}
}

// listKeys gets first pages that each need every key, and then all pages.
func (c *largeCluster) listKeys() {
	region := strings.Split(c.ledger[0].arn, ":")[3]
	for _, step := range []struct {
		args string
		want int
	}{{"--limit=50", 50}, {"--limit=50 --sort=lastUsed", 50}, {"key-0", 1}, {"--state=Enabled --limit=50", 50}, {"--limit=0", c.keys}} {
		var out struct {
			Keys    []struct{}
			Partial bool
		}
		args := append([]string{"key", "list", "--json", "--region", region}, strings.Fields(step.args)...)
		c.json(c.command("key list "+step.args, args...), &out)
		if len(out.Keys) != step.want || out.Partial {
			c.t.Errorf("key list %s shows %d keys, want %d; partial: %t", step.args, len(out.Keys), step.want, out.Partial)
		}
	}
}

func (c *largeCluster) searchAudit() {
	m, first := c.members[0], c.ledger[0].arn
	search := func(args ...string) string {
		args = append(args, "--limit=0")
		return m.measured("audit search "+strings.Join(args, " "), append([]string{"audit", "search", filepath.Join(m.data, "audit")}, args...)...).stdout
	}
	for _, key := range []string{first, "alias/key-0"} {
		if found := search("--key", key, "--operation", "CreateKey"); !strings.Contains(found, first) {
			c.t.Errorf("the creation of %s is not found: %s", key, found)
		}
	}
	created := map[string]bool{} // a retried call has several records
	for line := range strings.Lines(search("--operation", "CreateKey")) {
		if _, id, ok := strings.Cut(line, ":key/"); ok {
			created[strings.Clone(id[:36])] = true
		}
	}
	if len(created) != c.keys {
		c.t.Errorf("the audit log shows the creation of %d keys, want %d", len(created), c.keys)
	}
}

func (c *largeCluster) explainWho() {
	r := c.command("explain --who", "explain", "--who", "kms:Decrypt", c.ledger[0].arn)
	if got := strings.Count(r.stdout, ":user/user-"); got != c.users {
		c.t.Errorf("%d users may decrypt, want %d", got, c.users)
	}
}

// reviewPolicies gives some keys a policy with a finding, and reviews the cluster and a backup of
// it.
func (c *largeCluster) reviewPolicies() {
	policy := `{"Version":"2012-10-17","Statement":[` +
		`{"Effect":"Allow","Principal":{"AWS":"` + c.root.AccountID + `"},"Action":"kms:*","Resource":"*"},` +
		`{"Effect":"Deny","Principal":"*","Action":"kms:EnableKeyRotation","Resource":"*",` +
		`"Condition":{"NumericGreaterThan":{"kms:RotationPeriodInDays":"100"}}}]}`
	client, affected := c.kms(c.members[0]), c.ledger[1:scaleSamples]
	for _, entry := range affected {
		_, err := client.PutKeyPolicy(c.t.Context(), &kms.PutKeyPolicyInput{KeyId: &entry.arn, Policy: &policy})
		must(c.t, "PutKeyPolicy", 0, err)
	}
	live := c.command("policy review", "policy", "review").stdout
	if got := strings.Count(live, ":key/"); got != len(affected) {
		c.t.Errorf("the review lists %d keys, want %d", got, len(affected))
	}
	b := c.createBackup("review.backup")
	offline := c.members[0].measured("policy review --backup", "policy", "review", "--backup", b.path, "--recovery-identity", c.identity())
	if offline.stdout != live {
		c.t.Errorf("the backup's review differs from the cluster's:\n%s", offline.stdout)
	}
}

// A largeBackup is a backup and what the cluster held when it was made.
type largeBackup struct {
	path   string
	keys   int
	ledger []ledgerEntry
}

func (c *largeCluster) createBackup(name string) *largeBackup {
	b := &largeBackup{filepath.Join(c.dir, name), c.keys, slices.Clone(c.ledger)}
	var header verified
	c.json(c.command("backup create", "backup", "create", "--json", "-o", b.path), &header)
	if header.Keys != c.keys {
		c.t.Errorf("the backup holds %d keys, want %d", header.Keys, c.keys)
	}
	info, err := os.Stat(b.path)
	must(c.t, "reading the backup's size", info, err)
	c.t.Logf("the backup has %.1f MB", float64(info.Size())/1e6)
	return b
}

// backedUp returns the backup of the filled cluster.
func (c *largeCluster) backedUp() *largeBackup {
	if c.backup == nil {
		c.backup = c.createBackup("filled.backup")
	}
	return c.backup
}

func (c *largeCluster) verifyBackup() {
	b := c.backedUp()
	var v verified
	c.json(c.members[0].measured("backup verify", "backup", "verify", "--json", b.path, "--recovery-identity", c.identity()), &v)
	if v.Keys != b.keys || v.Materials != b.keys {
		c.t.Errorf("got %+v, want %d keys and materials", v, b.keys)
	}
}

// compareSources checks that a comparison takes at most three times the time and memory of verifying a
// backup. It compares that backup, the Raft files of a stopped node, and its whole directory, for which
// the cluster also verifies its audit logs.
func (c *largeCluster) compareSources() {
	file, m, stopped := c.backedUp().path, c.members[0], c.members[2]
	must(c.t, "stopping "+stopped.name, 0, stopped.Stop())
	c.leader()
	_, verify := m.costOf("backup verify", "backup", "verify", file, "--recovery-identity", c.identity())
	for _, source := range []string{file, filepath.Join(stopped.data, "raft"), stopped.data} {
		what := "backup compare " + filepath.Base(source)
		var compare commandCost
		c.measureNodes(what, func() {
			_, compare = m.costOf(what, "backup", "compare", source, "--recovery-identity", c.identity())
		})
		if compare.elapsed > 3*verify.elapsed || compare.peakMB > 3*verify.peakMB {
			c.t.Errorf("%s costs %+v, more than three times the %+v of verify", what, compare, verify)
		}
	}
	stopped.measuredStart("a restart")
}

func (c *largeCluster) proveRestore() {
	b := c.backedUp()
	var report struct{ Restore struct{ Keys int } }
	c.json(c.members[0].measured("doctor", "doctor", "--json", "--backup", b.path, "--recovery-identity", c.identity()), &report)
	if report.Restore.Keys != b.keys {
		c.t.Errorf("got %+v, want %d keys", report, b.keys)
	}
}

// cloned returns a new cluster of one node, made from the backup. The node is stopped.
func (c *largeCluster) cloned() *deployment {
	if c.clone != nil {
		c.clone.t = c.t
		return c.clone
	}
	b := c.backedUp()
	clone := newDeployment(c.ports) // it outlives the step
	clone.t, clone.region, clone.root = c.t, c.region, c.root
	c.ports.Cleanup(func() { clone.t = c.ports })
	m := clone.newMember()
	clone.readInit(m.measured("init --from-backup", "init", "--json", "--from-backup", b.path, "--recovery-identity", c.identity()))
	m.measuredStart("the first start")
	defer clone.end()
	clone.wantKeys(m, b.keys, b.ledger)
	c.clone = clone
	return clone
}

// restoreKey restores into the clone, which lacks newer keys: deleting a key would take seven days.
func (c *largeCluster) restoreKey() {
	clone := c.cloned()
	entry := c.addKey()
	newer := c.createBackup("newer.backup")
	m := clone.members[0]
	m.measuredStart("a restart")
	defer clone.end()
	clone.measureNodes("restore --key", func() {
		m.measured("restore --key", "restore", newer.path, "--key", entry.arn, "--recovery-identity", c.identity(), "--yes")
	})
	_, err := clone.kms(m).EnableKey(c.t.Context(), &kms.EnableKeyInput{KeyId: &entry.arn})
	must(c.t, "EnableKey", 0, err)
	clone.wantKeys(m, c.backup.keys+1, []ledgerEntry{entry})
}

func (c *largeCluster) restoreAndUndo() {
	b := c.backedUp()
	c.addKey()
	c.restoreAll("restore", b, "--remove-newer")
	saved, err := filepath.Glob(filepath.Join(c.dir, "before-restore-*.backup"))
	if err != nil || len(saved) != 1 {
		c.t.Fatalf("want one undo file, got %v, %v", saved, err)
	}
	c.restoreAll("undo", &largeBackup{saved[0], c.keys, c.ledger}, "--remove-newer", "--undo-revocations")
	c.restoreAll("restore --keep-newer", &largeBackup{b.path, c.keys, b.ledger}, "--keep-newer")
	for _, newer := range c.ledger[len(b.ledger):] {
		_, err = c.kms(c.members[0]).EnableKey(c.t.Context(), &kms.EnableKeyInput{KeyId: &newer.arn})
		must(c.t, "enabling a kept key", 0, err)
	}
	c.wantKeys(c.members[0], c.keys, c.ledger)
}

// restoreAll restores a backup while a client writes, and checks every node.
func (c *largeCluster) restoreAll(what string, b *largeBackup, flags ...string) {
	t, client := c.t, c.kms(c.members[1])
	var longest time.Duration
	writes := 0
	write := func() {
		began := time.Now()
		_, err := client.UpdateKeyDescription(t.Context(), &kms.UpdateKeyDescriptionInput{KeyId: &b.ledger[0].arn, Description: &what})
		if err != nil {
			t.Errorf("a write during the %s: %v", what, err)
		}
		longest, writes = max(longest, time.Since(began)), writes+1
	}
	write() // opens the connection, which is not to be measured
	longest = 0
	stop := sampleUntilStopped(write)
	defer stop()
	c.command(what, append([]string{"restore", b.path, "--recovery-identity", c.identity(), "--yes"}, flags...)...)
	stop()
	t.Logf("the longest of %d writes during the %s took %v", writes, what, longest.Round(time.Millisecond))
	for _, m := range c.alive() {
		c.wantKeys(m, b.keys, b.ledger)
	}
	c.checkDigests()
}

func (c *largeCluster) rotateRoot() {
	old := c.members[0].root().RootKeyID
	c.measureNodes("rotate-root, until the old key is gone", func() {
		c.members[0].measured("rotate-root", "rotate-root")
		for _, m := range c.alive() {
			c.awaitLong(m.name+" to have only the new root key", func() bool { return m.hasNewRoot(old) })
		}
	})
	m := c.members[2]
	must(c.t, "stopping "+m.name, 0, m.Stop())
	m.measuredStart("a restart")
	c.wantKeys(m, c.keys, c.ledger)
}

func (c *largeCluster) joinNode() {
	token := c.token()
	m := c.newMember()
	c.measureNodes("the join", func() {
		m.measured("join", "join", "--token", token, c.members[0].cluster)
		m.measuredStart("the new node's start")
	})
	c.wantKeys(m, c.keys, c.ledger)
	c.checkDigests()
}

func (c *largeCluster) recoverNode() {
	c.checkDigests()
	for _, m := range c.alive() {
		m.crash()
	}
	m := c.members[0]
	var made initOutput
	c.json(m.measured("recover", "recover", "--yes", "--json"), &made)
	ca, err := os.ReadFile(made.APICAFile)
	must(c.t, "reading the API CA", ca, err)
	c.trusted.AppendCertsFromPEM(ca)
	m.measuredStart("the first start")
	c.wantKeys(m, c.keys, c.ledger)
}
