package integration_test

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// client runs a client command once, with all members as its endpoints.
func (f *deployment) client(args ...string) result {
	f.t.Helper()
	var endpoints []string
	for _, m := range f.members {
		endpoints = append(endpoints, "https://"+m.api)
	}
	return runOnce(f.t, binary, []string{
		"KMSD_ENDPOINT=" + strings.Join(endpoints, ","), "AWS_CA_BUNDLE=" + f.root.APICAFile, "AWS_REGION=" + f.region,
		"AWS_ACCESS_KEY_ID=" + f.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + f.root.SecretAccessKey, "PATH=" + os.Getenv("PATH"),
	}, args...)
}

func (m *member) awaitStale() {
	m.f.t.Helper()
	probe := m.newProbe()
	defer probe.close()
	probe.url += "?stale"
	poll(m.f.t, pollInterval, m.name+" to serve stale reads", func() bool { return !m.isReady() && probe.isReady() && !m.isReady() })
}

func TestOneNodeUnlocksAfterAPowerCut(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	m := f.members[0]
	gateway := m.newKMIPClient()
	f.joinTwo()
	f.ok(m.admin("config", "set", "stale-reads=4h"))
	f.awaitVoters(3)
	gateway.create("volume")
	key, _ := create(t, f.kms(m))
	revoked, _ := create(t, f.kms(m))
	env, disk, stolen := filepath.Join(f.dir, "env"), filepath.Join(f.dir, "disk.key"), filepath.Join(f.dir, "stolen.key")
	must(t, "writing a file", 0, os.WriteFile(env, []byte("PASSWORD=swordfish\n"), 0o600))
	f.ok(f.client("secret", "put", "shop", "--env-file", env, "--key", key))
	f.ok(f.client("disk", "enroll", disk, "--name", "tank", "--key", key))
	f.ok(f.client("disk", "enroll", stolen, "--name", "tank", "--key", revoked))
	want := f.client("disk", "key", disk, "--name", "tank").stdout
	_, err := f.kms(m).DisableKey(t.Context(), &kms.DisableKeyInput{KeyId: &revoked})
	must(t, "DisableKey", 0, err)
	for _, m := range f.members {
		m.crash()
	}

	m.launch()
	m.awaitStale()
	if r := f.client("disk", "key", disk, "--name", "tank"); len(want) != 64 || r.stdout != want {
		t.Errorf("kmsd disk key: %+v", r)
	}
	if r := f.client("run", "--secret", "shop", "--", "printenv", "PASSWORD"); r.stdout != "swordfish\n" {
		t.Errorf("kmsd run: %+v", r)
	}
	for id, object := range gateway.Objects {
		if !bytes.Equal(gateway.Read(t, gateway.dial(), id), object) {
			t.Error("KMIP Get returns another object")
		}
	}
	if r := f.client("disk", "key", stolen, "--name", "tank"); r.code == 0 || r.stdout != "" || !strings.Contains(r.stderr, "DisabledException") {
		t.Errorf("with the disabled key: %+v", r)
	}

	f.members[1].launch()
	m.awaitReady()
	if r := f.client("disk", "key", stolen, "--name", "tank"); r.code == 0 || strings.Contains(r.stderr, "cut off") {
		t.Errorf("with a quorum again: %+v", r)
	}
}

// A runbook runs the blocks of the page about sites, in their order. The host kms1 is the first member.
type runbook struct {
	*deployment
	blocks [][]string // the whole text, the hosts and the commands
}

// next runs the next block, and returns the result of its last kmsd command. Only a comparison may fail.
func (b *runbook) next(about string) (last result) {
	b.t.Helper()
	block := b.blocks[0]
	if b.blocks = b.blocks[1:]; !strings.Contains(block[2], about) {
		b.t.Fatalf("the page's next block is not about %q: %s", about, block[0])
	}
	script := strings.NewReplacer(
		"kms1.example.com:9400", b.members[0].api, "kms4.example.com:9400", b.members[3].api, "/var/lib/kmsd", b.members[0].data,
		"/var/backups/kmsd", b.dir, " new-site", " "+b.dir+"/new-site", "recovery.txt", b.dir+"/recovery.txt", "\\\n", "",
	).Replace(block[2])
	for host := range strings.FieldsSeq(block[1]) {
		for line := range strings.Lines(script) {
			switch line = strings.TrimSpace(line); line {
			case "sudo systemctl stop kmsd":
				must(b.t, "stopping "+host, 0, b.host(host).Stop())
			case "sudo systemctl start kmsd":
				b.host(host).launch()
				b.host(host).awaitReady()
			default:
				last = b.command(host, line)
			}
		}
	}
	return last
}

func (b *runbook) host(name string) *member { return b.members[name[3]-'1'] }

var sudoPrefix = regexp.MustCompile(`^sudo( -u kmsd| --preserve-env=\S+)? +`)

// command runs one line of a block, and answers its question with yes.
func (b *runbook) command(host, line string) (r result) {
	b.t.Helper()
	env := []string{"AWS_ACCESS_KEY_ID=" + b.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + b.root.SecretAccessKey, "AWS_CA_BUNDLE=" + b.root.APICAFile}
	if host != "admin" && !strings.Contains(line, "--preserve-env") { // sudo drops the environment, and the socket is not in its default place here
		env = []string{"KMSD_CONFIG=" + b.host(host).config}
	}
	if host != "admin" {
		line = sudoPrefix.ReplaceAllString(strings.ReplaceAll(line, "/etc/kmsd/kmsd.yaml", b.host(host).config), "")
	}
	poll(b.t, pollInterval, line, func() bool {
		r = runAnswering(b.t, binary, env, strings.NewReader("yes\n"), strings.Fields(line)[1:]...)
		return !strings.Contains(r.stderr, "ServiceUnavailableException") && !strings.Contains(r.stderr, "KMSInternalException")
	})
	if !strings.Contains(line, "backup compare") {
		b.ok(r)
	}
	return r
}

// wantKey checks whether a member serves a key, or else is unavailable.
func (m *member) wantKey(key string, served bool) {
	m.f.t.Helper()
	client := m.f.kms(m, once)
	if served {
		client = m.f.kms(m)
	}
	_, err := client.DescribeKey(m.f.t.Context(), &kms.DescribeKeyInput{KeyId: &key})
	if served && err != nil || !served && code(err) != "ServiceUnavailableException" {
		m.f.t.Fatalf("DescribeKey on %s: %v", m.name, err)
	}
}

func startTwoSites(t *testing.T) *deployment {
	f := newDeployment(t)
	first := f.newMember()
	first.env = append(first.env, "KMSD_SITE=east")
	f.readInit(first.run("init", "--json"))
	first.launch()
	first.awaitReady()
	token := f.token("--uses", "3")
	f.join(token, "--site", "east")
	f.join(token, "--site", "east")
	f.join(token, "--site", "west", "--non-voter")
	f.awaitVoters(3)
	must(t, "saving the identity", 0, os.WriteFile(f.dir+"/recovery.txt", []byte(f.root.RecoveryIdentity), 0o600))
	for _, command := range []string{"members", "doctor"} {
		poll(t, pollInterval, "kmsd "+command+" to name the site", func() bool {
			return strings.Contains(first.local(command).stdout, "losing site east would end the quorum")
		})
	}
	return f
}

func TestSitesPage(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startTwoSites(t)
	east, west := f.members[:3], f.members[3]
	page := &runbook{deployment: f, blocks: regexp.MustCompile("(?s)```sh ([^\n]+)\n(.*?)```").FindAllStringSubmatch(manual.Read(t, manual.Sites), -1)}
	page.next("stale-reads=4h")
	key, _ := create(t, f.kms(west))
	west.crash()
	if r := west.run("recover", "--take-over", "--yes"); r.code != codeRefused || len(west.files("*recovery*")) > 0 {
		t.Fatalf("a take-over beside a leader: %+v", r)
	}
	eastKey, _ := create(t, f.kms(east[0]))
	for _, m := range east {
		m.crash()
	}

	lost := time.Now()
	west.launch()
	west.awaitStale()
	page.next("stale-reads start")
	saved, err := os.ReadFile(f.dir + "/outage.backup")
	if header, unread := backup.PeekHeader(bytes.NewReader(saved)); err != nil || unread != nil || header.Created.After(lost) {
		t.Errorf("a backup of the state before %v is dated %v: %v, %v", lost, header.Created, err, unread)
	}
	west.wantKey(key, true)
	page.next("stale-reads stop")
	west.wantKey(key, false)
	if r := page.next("--take-over"); !strings.Contains(r.stderr, "Type yes") {
		t.Errorf("the take-over did not ask: %+v", r)
	}
	west.wantKey(key, true)
	page.next("resume")

	page.rescueOldSite(eastKey)
	page.undoTakeOver(key)
	if len(page.blocks) > 0 {
		t.Errorf("not run: %s", page.blocks[0][0])
	}
}

// rescueOldSite brings back a key from one old node, which has no quorum.
func (b *runbook) rescueOldSite(key string) {
	old, west := b.members[0], b.members[3]
	old.launch()
	old.awaitUnready("is fenced")
	west.awaitWarnings("is fenced, and serves no clients", "compare its data directory")
	if r := old.local("doctor"); !strings.Contains(r.stdout, "kmsd backup compare") || strings.Contains(r.stdout, "stale-reads start") {
		b.t.Errorf("the doctor of a fenced node: %+v", r)
	}
	if r := b.next("backup compare"); r.code != 1 || !strings.Contains(r.stdout, key) {
		b.t.Fatalf("the comparison does not list %s: %+v", key, r)
	}
	b.next("--missing")
	west.wantKey(key, true)
}

// undoTakeOver brings back a key that the new cluster made under another root key. Both clusters have the key shared.
func (b *runbook) undoTakeOver(shared string) {
	t, east, west := b.t, b.members[:3], b.members[3]
	oldRoot := west.root().RootKeyID
	b.ok(west.local("rotate-root"))
	poll(t, pollInterval, "the new root key", func() bool { return west.hasNewRoot(oldRoot) })
	key, _ := create(t, b.kms(west))
	for _, m := range east {
		m.launch()
	}
	for _, m := range east {
		m.awaitUnready("is fenced")
	}
	poll(t, pollInterval, "a fenced node's refusal", func() bool {
		_, err := b.kms(east[0], once).DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: &shared})
		return err != nil && strings.Contains(err.Error(), "is fenced")
	})

	b.next("backup create")
	b.next("unfence") // it holds although the survivor still runs
	for _, m := range east {
		m.awaitReady()
		m.wantKey(shared, true)
	}
	b.next("--missing")
	east[1].wantKey(key, true)
	poll(t, pollInterval, "the records of the fence", func() bool {
		found := east[0].local("audit", "search", filepath.Join(east[0].data, "audit"), "--operation", "Fence", "--json").stdout
		return strings.Contains(found, `"fenced"`) && strings.Contains(found, `"lifted"`)
	})
}
