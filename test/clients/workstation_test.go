package clients_test

import (
	"context"
	"errors"
	"flag"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// snippets holds the fenced blocks of the pages for application developers, and records which
// of them a test has used.
type snippets struct {
	mu  sync.Mutex
	all []*snippet
}

type snippet struct {
	page, heading, language, text string
	used                          bool
}

var fencedBlock = regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$")

// readSnippets reads the blocks of pages. Those before a page's first section have the heading "".
// A complete run fails unless each block was used, except for the programs that docs/reference/tested.md lists as not run.
func readSnippets(t *testing.T, pages ...string) *snippets {
	t.Helper()
	s := new(snippets)
	for _, page := range pages {
		for i, section := range strings.Split(manual.Read(t, page), "\n## ") {
			heading := ""
			if i > 0 {
				heading = firstLine(section)
			}
			exempt := page == manual.SecretsTools && (heading == "External Secrets" || heading == "chamber")
			// These need a fixed port, so test/containers runs them in a network namespace.
			exempt = exempt || (page == manual.Testing && strings.Contains(heading, "LocalStack"))
			for _, m := range fencedBlock.FindAllStringSubmatch(section, -1) {
				s.all = append(s.all, &snippet{page: page, heading: heading, language: m[1], text: m[2], used: exempt})
			}
		}
	}
	t.Cleanup(func() {
		if t.Failed() || subtestsFiltered() {
			return
		}
		for _, b := range s.all {
			if !b.used {
				t.Errorf("%s: no test runs the %s block of section %q", b.page, b.language, b.heading)
			}
		}
	})
	return s
}

// subtestsFiltered reports whether the command line may have left out subtests.
func subtestsFiltered() bool {
	return strings.Contains(flag.Lookup("test.run").Value.String(), "/") || flag.Lookup("test.skip").Value.String() != ""
}

// get returns a section's block in the given language.
func (s *snippets) get(t *testing.T, page, heading, language string) string {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.all {
		if b.page == page && b.heading == heading && b.language == language {
			b.used = true
			return b.text
		}
	}
	t.Fatalf("%s has no %s block in section %q", page, language, heading)
	return ""
}

// getAll returns all of a section's blocks, which the caller must run.
func (s *snippets) getAll(page, heading string) (texts []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.all {
		if b.page == page && b.heading == heading {
			b.used = true
			texts = append(texts, b.text)
		}
	}
	return texts
}

// workstation is a developer's machine: a home directory with the cluster's CA certificate, and
// shells that reach one node over TLS.
type workstation struct {
	home     string
	env      []string
	localize *strings.Replacer // puts the node's endpoint and credentials in place of the examples
	profile  string            // what every script starts with
}

// newWorkstation starts a node. It does not use kmsd dev, which has no TLS.
func newWorkstation(t *testing.T) *workstation {
	t.Helper()
	home, err := os.MkdirTemp("", "home") // a short path, because it contains sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(home) })
	api, peers := testport.Addr(t), testport.Addr(t)
	kmsd := func(args ...string) *exec.Cmd {
		cmd := exec.Command(binaryPath, args...)
		cmd.Env = append(os.Environ(), "KMSD_DATA="+filepath.Join(home, "data"),
			"KMSD_SEAL=file:"+filepath.Join(home, "seal.key"), "KMSD_SEAL_ON_SAME_DISK=true",
			"KMSD_CLUSTER_LISTEN="+peers, "KMSD_CLUSTER_ADVERTISE="+peers,
			"KMSD_API_LISTEN="+api, "KMSD_API_ADVERTISE="+api, "KMSD_METRICS_LISTEN="+testport.Addr(t))
		return cmd
	}
	printed, err := kmsd("init", "--account", account).CombinedOutput()
	if err != nil {
		t.Fatalf("kmsd init: %v\n%s", err, printed)
	}
	pairs := []string{"https://kms.example.com", "https://" + api}
	for example, pattern := range examples {
		if m := pattern.FindSubmatch(printed); m != nil {
			pairs = append(pairs, example, string(m[1]))
		}
	}
	server := realcluster.StartDaemon(t, kmsd("server"))

	w := &workstation{home: home, localize: strings.NewReplacer(pairs...)}
	var ca []byte
	fetchCA := func() (err error) {
		ca, err = kmsd("ca").Output()
		return err
	}
	if err := launcher.Await(t.Context(), startTimeout, 100*time.Millisecond, fetchCA, server.Process); err != nil {
		t.Fatal(err)
	}
	client := (&cluster{ca: w.write(t, home, "kmsd-ca.pem", string(ca))}).http(t)
	await(t, "the node", func() bool {
		res, err := client.Get("https://" + api + "/readyz")
		return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK
	})

	// The examples run with Debian's CLI and boto3, which ignore AWS_ENDPOINT_URL.
	bin := t.TempDir()
	for name, target := range map[string]string{"aws": preload(t, debianCLI).launcher, "python3": debianPython, "kmsd": binaryPath} {
		if err := os.Symlink(target, filepath.Join(bin, name)); err != nil {
			t.Fatal(err)
		}
	}
	// A client that tries to reach anything but loopback gets this proxy, and fails the test.
	proxy := httptest.NewServer(http.HandlerFunc(func(res http.ResponseWriter, req *http.Request) {
		t.Errorf("a client tried to reach %s", req.Host)
		res.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	w.env = append(os.Environ(), "HOME="+home, "PATH="+bin+":"+os.Getenv("PATH"), "AWS_PAGER=",
		"HTTP_PROXY="+proxy.URL, "HTTPS_PROXY="+proxy.URL, "NO_PROXY=127.0.0.1",
		"CHECKPOINT_DISABLE=1", "SOPS_DISABLE_VERSION_CHECK=true", "HELMFILE_UPGRADE_NOTICE_DISABLED=true")
	return w
}

// write creates a file and returns its path.
func (w *workstation) write(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(w.localize.Replace(text)), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// shell returns a command that runs the profile and then a script in dir.
func (w *workstation) shell(ctx context.Context, dir, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", w.localize.Replace(w.profile+script))
	cmd.Dir, cmd.Env = dir, w.env
	// On a timeout, kill the script's children too.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// run runs a script that must succeed, and returns its standard output and standard error.
func (w *workstation) run(t *testing.T, dir, script string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), blockTimeout)
	defer cancel()
	started := time.Now()
	out, err := w.shell(ctx, dir, script).CombinedOutput()
	t.Logf("(%v)\n%s%s", time.Since(started).Round(time.Millisecond), indent(script, "  > "), indent(string(out), "  "))
	if err != nil {
		t.Fatal(errors.Join(err, ctx.Err()))
	}
	return string(out)
}
