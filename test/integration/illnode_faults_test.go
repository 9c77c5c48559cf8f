//go:build netns && failover

package integration_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// An illCluster has three nodes, each in its own network namespace and with two ext4 volumes.
type illCluster struct {
	*deployment
	network    *network
	ciphertext []byte
	writtenKey string // not that of the ciphertext
	caBundle   string // the path of the API CA, and of the certificate of requests.cfg
	proxyDir   string // replaces /etc/haproxy
}

type illFault struct {
	name       string
	begin      func(*illCluster, *member)
	hangs      bool // the node answers nothing
	everywhere bool // the fault affects all nodes, and ends after auditPause
	twoNodes   bool // the fault affects both followers
}

var illFaults = []illFault{
	{name: "cut off", begin: (*illCluster).cutOff},
	{name: "with a full audit log", begin: (*illCluster).fillAuditVolume},
	{name: "with a stalled data disk", begin: func(c *illCluster, m *member) { c.stall(m.data) }},
	{name: "with both disks stalled", begin: func(c *illCluster, m *member) {
		c.stall(m.data)
		c.stall(auditVolume(m))
	}},
	{name: "frozen", hangs: true, begin: func(c *illCluster, m *member) { m.freeze() }},
}

// auditStall is measured on a follower only. A leader hands over after ten seconds, so a write can exceed sdkTimeout.
var auditStall = illFault{name: "with a stalled audit disk", begin: func(c *illCluster, m *member) { c.stall(auditVolume(m)) }}

// slowWrite is how long each audit write takes in twoSlowDisks.
const slowWrite = 3 * time.Second

var twoSlowDisks = illFault{name: "both followers with slow audit disks", twoNodes: true, begin: func(c *illCluster, _ *member) {
	for _, m := range c.followers(c.awaitHealthy()) {
		c.slowDown(auditVolume(m))
	}
}}

// auditPause is the time from the first disk's stall in a shared pause until the last resumes.
const auditPause = 8 * time.Second

var sharedPauses = []illFault{
	sharedPause("all audit disks paused", 0, 0),
	sharedPause("all audit disks paused, 0.3 s apart", 300*time.Millisecond, time.Second),
	sharedPause("all audit disks paused, 1.5 s apart", 1500*time.Millisecond, time.Second),
}

// sharedPause stalls the audit disks one after another, and resumes them in the same order.
func sharedPause(name string, betweenStarts, betweenEnds time.Duration) illFault {
	return illFault{name: name, everywhere: true, begin: func(c *illCluster, _ *member) {
		began := time.Now()
		for i, m := range c.members {
			starts := began.Add(time.Duration(i) * betweenStarts)
			ends := began.Add(auditPause - time.Duration(len(c.members)-1-i)*betweenEnds)
			<-time.After(time.Until(starts))
			thaw := c.stall(auditVolume(m))
			time.AfterFunc(time.Until(ends), thaw)
		}
	}}
}

func auditVolume(m *member) string { return filepath.Join(m.dir, "volume") }

func startIllCluster(t *testing.T) *illCluster {
	c := &illCluster{network: newNetwork(t, 3), deployment: newDeployment(t)}
	for i := range 3 {
		m := c.newMember()
		m.cluster, m.api = peerIP(i)+":9500", clientIP(i)+":9400"
		m.configure()
		m.env = append(m.env, "KMSD_AUDIT_DIR="+filepath.Join(auditVolume(m), "audit"), "KMSD_API_NAME=localhost",
			fmt.Sprintf("KMSD_API_PROXY_PROTOCOL=198.18.%d.1/32", i+1))
		m.wrapper = []string{"/usr/bin/env", "ip", "netns", "exec", namespace(i)}
		c.mountVolume(m.data, "1G")
		c.mountVolume(auditVolume(m), "128M")
		t.Cleanup(func() {
			if m.runs() {
				m.crash()
			}
		})
		c.addMember(i, m)
	}
	c.awaitHealthy()
	client := c.kms(c.members[0])
	key, _ := create(t, client)
	c.writtenKey, _ = create(t, client)
	out, err := client.Encrypt(t.Context(), &kms.EncryptInput{KeyId: &key, Plaintext: []byte("x")})
	must(t, "Encrypt", out, err)
	c.ciphertext = out.CiphertextBlob
	c.writeCertificates()
	return c
}

func (c *illCluster) addMember(i int, m *member) {
	if i == 0 {
		c.readInit(m.run("init", "--json"))
	} else {
		join := slices.Concat(m.wrapper[1:], []string{m.program, "join", "--token", c.token(), c.members[0].cluster})
		c.ok(runProgram(c.t, m.wrapper[0], append(m.env, "KMSD_CONFIG="+m.config), join...))
	}
	m.launch()
	m.awaitReady()
	m.id = m.nodeID()
}

func (c *illCluster) execute(program string, args ...string) {
	c.t.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		c.t.Fatalf("%s %q: %v: %s", program, args, err, out)
	}
}

func (c *illCluster) mountVolume(path, size string) {
	c.t.Helper()
	must(c.t, "making a mount point", 0, os.Mkdir(path, 0o700))
	c.execute("mkfs.ext4", "-q", "-m", "0", path+".img", size)
	c.execute("mount", "-o", "loop", path+".img", path)
	c.t.Cleanup(func() { c.execute("umount", "--lazy", path) })
	must(c.t, "preparing a volume", 0, errors.Join(os.Chmod(path, 0o700), os.Remove(filepath.Join(path, "lost+found"))))
}

func (c *illCluster) cutOff(m *member) {
	ill := slices.Index(c.members, m)
	var links []directedLink
	for _, other := range []int{(ill + 1) % 3, (ill + 2) % 3} {
		links = append(links, directedLink{ill, other}, directedLink{other, ill})
	}
	must(c.t, "cutting a node off", 0, c.network.cut(links))
}

func (c *illCluster) fillAuditVolume(m *member) {
	file, err := os.Create(filepath.Join(auditVolume(m), "ballast"))
	must(c.t, "filling the volume", file, err)
	defer file.Close()
	_ = syscall.Fallocate(int(file.Fd()), 0, 0, 1<<30) // it quickly takes nearly all, and then fails
	if _, err := file.Seek(0, io.SeekEnd); err != nil {
		c.t.Fatal(err)
	}
	if _, err := io.Copy(file, zeros{}); !errors.Is(err, syscall.ENOSPC) {
		c.t.Fatalf("filling the volume: %v", err)
	}
}

// stall blocks all writes to a volume.
func (c *illCluster) stall(volume string) (thaw func()) {
	return c.freezeVolume(volume, `read -r _`)
}

// slowDown lets the writes to a volume through only once in slowWrite. A status above 128 means that read timed out.
func (c *illCluster) slowDown(volume string) {
	const loop = `while read -r -t %g _; (($? > 128)); do fsfreeze --unfreeze "$0"; fsfreeze --freeze "$0"; done`
	c.freezeVolume(volume, fmt.Sprintf(loop, slowWrite.Seconds()))
}

// freezeVolume freezes a volume while a script waits for the end of its input. So the shell thaws the volume even
// if the test is killed.
func (c *illCluster) freezeVolume(volume, script string) (thaw func()) {
	cmd := exec.Command("bash", "-c", `fsfreeze --freeze "$0" && echo && `+script+`; fsfreeze --unfreeze "$0"`, volume)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, inErr := cmd.StdinPipe()
	output, outErr := cmd.StdoutPipe()
	must(c.t, "starting fsfreeze", 0, errors.Join(inErr, outErr, cmd.Start()))
	thaw = func() { _ = input.Close() } // it may be closed already
	c.t.Cleanup(func() {
		thaw()
		must(c.t, "thawing a volume", 0, cmd.Wait())
	})
	_, err := output.Read(make([]byte, 1))
	must(c.t, "freezing a volume", 0, err)
	return thaw
}
