//go:build drill

package integration_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/wire/admin"
)

// startLinked starts the first of three members that each have a network namespace.
func startLinked(t *testing.T, mtu string) *deployment {
	newNetwork(t, 3)
	must(t, "connecting kmsd join to the members", 0, ip(nil, "addr add "+peerIP(200)+"/24 dev "+namePrefix+"br"))
	program, err := exec.LookPath("ip")
	must(t, "finding ip", program, err)
	f := newDeployment(t)
	for i := range 3 {
		must(t, "setting the bridge's MTU", 0, ip(nil, fmt.Sprint("link set ", namePrefix, "b", i+1, " mtu ", mtu)))
		must(t, "setting the member's MTU", 0, ip([]string{"-n", namespace(i)}, "link set peers mtu "+mtu))
		m := f.newMember()
		m.cluster = peerIP(i) + ":9500"
		m.api = clientIP(i) + ":9400"
		m.metrics = clientIP(i) + ":9600"
		m.wrapper = []string{program, "netns", "exec", namespace(i)}
		m.configure()
	}
	first := f.members[0]
	f.readInit(first.run("init", "--json"))
	first.launch()
	first.awaitReady()
	f.startApplication()
	return f
}

func (m *member) index() int { return slices.Index(m.f.members, m) }

// joinLinked adds the other two members, and waits until they vote.
func (f *deployment) joinLinked() {
	token := f.token("--uses", "2")
	for _, m := range f.members[1:] {
		f.ok(m.run("join", "--token", token, f.members[0].cluster))
		m.launch()
		m.awaitReady()
		m.id = m.nodeID()
		f.application().balance(m.api)
	}
	f.awaitVoters(3)
}

// These are queueing disciplines for shape.
const (
	slowUplink     = "tbf rate 2mbit burst 4k latency 200ms"
	noJumboPackets = "tbf rate 1gbit burst 8950 latency 200ms" // tbf drops packets above its burst size
	fastUplink     = "pfifo"
)

// shape sets how the member's packets to the others are queued.
func (m *member) shape(qdisc string) {
	m.f.t.Helper()
	args := strings.Fields("-n " + namespace(m.index()) + " qdisc replace dev peers root " + qdisc)
	if out, err := exec.Command("tc", args...).CombinedOutput(); err != nil {
		m.f.t.Fatalf("tc: %v: %s", err, out)
	}
}

// storeLargeSecrets creates secrets of 60 KB, all at once.
func (m *member) storeLargeSecrets(count int) {
	values := m.values()
	var clients sync.WaitGroup
	for range count {
		clients.Go(func() { values.createSecret(rand.Text(), strings.Repeat("x", 60_000), "") })
	}
	clients.Wait()
}

func (f *deployment) awaitAllHealthy() {
	f.t.Helper()
	poll(f.t, 5*pollInterval, "healthy members", func() bool {
		list := f.list()
		return len(list) == 3 && !slices.ContainsFunc(list, func(m listed) bool { return !m.Healthy })
	})
}

func TestDrillWrongMTU(t *testing.T) {
	f := startLinked(t, "9000")
	f.joinLinked()
	before := f.members[0].write(2)
	leader := f.leader()
	follower := f.followers(leader)[0]
	leader.shape(noJumboPackets)
	began := time.Now()
	var client sync.WaitGroup
	client.Go(func() { follower.storeLargeSecrets(1) })
	leader.awaitOutput("no write can commit", "doctor")
	client.Wait()
	during := follower.write(2)
	t.Logf("writes after %v", time.Since(began))
	if f.leader() == leader {
		t.Error("the leader has stayed")
	}
	leader.shape(fastUplink)

	// Now only one follower lacks a large entry.
	leader = f.leader()
	follower = f.followers(leader)[0]
	follower.stop()
	leader.storeLargeSecrets(1)
	leader.shape(noJumboPackets)
	follower.launch()
	follower.wantReported("heartbeats arrive, but log entries do not")
	leader.wantReported("2 of 3 voters are healthy")
	leader.shape(fastUplink)
	f.awaitAllHealthy()
	f.wantRecovered(before, during)
}

func TestDrillLeaderWithoutDescriptors(t *testing.T) {
	f := startDrill(t)
	before := f.members[0].write(2)
	leader := f.leader()
	follower := f.followers(leader)[0]
	pid := leader.Cmd.Process.Pid
	var limit unix.Rlimit
	must(t, "reading the limit", 0, unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &limit))
	must(t, "lowering the limit", 0, unix.Prlimit(pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: limit.Max}, nil))
	began := time.Now()
	follower.replace(follower.program)
	during := follower.write(2)
	t.Logf("writes after %v", time.Since(began))
	must(t, "raising the limit", 0, unix.Prlimit(pid, unix.RLIMIT_NOFILE, &limit, nil))
	f.awaitAllHealthy()
	f.wantRecovered(before, during)
}

func TestDrillSlowLinks(t *testing.T) {
	f := startLinked(t, "1500")
	first, second, third := f.members[0], f.members[1], f.members[2]
	ledger := first.write(2)
	first.storeLargeSecrets(70)
	f.rotateRoot() // it deletes the log, so new members need a snapshot
	for _, m := range f.members {
		m.shape(slowUplink)
	}
	step := func(name string, run func()) {
		term := f.leader().status().Term
		began := time.Now()
		run()
		ledger = append(ledger, third.write(1)...)
		f.awaitAllHealthy()
		elections := f.leader().status().Term - term
		t.Logf("%s: %v, %d elections", name, time.Since(began), elections)
		if elections > 1 {
			t.Errorf("%s: repeated elections", name)
		}
	}
	step("two snapshots", f.joinLinked)
	if count := strings.Count(third.Stderr.String(), "Installed remote snapshot"); count != 1 {
		t.Errorf("the member has installed %d snapshots, want 1", count)
	}
	step("forwarded writes, and their backlog", func() {
		third.stop()
		second.storeLargeSecrets(80)
		third.launch()
		third.awaitReady()
	})
	step("audit copies", func() { first.floodAuditLog(&ledger[0]) })
	for _, m := range f.members {
		m.shape(fastUplink)
	}
	f.wantRecovered(ledger)
}

// floodAuditLog writes 4 MB of audit records that compress badly, and waits until the others have copied them.
func (m *member) floodAuditLog(e *drillEntry) {
	t := m.f.t
	client := m.f.kms(m, e.inRegion)
	for range 1000 {
		noise := make([]byte, 2000)
		rand.Read(noise)
		in := &kms.EncryptInput{KeyId: &e.key, Plaintext: noise, EncryptionContext: map[string]string{"noise": fmt.Sprintf("%x", noise)}}
		out, err := client.Encrypt(t.Context(), in)
		must(t, "Encrypt", out, err)
	}
	var records uint64
	for _, file := range trailFiles(t, filepath.Join(m.data, "audit"), ".jsonl") {
		text, err := os.ReadFile(file)
		must(t, "reading the audit log", 0, err)
		records += uint64(bytes.Count(text, []byte("\n")))
	}
	if records < 1000 {
		t.Fatalf("the audit log has %d records", records)
	}
	isComplete := func(c admin.AuditCopy) bool { return c.MemberID == m.id && c.LastRecord >= records }
	poll(t, time.Second, "the copies of the audit log", func() bool {
		create(t, client)
		var list admin.ListMembersResponse
		m.mustAsk("/v1/members", &list)
		return !slices.ContainsFunc(list.Members, func(other admin.Member) bool {
			return other.MemberID != m.id && !slices.ContainsFunc(other.AuditCopies, isComplete)
		})
	})
}
