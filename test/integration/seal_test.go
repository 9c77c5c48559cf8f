package integration_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// credential gives the member a credential as systemd does: a file in a directory that a
// variable names.
func (m *member) credential(name string, content []byte) {
	m.f.t.Helper()
	dir := m.f.t.TempDir()
	must(m.f.t, "writing the credential", 0, os.WriteFile(filepath.Join(dir, name), content, 0o440))
	m.env = []string{"KMSD_SEAL=credential:" + name, "CREDENTIALS_DIRECTORY=" + dir}
}

// TestCredentialSeal creates a cluster with a key from a systemd credential, and moves a node from
// a key file to such a key.
func TestCredentialSeal(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := newDeployment(t)
	first := f.newMember()
	first.credential("kmsd-seal", []byte("0123456789abcdef0123456789ABCDEF"))
	f.readInit(first.run("init", "--json"))
	first.launch()
	first.awaitReady()
	if _, err := os.Stat(first.seal); !os.IsNotExist(err) {
		t.Errorf("a key file was made, too: %v", err)
	}

	second := f.join(f.token())
	must(t, "stopping the second node", 0, second.Stop())
	key, err := os.ReadFile(second.seal)
	must(t, "reading its key file", 0, err)
	must(t, "removing its key file", 0, os.Remove(second.seal))
	second.credential("kmsd-seal", key)
	second.launch()
	second.awaitReady()
	must(t, "stopping the second node", 0, second.Stop())

	second.env = second.env[:1]
	r := second.run("server")
	if r.code == 0 || !strings.Contains(r.stderr, "LoadCredentialEncrypted=kmsd-seal:") {
		t.Errorf("without credentials: got %+v", r)
	}
}

// TestPassphraseSeal passes a node its passphrase through a pipe.
func TestPassphraseSeal(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := newDeployment(t)
	f.program = fastBinary // for scrypt
	m := f.newMember()
	pipe := filepath.Join(m.dir, "pipe")
	must(t, "making a pipe", 0, syscall.Mkfifo(pipe, 0o600))
	say := func(text string) {
		go func() { _ = os.WriteFile(pipe, []byte(text+"\n"), 0) }() // once somebody reads
	}
	m.env = []string{"KMSD_SEAL=passphrase:" + pipe}
	say("correct horse battery staple")
	f.readInit(m.run("init", "--json"))
	say("correct horse battery staple")
	m.launch()
	m.awaitReady()
	must(t, "stopping the node", 0, m.Stop())

	say("wrong horse battery staple")
	if r := m.run("server"); r.code != 1 || !strings.Contains(r.stderr, "wrong passphrase") || strings.Contains(r.stderr, "horse") {
		t.Errorf("with another passphrase: got %+v", r)
	}
	m.launch()
	poll(t, pollInterval, "the node to wait for its passphrase", func() bool { return strings.Contains(m.Stderr.String(), "opening the seal") })
	must(t, "stopping a node that waits for its passphrase", 0, m.Stop())
}

// A sealKMS is a cluster whose KMS key is the seal of other nodes. It can be stopped and restarted
// at the same address.
type sealKMS struct {
	*cluster
	t    *testing.T
	args []string
	key  string // its ARN
}

func newSealKMS(t *testing.T) *sealKMS {
	t.Helper()
	k := &sealKMS{t: t, args: []string{"--nodes", "1", "--listen", testport.Addr(t), "--data", filepath.Join(t.TempDir(), "data")}}
	k.start()
	_, k.key = create(t, k.client())
	return k
}

func (k *sealKMS) start() { k.cluster = startCluster(k.t, nil, k.args...) }

func (k *sealKMS) client() *kms.Client { return k.kms(0, k.region) }

// seals configures the member to use the KMS cluster's key as its seal. The member contacts only the
// KMS cluster, even for credentials.
func (k *sealKMS) seals(m *member) {
	m.env = []string{
		"KMSD_SEAL=awskms:" + k.key, "AWS_ENDPOINT_URL_KMS=" + k.nodes[0].endpoint,
		"AWS_ACCESS_KEY_ID=" + k.accessKey, "AWS_SECRET_ACCESS_KEY=" + k.secretKey,
		"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=/dev/null", "AWS_SHARED_CREDENTIALS_FILE=/dev/null",
	}
}

// waitsForSeal waits until a starting member has logged the given number of times that its seal's
// service failed, with the reason why.
func (m *member) waitsForSeal(times int, why string) {
	m.f.t.Helper()
	poll(m.f.t, pollInterval, m.name+" to wait for its seal", func() bool {
		if !m.runs() {
			m.f.t.Fatalf("%s exited instead of waiting: %v\n%s", m.name, m.Err, m.Tail())
		}
		said := 0
		for line := range strings.Lines(m.Stderr.String()) {
			if strings.Contains(line, "the node waits for its seal") && strings.Contains(line, why) {
				said++
			}
		}
		return said >= times
	})
}

// TestKMSSeal creates and joins nodes that are sealed with another cluster's key. They wait while
// that cluster is down or refuses, and then unseal automatically.
func TestKMSSeal(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	k := newSealKMS(t)
	f := newDeployment(t)
	first := f.newMember()
	k.seals(first)
	f.readInit(first.run("init", "--json"))
	first.launch()
	first.awaitReady()

	second := f.newMember()
	k.seals(second)
	f.ok(second.run("join", "--token", f.token(), first.cluster))
	second.launch()
	second.awaitReady()
	must(t, "stopping the second node", 0, second.Stop())

	must(t, "stopping the other cluster", 0, k.Stop())
	second.launch()
	second.waitsForSeal(2, "connection refused")
	if conn, err := net.Dial("tcp", second.api); err == nil {
		conn.Close()
		t.Error("a node that waits for its seal takes connections")
	}
	if r := runOnce(t, binary, nil, "status", "--data", second.data); r.code != 1 || !strings.Contains(r.stderr, "the node waits for its seal: ") {
		t.Errorf("kmsd status of a node that waits for its seal: got %+v", r)
	}
	k.start()
	second.awaitReady()
	if s := second.status(); !s.Ready {
		t.Errorf("after its seal was opened, the node tells %+v", s)
	}
	must(t, "stopping the second node", 0, second.Stop())

	_, err := k.client().DisableKey(t.Context(), &kms.DisableKeyInput{KeyId: &k.key})
	must(t, "disabling the seal's key", 0, err)
	if r := second.run("config", "check"); r.code != 1 || !strings.Contains(r.stderr, "DisabledException") {
		t.Errorf("config check with a disabled key: got %+v", r)
	}
	second.launch()
	second.waitsForSeal(1, "DisabledException")
	must(t, "stopping a node that waits", 0, second.Stop())
	_, err = k.client().EnableKey(t.Context(), &kms.EnableKeyInput{KeyId: &k.key})
	must(t, "enabling the seal's key", 0, err)
	second.launch()
	second.awaitReady()

	_, k.key = create(t, k.client())
	k.seals(first)
	must(t, "stopping the first node", 0, first.Stop())
	if r := first.run("server"); r.code != 1 || !strings.Contains(r.stderr, "another KMS key") {
		t.Errorf("with another key: got %+v", r)
	}
}

// profile is the KMS cluster's part of a configuration file of AWS's tools.
func (k *sealKMS) profile(name, settings string) string {
	return fmt.Sprintf("[profile %s]\naws_access_key_id = %s\naws_secret_access_key = %s\n%s\n", name, k.accessKey, k.secretKey, settings)
}

// TestTwoKMSSeals creates a node with two seals, at two endpoints and with two credentials.
func TestTwoKMSSeals(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	one, two := newSealKMS(t), newSealKMS(t)
	f := newDeployment(t)
	m := f.newMember()
	file := filepath.Join(m.dir, "aws.conf")
	must(t, "writing the profiles", 0, os.WriteFile(file, []byte(one.profile("one", "endpoint_url = "+one.nodes[0].endpoint)+
		two.profile("two", "services = of-two\n[services of-two]\nkms =\n  endpoint_url = "+two.nodes[0].endpoint)), 0o600))
	m.env = []string{
		"KMSD_SEAL=awskms:" + one.key + "?profile=one", "KMSD_SEAL_SPARE=awskms:" + two.key + "?profile=two",
		"AWS_CONFIG_FILE=" + file, "AWS_SHARED_CREDENTIALS_FILE=/dev/null", "AWS_EC2_METADATA_DISABLED=true",
		"HTTPS_PROXY=http://" + testport.Addr(t), // nothing leaves the machine, whatever the profiles say
	}
	f.readInit(m.run("init", "--json")) // which asks both
	must(t, "stopping the first cluster", 0, one.Stop())
	m.launch()
	m.awaitReady()
	if !strings.Contains(m.Stderr.String(), "a seal does not open this node, another does") {
		t.Errorf("with the first seal unreachable, the node says\n%s", m.Tail())
	}
}

// set overrides the seals in the member's configuration file, and gives it the settings to call the
// KMS cluster.
func (m *member) set(k *sealKMS, seals ...string) {
	k.seals(m)
	m.env = append(m.env[1:], seals...)
}

// TestSealChange moves a running node from its key file to another cluster's key and a spare key
// file. The old seal works until the new ones have unsealed the node.
func TestSealChange(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	k := newSealKMS(t)
	f := startOne(t)
	m := f.members[0]
	spare := filepath.Join(m.dir, "keys", "spare.key")
	m.set(k)
	r := m.run("seal", "change", "--to", "awskms:"+k.key, "--to", "file:"+spare)
	f.ok(r)
	if want := "\nseal: awskms:" + k.key + "\nseal-spare: file:" + spare + "\n"; !strings.Contains(r.stdout, want) {
		t.Errorf("got %q, want the settings %q", r.stdout, want)
	}
	restart := func() {
		t.Helper()
		must(t, "stopping the node", 0, m.Stop())
		m.launch()
		m.awaitReady()
	}
	for range 2 {
		restart()
		if !strings.Contains(m.Stderr.String(), "put the new seal in its settings") {
			t.Errorf("started with the old seal, the node says\n%s", m.Tail())
		}
	}

	must(t, "stopping the other cluster", 0, k.Stop())
	m.set(k, "KMSD_SEAL=awskms:"+k.key, "KMSD_SEAL_SPARE=file:"+spare)
	restart()
	if !strings.Contains(m.Stderr.String(), "a seal does not open this node, another does") {
		t.Errorf("with the first seal unreachable, the node says\n%s", m.Tail())
	}
	if r := m.local("status"); !strings.Contains(r.stdout, "its awskms seal did not open it") {
		t.Errorf("with the first seal unreachable, the status is\n%s", r.stdout)
	}
	k.start()
	m.set(k, "KMSD_SEAL=awskms:"+k.key)
	restart()

	must(t, "stopping the node", 0, m.Stop())
	m.set(k)
	if r := m.run("server"); r.code != 1 || !strings.Contains(r.stderr, "configure the key that it was sealed with") {
		t.Errorf("with the old seal: got %+v", r)
	}
}
