//go:build slow

package release_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
	"github.com/kmsd/kmsd/test/kit/testhost"
	"github.com/kmsd/kmsd/test/kit/testport"
)

const (
	packagedUnit = "/usr/lib/systemd/system/kmsd.service"
	operatorUnit = "/etc/systemd/system/kmsd.service"
	configFile   = "/etc/kmsd/kmsd.yaml"
	dataDir      = "/var/lib/kmsd"
	backupDir    = "/var/backups/kmsd"
)

// accounts are the files that list a machine's users and groups.
var accounts = []string{"/etc/passwd", "/etc/group"}

// checkPackages installs and removes the packages of a release.
func checkPackages(t *testing.T, dir string, files []string) {
	for _, tt := range []struct {
		ending string
		test   func(t *testing.T, file string)
	}{{".deb", testDebian}, {".rpm", testRPM}} {
		t.Run(tt.ending, func(t *testing.T) {
			i := slices.IndexFunc(files, func(name string) bool { return strings.HasSuffix(name, tt.ending) })
			if i < 0 {
				t.Fatalf("the release has no such package: %q", files)
			}
			tt.test(t, filepath.Join(dir, files[i]))
		})
	}
}

// testDebian installs the package into this machine, runs a node as its unit would, and removes
// the package. There must be no kmsd on the machine.
func testDebian(t *testing.T, deb string) {
	lockPackages(t)
	if _, err := user.Lookup("kmsd"); err == nil || exists(t, dataDir) || exists(t, backupDir) || exists(t, operatorUnit) || exists(t, "/usr/bin/kmsd") {
		t.Fatal("kmsd is installed on this machine: this test installs and removes it")
	}
	brings := append(packaged(t, deb), dataDir, backupDir)
	before := machine(t, brings)
	t.Cleanup(func() {
		for _, path := range []string{operatorUnit, configFile, dataDir, backupDir} {
			if err := os.RemoveAll(path); err != nil {
				t.Error(err)
			}
		}
		dpkg(t, "--purge", "kmsd")
		dpkg(t, "--triggers", "--triggers-only", "--pending")
		for path, was := range before {
			if is := machine(t, brings)[path]; is != was {
				t.Errorf("%s was %q before the package came, and is %q after it went", path, was, is)
			}
		}
	})

	checkOperatorUnit(t, deb)
	checkPackagedLicenses(t, "/")
	checkPackagedManual(t, "/")
	unit := readUnit(t)
	units := packagedUnits(t)
	// systemd-analyze exits with 0 even if it complains about a setting.
	if said, err := exec.Command("systemd-analyze", append([]string{"verify"}, units...)...).CombinedOutput(); err != nil || strings.Contains(string(said), "kmsd") {
		t.Errorf("systemd-analyze verify: %v\n%s", err, said)
	}
	if target, err := filepath.EvalSymlinks("/usr/bin/age-plugin-kmsd"); err != nil || target != "/usr/bin/kmsd" {
		t.Errorf("the age plugin's link leads to %q, %v", target, err)
	}
	runNode(t, unit)

	// Purging keeps the data that contains keys, and the user who owns it.
	dpkg(t, "--purge", "kmsd")
	if _, err := user.Lookup("kmsd"); err != nil || !exists(t, dataDir) || exists(t, "/usr/bin/kmsd") {
		t.Errorf("after purging: user: %v, data: %v, program: %v; want the program gone alone", err, exists(t, dataDir), exists(t, "/usr/bin/kmsd"))
	}
	dpkg(t, "--install", deb)
}

// markdownLink matches a relative link to a Markdown file.
var markdownLink = regexp.MustCompile(`\]\(([^):#\s]+\.md)[#)]`)

// checkPackagedManual checks that a package whose files are below dir has every page of the commit,
// and the Markdown files that the pages link to.
func checkPackagedManual(t *testing.T, dir string) {
	t.Helper()
	pages := command(t, root, nil, "git", "ls-tree", "-r", "--name-only", "HEAD", "README.md", "docs")
	if !strings.Contains(pages, "docs/operate/bad-day.md") {
		t.Fatalf("the commit has the pages %q", pages)
	}
	for page := range strings.FieldsSeq(pages) {
		installed := filepath.Join(dir, "usr/share/doc/kmsd", page)
		if err := checkReadable(installed); err != nil {
			t.Error(err)
			continue
		}
		for _, link := range markdownLink.FindAllStringSubmatch(read(t, installed), -1) {
			if err := checkReadable(filepath.Join(filepath.Dir(installed), link[1])); err != nil {
				t.Errorf("the packaged %s links to %s: %v", page, link[1], err)
			}
		}
	}
}

// checkReadable returns an error unless a file has content that everyone can read.
func checkReadable(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if info.Mode() != 0o644 || info.Size() == 0 {
		return fmt.Errorf("%s has the mode %v and %d bytes", path, info.Mode(), info.Size())
	}
	return nil
}

// packagedUnits returns the installed copy of each unit in deploy/systemd. None may name the binary
// of a manual installation.
func packagedUnits(t *testing.T) (paths []string) {
	t.Helper()
	units, err := os.ReadDir(filepath.Join(root, "deploy", "systemd"))
	if err != nil {
		t.Fatal(err)
	}
	for _, unit := range units {
		path := filepath.Join(filepath.Dir(packagedUnit), unit.Name())
		if strings.Contains(read(t, path), "/usr/local/bin") {
			t.Errorf("%s names /usr/local/bin", path)
		}
		paths = append(paths, path)
	}
	return paths
}

// checkOperatorUnit installs the package on a machine with an operator's own unit. An older unit is
// reported, and neither is modified.
func checkOperatorUnit(t *testing.T, deb string) {
	t.Helper()
	const text = "# The operator's.\n"
	if err := os.WriteFile(operatorUnit, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		changed time.Time
		named   bool
	}{{time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC), true}, {time.Now(), false}} {
		if err := os.Chtimes(operatorUnit, tt.changed, tt.changed); err != nil {
			t.Fatal(err)
		}
		said := dpkg(t, "--install", deb)
		if got := strings.Contains(said, operatorUnit+" is older than the unit of this package"); got != tt.named {
			t.Errorf("a unit of %v: the package says %q, want it named: %v", tt.changed, said, tt.named)
		}
		if got := read(t, operatorUnit); got != text {
			t.Errorf("the package changed the operator's unit: %q", got)
		}
	}
	if err := os.Remove(operatorUnit); err != nil {
		t.Fatal(err)
	}
}

// readUnit reads the packaged unit: each setting's last value.
func readUnit(t *testing.T) map[string]string {
	t.Helper()
	unit := map[string]string{}
	for line := range strings.Lines(read(t, packagedUnit)) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok && !strings.HasPrefix(name, "#") {
			unit[name] = value
		}
	}
	return unit
}

// runNode makes a cluster of one node with the packaged example of a configuration, runs the
// unit's command as the unit's user until it is ready, and stops it.
func runNode(t *testing.T, unit map[string]string) {
	t.Helper()
	owner, err := user.Lookup(unit["User"])
	if err != nil {
		t.Fatal(err)
	}
	uid, _ := strconv.Atoi(owner.Uid)
	gid, _ := strconv.Atoi(owner.Gid)
	state, err := os.Stat(filepath.Join("/var/lib", unit["StateDirectory"]))
	if err != nil {
		t.Fatal(err)
	}
	if stat := state.Sys().(*syscall.Stat_t); int(stat.Uid) != uid || fmt.Sprintf("%04o", state.Mode().Perm()) != unit["StateDirectoryMode"] {
		t.Errorf("the state directory has the owner %d and the mode %v, want %d and %s", stat.Uid, state.Mode(), uid, unit["StateDirectoryMode"])
	}

	// This directory holds the seal's key and the readiness socket. Only root can enter
	// t.TempDir().
	medium, err := os.MkdirTemp(testhost.TempRoot(), "kmsd-seal-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(medium)
	if err := os.Chown(medium, uid, gid); err != nil {
		t.Fatal(err)
	}
	writeConfig(t, medium)
	notify, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(medium, "notify"), Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer notify.Close()
	if err := os.Chmod(filepath.Join(medium, "notify"), 0o777); err != nil {
		t.Fatal(err)
	}

	as := func(ctx context.Context, line string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, "/bin/sh", "-c", "umask "+unit["UMask"]+"; exec "+line)
		cmd.Dir = "/"
		cmd.Env = []string{"PATH=/usr/bin:/bin", "NOTIFY_SOCKET=" + filepath.Join(medium, "notify")}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
		return cmd
	}
	if out, err := as(t.Context(), "kmsd config check --config "+configFile).CombinedOutput(); err != nil {
		t.Fatalf("kmsd config check: %v\n%s", err, out)
	}
	if out, err := as(t.Context(), "kmsd init --config "+configFile).CombinedOutput(); err != nil {
		t.Fatalf("kmsd init: %v\n%s", err, out)
	}
	node := launcher.New(as(t.Context(), unit["ExecStart"]))
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	ready := awaitReady(notify)
	status, statusErr := as(t.Context(), "kmsd status").CombinedOutput()
	stopped := node.Stop()
	if ready != nil || statusErr != nil || stopped != nil {
		t.Errorf("ready: %v; kmsd status: %v; stopped: %v\n%s\n%s", ready, statusErr, stopped, status, node.Stderr)
	}
}

// writeConfig adapts the packaged example configuration to a single node on loopback, with its
// seal's key in medium.
func writeConfig(t *testing.T, medium string) {
	t.Helper()
	cluster, api, metrics := testport.Addr(t), testport.Addr(t), testport.Addr(t)
	text := read(t, "/usr/share/doc/kmsd/examples/kmsd.yaml")
	for _, change := range [][2]string{
		{"file:/media/kmsd-seal/seal.key", "file:" + medium + "/seal.key\nseal-on-same-disk: true"},
		{"listen: :9500", "listen: " + cluster},
		{"kms1.example.com:9500", cluster},
		{`[":9400"]`, `["` + api + `"]`},
		{"listen: 127.0.0.1:9600", "listen: " + metrics},
		{"drain: 5s", "drain: 0s"},
	} {
		if !strings.Contains(text, change[0]) {
			t.Fatalf("the example of a configuration lacks %q", change[0])
		}
		text = strings.Replace(text, change[0], change[1], 1)
	}
	if err := os.WriteFile(configFile, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// awaitReady reads a service's sd_notify(3) messages until it is ready.
func awaitReady(notify *net.UnixConn) error {
	if err := notify.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	message := make([]byte, 4096)
	for {
		n, err := notify.Read(message)
		if err != nil {
			return err
		}
		if slices.Contains(strings.Split(string(message[:n]), "\n"), "READY=1") {
			return nil
		}
	}
}

// packaged returns the paths of a package's files and directories.
func packaged(t *testing.T, deb string) []string {
	t.Helper()
	var paths []string
	archive := filepath.Join(t.TempDir(), "files.tar")
	command(t, "/", nil, "sh", "-c", `dpkg-deb --fsys-tarfile "$1" >"$2"`, "sh", deb, archive)
	for path := range strings.Lines(command(t, "/", nil, "tar", "--list", "--file", archive)) {
		paths = append(paths, filepath.Join("/", strings.TrimSpace(path)))
	}
	return paths
}

// machine returns the state of the given paths and of the account files.
func machine(t *testing.T, paths []string) map[string]string {
	t.Helper()
	found := map[string]string{}
	for _, path := range paths {
		found[path] = "absent"
		if info, err := os.Lstat(path); err == nil {
			found[path] = info.Mode().String()
		}
	}
	for _, path := range accounts {
		found[path] = read(t, path)
	}
	return found
}

func exists(t *testing.T, path string) bool {
	t.Helper()
	_, err := os.Lstat(path)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	return err == nil
}

// lockPackages takes dpkg's frontend lock and holds it until the test ends, as other programs that
// run dpkg do. See DPKG_FRONTEND_LOCKED in dpkg(1).
func lockPackages(t *testing.T) {
	t.Helper()
	lock, err := os.OpenFile("/var/lib/dpkg/lock-frontend", os.O_RDWR|os.O_CREATE, 0o640)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = lock.Close() })
	if err := syscall.FcntlFlock(lock.Fd(), syscall.F_SETLKW, &syscall.Flock_t{Type: syscall.F_WRLCK}); err != nil {
		t.Fatal(err)
	}
}

// dpkg runs dpkg and returns its output. It defers triggers, because that of man-db takes seconds.
func dpkg(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.Command("dpkg", append([]string{"--no-triggers"}, args...)...)
	cmd.Env = append(os.Environ(), "DPKG_FRONTEND_LOCKED=true")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("dpkg %q: %v\n%s", args, err, out)
	}
	return string(out)
}
