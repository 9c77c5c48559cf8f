//go:build slow && docker

package containers_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/guest"
	"github.com/kmsd/kmsd/test/kit/manual"
)

// installDocker does what the scripts of Debian's packages do.
const installDocker = `depmod && groupadd --system docker && echo 127.0.0.1 kms.example.com >>/etc/hosts &&
	for name in iptables ip6tables; do ln -s $name-nft /usr/sbin/$name; done && systemctl enable --now docker`

// A dockerHost is a QEMU guest with Debian's Docker.
type dockerHost struct {
	*testing.T
	machine *guest.Machine
}

func (h *dockerHost) run(command string) string {
	h.Helper()
	h.Log(time.Now().Format(time.TimeOnly), command)
	out, code := h.machine.Try(h.T, command)
	if code != 0 {
		state, _ := h.machine.Try(h.T, "for c in $(docker ps -aq); do docker inspect -f '{{.Name}} {{json .State}}' $c; docker logs -n 20 $c; done")
		h.Fatalf("exit code %d\n%s\n%s", code, out, state)
	}
	return out
}

// await repeats a command until it succeeds.
func (h *dockerHost) await(command string) string {
	h.Helper()
	return h.run("tries=20; until " + command + "; do ((--tries)) || break; sleep 5; done; ((tries))")
}

// TestDocker runs the page's commands with a real engine, which gets its images from Buildah.
func TestDocker(t *testing.T) {
	disk := newDockerImage(t)
	h := &dockerHost{t, disk.Boot(t, guest.Options{SlowClock: true})}
	h.machine.WaitForBoot(t)
	h.run(installDocker)
	h.run("export COMPOSE_PROGRESS=plain; cd /root && for file in images/*; do docker load --quiet --input $file; done")
	h.run("for node in kms1 kms2 kms3; do docker tag kmsd compose-$node; done")
	h.runDev()
	h.composeUp()
	h.killLeader()
	h.machine.PowerOff(t)

	h.machine = disk.Boot(t, guest.Options{SlowClock: true})
	h.machine.WaitForBoot(t)
	h.run("cd /root/deploy/compose && . ./client.env")
	h.awaitVoters()
	wantText(t, h.await("kmsd secret get before && kmsd secret get during"), "first\nsecond")
}

func (h *dockerHost) runDev() {
	steps := manual.Steps(manual.Section(h, manual.Containers, "A development cluster"))
	h.run(strings.TrimSpace(steps[0].Command) + " >dev.log 2>&1 &")
	for _, step := range steps[1:] {
		h.run(step.Command)
	}
	h.await("docker ps | grep -F '(healthy)'")
	wantText(h.T, h.run("kmsd key create dev && echo hello | kmsd encrypt --key dev -o dev.enc && kmsd decrypt dev.enc | cat"), "hello")
	h.run("docker stop --time 60 $(docker ps -q) && wait $!")
}

func (h *dockerHost) composeUp() {
	var printed string
	for _, step := range manual.Steps(manual.Section(h, manual.Containers, "Three nodes with Docker Compose")) {
		// Without another input, Compose would read the test's next commands.
		printed += h.run("{ " + step.Command + "} </dev/null")
	}
	key := regexp.MustCompile(`(?s)"accessKeyId": *"(.+?)".*"secretAccessKey": *"(.+?)"`).FindStringSubmatch(printed)
	if key == nil {
		h.Fatal("no credential was printed")
	}
	h.run("echo export AWS_ENDPOINT_URL=https://kms.example.com AWS_CA_BUNDLE=$PWD/kmsd-ca.pem AWS_ACCESS_KEY_ID=" + key[1] +
		" AWS_SECRET_ACCESS_KEY=" + key[2] + " >client.env && . ./client.env")
	h.awaitVoters()
	h.await("printf first | kmsd secret put before")
}

func (h *dockerHost) awaitVoters() { h.await("kmsd members | grep '^3 of 3 voters are healthy'") }

// killLeader writes while the leader's container is down. After a crash, Docker must restart it.
func (h *dockerHost) killLeader() {
	h.await(`leader=$(kmsd members | grep -w leader | grep -om1 ' kms[123] ')`)
	h.run("container=$(docker compose ps -q $leader) && docker kill $container")
	wantText(h.T, h.await("printf second | kmsd secret put during && kmsd secret get before"), "first")
	h.run("docker start $container")
	h.awaitVoters()
	h.run("kill -KILL $(docker inspect -f '{{.State.Pid}}' $container)")
	h.await("docker inspect -f '{{.RestartCount}}' $container | grep -x 1")
	h.awaitVoters()
}

// newDockerImage returns a guest's disk with the images, the Compose file and a client.
func newDockerImage(t *testing.T) *guest.Image {
	disk, b := guest.NewImage(t, "docker.io", "kmod", "dbus"), newBuilder(t)
	compose, err := exec.LookPath("docker-compose")
	check(t, err)
	disk.Copy(t, compose, "/usr/libexec/docker/cli-plugins/docker-compose")
	disk.Copy(t, filepath.Join(b.build("").root, "kmsd"), "/usr/local/bin/kmsd")
	for _, file := range []string{"deploy/compose/compose.yaml", "deploy/haproxy/haproxy.cfg"} {
		disk.Copy(t, manual.Path(t, file), "/root/"+file)
	}
	b.build("compose-bootstrap")
	b.addPrograms(b.buildah("from", "--pull-never", "kmsdcompose-bootstrap"), "compose-bootstrap", "sh cat chmod find install rm sed sleep sync touch")
	haproxy := b.buildah("from", "scratch")
	b.buildah("copy", haproxy, haproxyImage(t).root, "/")
	b.buildah("config", "--user", "haproxy", "--env", "PATH=/usr/bin", haproxy)
	b.addPrograms(haproxy, "haproxy:2.6", "haproxy")
	for i, name := range []string{"kmsd", "compose-bootstrap", "haproxy:2.6"} {
		archive := filepath.Join(t.TempDir(), "image.tar")
		b.buildah("push", name, "docker-archive:"+archive+":"+name)
		disk.Copy(t, archive, fmt.Sprint("/root/images/", i))
	}
	return disk
}
