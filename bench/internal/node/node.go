package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/test/realcluster/launcher"
	"github.com/kmsd/kmsd/internal/test/testport"
)

// startLimit bounds the wait for a node's first response.
const startLimit = 5 * time.Minute

// A node is one "kmsd server" on loopback.
type node struct {
	program, dir, data, seal string // paths
	cluster, api, metrics    string // addresses
	process                  *launcher.Process
	client                   *client // of the running process
}

// newNode chooses a node's addresses and writes its configuration.
func newNode(program, dir string) (*node, error) {
	n := &node{program: program, dir: dir, data: filepath.Join(dir, "data"), seal: filepath.Join(dir, "seal.key")}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	for _, addr := range []*string{&n.cluster, &n.api, &n.metrics} {
		var err error
		if *addr, err = testport.Reserve(); err != nil {
			return nil, err
		}
	}
	text := fmt.Sprintf("data: %q\nseal: %q\nseal-on-same-disk: true\ndrain: 300ms\ncluster:\n  listen: %q\napi:\n  listen: [%q]\nmetrics:\n  listen: %q\n",
		n.data, "file:"+n.seal, n.cluster, n.api, n.metrics)
	return n, os.WriteFile(n.config(), []byte(text), 0o600)
}

// authority returns the path of the API's CA certificate.
func (n *node) authority() string { return filepath.Join(n.dir, "api-ca.pem") }

func (n *node) config() string { return filepath.Join(n.dir, "kmsd.yaml") }

// run runs a kmsd command for the node and returns its output.
func (n *node) run(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, n.program, args...)
	cmd.Env = n.environment()
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("kmsd %s: %w: %s", args[0], err, stderr.Bytes())
	}
	return out, nil
}

// environment returns an environment without the settings of other clusters.
func (n *node) environment() []string {
	env := []string{"KMSD_CONFIG=" + n.config(), "AWS_ACCESS_KEY_ID=" + rootAccessKeyID, "AWS_SECRET_ACCESS_KEY=" + rootSecretAccessKey, "AWS_EC2_METADATA_DISABLED=true"}
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "KMSD_") && !strings.HasPrefix(v, "AWS_") {
			env = append(env, v)
		}
	}
	return env
}

// start starts the process.
func (n *node) start() error {
	p := launcher.New(exec.Command(n.program, "server"))
	p.Cmd.Env = n.environment()
	if err := p.Start(); err != nil {
		return err
	}
	n.process = p
	return nil
}

// stop shuts the process down gracefully, if it is running.
func (n *node) stop() error {
	if n.process == nil {
		return nil
	}
	err := n.process.Stop()
	n.process = nil
	return err
}

// join adds the node to another node's cluster.
func (n *node) join(ctx context.Context, of *node) error {
	out, err := of.run(ctx, "token", "create", "--json")
	if err != nil {
		return err
	}
	var made struct{ Token string }
	if err := json.Unmarshal(out, &made); err != nil {
		return err
	}
	if _, err := n.run(ctx, "join", "--token", made.Token, of.cluster); err != nil {
		return err
	}
	ca, err := os.ReadFile(of.authority())
	if err != nil {
		return err
	}
	return os.WriteFile(n.authority(), ca, 0o600)
}

// mostResident returns the process's peak resident memory in bytes (proc(5): VmHWM).
func (n *node) mostResident() (bytes int64) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.process.Cmd.Process.Pid)) // empty on other systems
	_, rest, _ := strings.Cut(string(text), "VmHWM:")
	_, _ = fmt.Sscan(rest, &bytes)
	return bytes << 10
}

// processor returns the CPU time that the process has used.
func (n *node) processor() time.Duration {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.process.Cmd.Process.Pid)) // 0 if there is none
	_, rest, _ := strings.Cut(string(text), ") ")
	f := strings.Fields(rest)
	if len(f) < 13 {
		return 0
	}
	user, _ := strconv.ParseInt(f[11], 10, 64)
	system, _ := strconv.ParseInt(f[12], 10, 64)
	return time.Duration(user+system) * 10 * time.Millisecond // proc(5): clock ticks
}
