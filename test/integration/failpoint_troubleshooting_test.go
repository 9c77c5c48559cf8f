//go:build failpoint

package integration_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
)

// TestTroubleshooting causes the disk, clock, seal and certificate failures of
// docs/operate/troubleshooting.md in one cluster under load, and applies the documented remedies.
func TestTroubleshooting(t *testing.T) {
	t.Parallel()
	f := startThree(t, true)
	for _, m := range f.members {
		m.enableFaults()
	}
	tr := f.startTraffic()
	for _, failure := range []struct {
		name string
		of   func(*deployment)
	}{
		{"wrong clock", (*deployment).wrongClock},
		{"hanging disk", (*deployment).hangingDisk},
		{"damaged log", (*deployment).damagedLog},
		{"older image", (*deployment).olderImage},
		{"missing seal", (*deployment).missingSeal},
	} {
		failure.of(f)
		if t.Failed() {
			t.Fatal("the failure was: ", failure.name)
		}
		poll(t, pollInterval, "all to vote after: "+failure.name, func() bool { return f.voters() == 3 && f.healthy() == 3 })
		tr.awaitMore(20)
	}
	tr.end()
	for _, m := range f.alive() {
		tr.checkMember(m)
	}
	f.checkDigests()
	f.endedCertificate()
	f.mostClocks()
}

// enableFaults starts the member again on a machine that the test can change.
func (m *member) enableFaults() {
	t := m.f.t
	t.Helper()
	must(t, "making the machine", 0, os.MkdirAll(m.machine(""), 0o700))
	m.env = append(m.env, "KMSD_FAILPOINT_MACHINE="+m.machine(""))
	m.again()
}

func (m *member) machine(file string) string { return filepath.Join(m.dir, "machine", file) }

// again restarts the member.
func (m *member) again() {
	m.f.t.Helper()
	must(m.f.t, "stopping "+m.name, 0, m.Stop())
	m.launch()
	m.awaitReady()
}

// setFault changes the member's machine. See package internal/sys/failpoint.
func (m *member) setFault(what, value string) {
	m.f.t.Helper()
	next := m.machine("next")
	must(m.f.t, "writing "+what, 0, os.WriteFile(next, []byte(value), 0o600))
	must(m.f.t, "changing "+what, 0, os.Rename(next, m.machine(what)))
}

// wrongClock skews the leader's clock. The node stops leading and serving until the clock is
// corrected.
func (f *deployment) wrongClock() {
	f.t.Helper()
	m := f.leader()
	_, earlier := m.loggedOutages()
	m.setFault("clock", "1 90s")
	m.awaitUnready("the wall clock differs")
	poll(f.t, pollInterval, "another leader", func() bool { return f.leader() != m })
	poll(f.t, pollInterval, "the members to say what is wrong with "+m.name, func() bool {
		r := f.leader().local("members")
		return strings.Contains(r.stdout, m.cluster+" is not ready: the wall clock differs") && strings.Contains(r.stdout, "2 of 3 voters are healthy")
	})
	poll(f.t, pollInterval, m.name+" to log that it is not ready", func() bool {
		begun, ended := m.loggedOutages()
		return begun == ended+1
	})
	m.setFault("clock", "1 0s")
	m.awaitReady()
	poll(f.t, pollInterval, m.name+" to log that it is ready again", func() bool {
		begun, ended := m.loggedOutages()
		return begun == ended && ended > earlier
	})
}

// loggedOutages returns how often the member has logged that it is not ready, and that it is ready
// again. A busy machine can cause an outage at any time.
func (m *member) loggedOutages() (begun, ended int) {
	log := m.Stderr.String()
	return strings.Count(log, `msg="node not ready any more"`), strings.Count(log, `msg="node ready again"`)
}

// hangingDisk makes the leader exit because its disk hangs. The disk is then replaced.
func (f *deployment) hangingDisk() {
	f.t.Helper()
	m := f.leader()
	m.setFault("disk", "1m")
	m.exitsWith(codeRestart)
	m.setFault("disk", "0s")
	f.leader().remove(m)
	must(f.t, "emptying the directory", 0, os.RemoveAll(m.data))
	f.ok(m.run("join", "--token", f.token(), f.alive()[0].cluster))
	m.launch()
	m.awaitReady()
	m.id = m.nodeID()
}

// damagedLog starts a follower with an unreadable log. It receives the whole state again.
func (f *deployment) damagedLog() {
	f.t.Helper()
	m := f.followers(f.leader())[0]
	must(f.t, "stopping "+m.name, 0, m.Stop())
	log := filepath.Join(m.data, "raft", "raft.db")
	text, err := os.ReadFile(log)
	must(f.t, "reading the log", 0, err)
	for i := range text {
		text[i] ^= 0xff
	}
	must(f.t, "damaging the log", 0, os.WriteFile(log, text, 0o600))
	m.launch()
	m.awaitReady()
	m.wantResync()
}

// olderImage rolls back a follower's disk. The other nodes detect the rollback.
func (f *deployment) olderImage() {
	f.t.Helper()
	m := f.followers(f.leader())[0]
	must(f.t, "stopping "+m.name, 0, m.Stop())
	image := filepath.Join(m.dir, "image")
	text, err := exec.Command("cp", "-a", m.data, image).CombinedOutput()
	must(f.t, "copying the directory: "+string(text), 0, err)
	m.launch()
	m.awaitReady()
	create(f.t, f.kms(m, func(o *kms.Options) { o.Region = newRegion() })) // the traffic counts the keys of its Region
	must(f.t, "stopping "+m.name, 0, m.Stop())
	must(f.t, "removing the directory", 0, os.RemoveAll(m.data))
	must(f.t, "setting the disk back", 0, os.Rename(image, m.data))
	m.launch()
	m.exitsWith(codeRestart)
	m.launch()
	m.awaitReady()
	m.wantResync()
}

func (m *member) wantResync() {
	m.f.t.Helper()
	if !strings.Contains(m.Stderr.String(), "this node is resyncing from the leader") {
		m.f.t.Errorf("%s does not say that it gets the whole state:\n%s", m.name, m.Tail())
	}
}

// missingSeal temporarily removes a seal's key.
func (f *deployment) missingSeal() {
	f.t.Helper()
	m := f.followers(f.leader())[0]
	must(f.t, "taking the seal's key away", 0, os.Rename(m.seal, m.seal+".away"))
	poll(f.t, pollInterval, "a warning before the next start", func() bool {
		return strings.Contains(m.local("status").stdout, "this node would fail to start again")
	})
	must(f.t, "stopping "+m.name, 0, m.Stop())
	if r := m.run("server"); r.code == 0 || !strings.Contains(r.stderr, m.seal) {
		f.t.Errorf("without the seal's key: got %+v", r)
	}
	must(f.t, "bringing the seal's key", 0, os.Rename(m.seal+".away", m.seal))
	m.launch()
	m.awaitReady()
}

// endedCertificate gives a member an API certificate that has expired, and then a valid one.
func (f *deployment) endedCertificate() {
	t := f.t
	t.Helper()
	m := f.members[0]
	cert, key := filepath.Join(m.dir, "api.crt"), filepath.Join(m.dir, "api.key")
	issue := func(ends time.Time) {
		private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		must(t, "making a key", private, err)
		template := &x509.Certificate{
			SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "kms"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
			NotBefore: ends.AddDate(0, 0, -90), NotAfter: ends, IsCA: true, BasicConstraintsValid: true,
		}
		der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
		must(t, "making a certificate", der, err)
		secret, err := x509.MarshalPKCS8PrivateKey(private)
		must(t, "writing the key", secret, err)
		chain := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		must(t, "writing the key", 0, os.WriteFile(key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), 0o600))
		must(t, "writing the certificate", 0, os.WriteFile(cert, chain, 0o600))
		f.trusted.AppendCertsFromPEM(chain)
	}
	issue(time.Now().Add(-time.Hour))
	must(t, "stopping "+m.name, 0, m.Stop())
	m.env = append(m.env, "KMSD_TLS_CERT="+cert, "KMSD_TLS_KEY="+key)
	m.launch()
	poll(t, pollInterval, m.name+" to serve with an old certificate", func() bool { s, ok := m.tryStatus(); return ok && s.Ready })
	if _, err := f.kms(m, once).ListKeys(t.Context(), &kms.ListKeysInput{}); err == nil || !strings.Contains(err.Error(), "expired") {
		t.Errorf("with an old certificate clients get %v", err)
	}
	issue(time.Now().Add(24 * time.Hour))
	m.awaitReady() // it notices the new certificate automatically
	if r := m.local("status"); !strings.Contains(r.stdout, "the API certificate expires at ") {
		t.Errorf("a day before the end of the certificate, status says\n%s", r.stdout)
	}
}

// mostClocks schedules two keys for deletion and moves one clock after another eight days ahead. No
// key is deleted until a majority of the clocks is ahead and the operator has accepted the jump. Then the
// key whose deletion was not canceled is deleted. The clocks are corrected, and the time is repaired.
func (f *deployment) mostClocks() {
	t := f.t
	t.Helper()
	client := f.kms(f.members[0])
	gone, _ := create(t, client)
	kept, _ := create(t, client)
	for _, id := range []string{gone, kept} {
		_, err := client.ScheduleKeyDeletion(t.Context(), &kms.ScheduleKeyDeletionInput{KeyId: &id, PendingWindowInDays: aws.Int32(7)})
		must(t, "ScheduleKeyDeletion", 0, err)
	}
	const ahead = 8 * 24 * time.Hour
	later := fmt.Sprint("1 ", ahead)
	f.members[0].setFault("clock", later)
	f.members[0].awaitUnready("the wall clock differs")
	client = f.kms(f.members[2])
	got, err := client.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: &gone})
	must(t, "DescribeKey", 0, err)
	if got.KeyMetadata.KeyState != types.KeyStatePendingDeletion {
		t.Errorf("while most clocks are behind, the key is %s", got.KeyMetadata.KeyState)
	}
	_, err = client.CancelKeyDeletion(t.Context(), &kms.CancelKeyDeletionInput{KeyId: &kept})
	must(t, "CancelKeyDeletion", 0, err)

	f.members[1].setFault("clock", later)
	f.members[2].awaitUnready("the wall clock differs")
	client = f.kms(f.members[1], func(o *kms.Options) { o.HTTPSignerV4 = lateSigner{v4.NewSigner(), ahead} })
	f.members[1].awaitReady()
	create(t, client)
	if r := f.members[1].admin("resume"); r.code == 0 || !strings.Contains(r.stderr, "DeleteKey") || !strings.Contains(r.stderr, gone) {
		t.Fatalf("the preview of kmsd resume: got %+v", r)
	}
	f.ok(f.members[1].admin("resume", "--yes"))
	poll(t, pollInterval, "a key to be deleted early", func() bool {
		create(t, client) // a write makes the leader check for scheduled work
		_, err := client.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: &gone})
		return typed[*types.NotFoundException](err)
	})
	f.members[2].setFault("clock", later)
	for _, m := range f.members {
		m.awaitReady()
	}
	_, err = client.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: &kept})
	must(t, "looking for the key that was kept", 0, err)

	for _, m := range f.members {
		m.setFault("clock", "1 0s")
	}
	asksForRepair := func() bool { return strings.Contains(f.members[1].admin("status").stdout, "kmsd repair-time") }
	poll(t, pollInterval, "a warning", asksForRepair)
	poll(t, pollInterval, "the repair", func() bool { return f.members[1].admin("repair-time", "--yes").code == 0 && !asksForRepair() })
}

// A lateSigner signs requests as a client does whose clock is ahead.
type lateSigner struct {
	*v4.Signer
	by time.Duration
}

func (s lateSigner) SignHTTP(ctx context.Context, c aws.Credentials, r *http.Request, hash, service, region string, t time.Time, options ...func(*v4.SignerOptions)) error {
	return s.Signer.SignHTTP(ctx, c, r, hash, service, region, t.Add(s.by), options...)
}

// TestDamagedFiles corrupts the newest snapshot of a single node, which is harmless, and removes
// its log, after which it refuses to start.
func TestDamagedFiles(t *testing.T) {
	t.Parallel()
	f := startFast(t)
	m := f.members[0]
	m.env = []string{snapshots}
	m.again()
	var keys []string
	poll(t, pollInterval, "two snapshots", func() bool {
		keys = m.make(keys)
		return len(m.snapshots()) == 2
	})
	must(t, "stopping the node", 0, m.Stop())
	states := m.files("raft/snapshots/*/state.bin") // their names are in order
	must(t, "damaging the newest snapshot", 0, os.Truncate(states[len(states)-1], 100))
	m.launch()
	m.awaitReady()
	m.checkKeys(keys)
	must(t, "stopping the node", 0, m.Stop())

	log := filepath.Join(m.data, "raft", "raft.db")
	must(t, "taking the log away", 0, os.Rename(log, log+".away"))
	if r := m.run("server"); r.code == 0 || !strings.Contains(r.stderr, "do not change the directory") {
		t.Errorf("without its log: got %+v", r)
	}
	must(t, "bringing the log back", 0, os.Rename(log+".away", log))
	m.launch()
	m.awaitReady()
	m.checkKeys(keys)
}
