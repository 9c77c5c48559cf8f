//go:build slow

package containers_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// A composeService is a service as "docker compose config" prints it.
type composeService struct {
	Build       *struct{ Target string }
	Command     []string
	Environment map[string]string
	ReadOnly    bool                                  `json:"read_only"`
	DependsOn   map[string]struct{ Condition string } `json:"depends_on"`
	Volumes     []struct{ Type, Source, Target string }
	Networks    map[string]struct {
		Address string `json:"ipv4_address"`
		Aliases []string
	}
}

// A project is the Compose file's services, ready to run as processes.
type project struct {
	t        *testing.T
	config   struct{ Services map[string]composeService }
	network  *network
	volumes  map[string]string
	services map[string]*service
}

var nodes = []string{"kms1", "kms2", "kms3"}

func newProject(t *testing.T, b builder, kmsd *image) *project {
	p := &project{t: t, network: newNetwork(t, "172.30.80.1"), volumes: map[string]string{}, services: map[string]*service{}}
	file := manual.Path(t, "deploy/compose/compose.yaml")
	check(t, json.Unmarshal([]byte(output(t, exec.Command("docker-compose", "--file", file, "config", "--format", "json"))), &p.config))
	p.add("bootstrap", b.build(p.config.Services["bootstrap"].Build.Target))
	for _, name := range nodes {
		p.add(name, kmsd)
	}
	p.add("haproxy", haproxyImage(t))
	if len(p.services) != len(p.config.Services) {
		t.Fatalf("the file has %d services, and the test knows %d", len(p.config.Services), len(p.services))
	}
	return p
}

func (p *project) add(name string, i *image) {
	t, c := p.t, p.config.Services[name]
	s := &service{image: i, readOnly: c.ReadOnly, mounts: p.nameFiles()}
	if attached, ok := c.Networks["cluster"]; ok {
		s.namespace = p.network.attach(t, attached.Address)
	} else {
		s.namespace = newNamespace(t)
	}
	if name != "bootstrap" && c.DependsOn["bootstrap"].Condition != "service_completed_successfully" {
		t.Errorf("%s does not wait for bootstrap", name)
	}
	for variable, value := range c.Environment {
		s.env = append(s.env, variable+"="+value)
	}
	for _, v := range c.Volumes {
		if v.Type == "volume" && p.volumes[v.Source] == "" {
			p.volumes[v.Source] = i.newVolume(t, v.Target)
		}
		if v.Type == "volume" {
			v.Source = p.volumes[v.Source]
		}
		s.mounts = append(s.mounts, mount{v.Source, v.Target})
	}
	p.services[name] = s
}

// nameFiles returns the files with which a service resolves the others' aliases.
func (p *project) nameFiles() []mount {
	dir, hosts := p.t.TempDir(), ""
	for _, s := range p.config.Services {
		for _, alias := range s.Networks["cluster"].Aliases {
			hosts += s.Networks["cluster"].Address + " " + alias + "\n"
		}
	}
	write(p.t, dir+"/hosts", hosts)
	write(p.t, dir+"/resolv.conf", "nameserver 127.0.0.1\n")
	return []mount{{dir + "/hosts", "/etc/hosts"}, {dir + "/resolv.conf", "/etc/resolv.conf"}}
}

func (p *project) bootstrap(args ...string) string {
	p.t.Helper()
	return output(p.t, p.services["bootstrap"].main(p.t, args...))
}

// up starts HAProxy and some nodes after the bootstrap job. It returns once the nodes are healthy.
func (p *project) up(nodes ...string) (down func() (logs string)) {
	logs := p.bootstrap()
	var running []*process
	for _, name := range slices.Concat([]string{"haproxy"}, nodes) {
		running = append(running, p.services[name].start(p.t, p.config.Services[name].Command...))
	}
	for _, name := range nodes {
		await(p.t, name+" to be healthy", func() bool { return p.services[name].healthy(p.t) })
	}
	return func() string {
		for _, r := range running {
			r.kill()
			logs += r.printed()
		}
		return logs
	}
}

// testCompose brings the cluster up after an interrupted first attempt, uses it through HAProxy, and
// brings it up again without the first node's data.
func testCompose(t *testing.T, b builder, kmsd *image) {
	p := newProject(t, b, kmsd)
	interrupted := p.services["bootstrap"].start(t)
	await(t, "the first node's files", func() bool { return exists(p.volumes["kms1-data"], "node.json") })
	interrupted.kill()

	down := p.up(nodes...)
	var root struct{ AccessKeyID, SecretAccessKey, RecoveryIdentity string }
	check(t, json.Unmarshal([]byte(p.bootstrap("credentials")), &root))
	if p.services["bootstrap"].main(t, "credentials").Run() == nil || exists(p.volumes["handover"], "credentials.json") {
		t.Error("the credentials are still there")
	}
	ca := filepath.Join(t.TempDir(), "kmsd-ca.pem")
	write(t, ca, p.bootstrap("ca"))
	call := func(operation, want string) (got string) {
		await(t, operation+" through HAProxy", func() bool {
			got = p.network.call(root.AccessKeyID+":"+root.SecretAccessKey, "kms", "TrentService."+operation, "{}",
				"--cacert", ca, "--resolve", "kms.example.com:443:172.30.80.10", "https://kms.example.com/")
			return strings.Contains(got, want)
		})
		return got
	}
	var created struct{ KeyMetadata struct{ Arn string } }
	check(t, json.Unmarshal([]byte(call("CreateKey", "KeyMetadata")), &created))
	for _, name := range nodes {
		await(t, "three voters", func() bool {
			status, _ := p.services[name].command(t, "/kmsd", "status", "--json").Output() // it fails during elections
			var s struct {
				Quorum struct{ Voters, HealthyVoters int }
			}
			return json.Unmarshal(status, &s) == nil && s.Quorum.Voters == 3 && s.Quorum.HealthyVoters == 3
		})
	}
	refusal := p.network.call(root.AccessKeyID+":"+root.SecretAccessKey, "kmsd", "", "{}",
		"--cacert", ca, "--resolve", "kms.example.com:443:172.30.80.10", "https://kms.example.com/v1/tokens")
	wantText(t, refusal, "only at a node's admin socket")
	wantText(t, output(t, p.services["kms2"].command(t, "/kmsd", "token", "create", "--json")), `"token"`)
	if logs := down(); strings.Contains(logs, root.SecretAccessKey) || strings.Contains(logs, root.RecoveryIdentity) {
		t.Error("a secret is in the logs")
	}

	p.chmodData(0)
	if p.services["bootstrap"].main(t).Run() == nil || exists(p.volumes["handover"], "unfinished") {
		t.Error("bootstrap takes unreadable volumes for empty ones")
	}
	p.chmodData(0o700)
	check(t, os.Remove(filepath.Join(p.volumes["ca"], "kmsd-ca.pem")))
	p.bootstrap() // the calls below need the file

	output(t, exec.Command("find", p.volumes["kms1-data"], "-mindepth", "1", "-delete"))
	p.up("kms2", "kms3")
	call("ListKeys", created.KeyMetadata.Arn)
	if exists(p.volumes["kms1-data"], "node.json") {
		t.Error("bootstrap has created a second cluster")
	}
}

func (p *project) chmodData(mode os.FileMode) {
	for _, name := range nodes {
		check(p.t, os.Chmod(p.volumes[name+"-data"], mode))
	}
}

func exists(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}
