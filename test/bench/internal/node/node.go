// Package node runs kmsd processes on generated states, for the benchmarks. It listens only on
// loopback, and is not part of the product.
package node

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

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// startLimit bounds the wait for a node's first response.
const startLimit = 5 * time.Minute

// A Node is one "kmsd server" on loopback.
type Node struct {
	Program, Data string // paths
	// Settings are further environment variables, such as KMSD_AUDIT_KEEP=400d.
	Settings []string
	// Client calls the running process.
	Client *Client

	dir, seal             string // paths
	cluster, api, metrics string // addresses
	process               *launcher.Process
}

// New chooses a node's addresses and writes its configuration.
func New(program, dir string) (*Node, error) {
	n := &Node{Program: program, dir: dir, Data: filepath.Join(dir, "data"), seal: filepath.Join(dir, "seal.key")}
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
		n.Data, "file:"+n.seal, n.cluster, n.api, n.metrics)
	return n, os.WriteFile(n.config(), []byte(text), 0o600)
}

// authority returns the path of the API's CA certificate.
func (n *Node) authority() string { return filepath.Join(n.dir, "api-ca.pem") }

func (n *Node) config() string { return filepath.Join(n.dir, "kmsd.yaml") }

// Run runs a kmsd command for the node and returns its output.
func (n *Node) Run(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, n.Program, args...)
	cmd.Env = n.environment()
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("kmsd %s: %w: %s", args[0], err, stderr.Bytes())
	}
	return out, nil
}

// ClientSettings are the Settings with which commands such as kmsd key call the node's API.
func (n *Node) ClientSettings() []string {
	return []string{"AWS_ENDPOINT_URL=https://" + n.api, "AWS_CA_BUNDLE=" + n.authority(), "AWS_REGION=" + Region}
}

// environment returns the environment of the node's server and commands.
func (n *Node) environment() []string {
	env := Environment("KMSD_CONFIG="+n.config(), "AWS_ACCESS_KEY_ID="+rootAccessKeyID, "AWS_SECRET_ACCESS_KEY="+rootSecretAccessKey)
	return append(env, n.Settings...)
}

// Environment returns this process's environment without the settings of other clusters, followed by more.
func Environment(more ...string) []string {
	env := []string{"AWS_EC2_METADATA_DISABLED=true"}
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "KMSD_") && !strings.HasPrefix(v, "AWS_") {
			env = append(env, v)
		}
	}
	return append(env, more...)
}

// Start starts the process, and returns the time until its first response.
func (n *Node) Start(ctx context.Context) (took time.Duration, err error) {
	began := time.Now()
	p := launcher.New(exec.Command(n.Program, "server"))
	p.Cmd.Env = n.environment()
	if err := p.Start(); err != nil {
		return 0, err
	}
	n.process = p
	if n.Client, err = newClient(n); err != nil {
		return 0, err
	}
	err = launcher.Await(ctx, startLimit, 10*time.Millisecond, n.Client.encryptOnce, p)
	return time.Since(began), err
}

// Kill ends the running process as a crash would.
func (n *Node) Kill() {
	n.process.Kill()
	n.process = nil
}

// Stop shuts the process down gracefully, if it is running.
func (n *Node) Stop() error {
	if n.process == nil {
		return nil
	}
	err := n.process.Stop()
	n.process = nil
	return err
}

// Join adds the node to another node's cluster.
func (n *Node) Join(ctx context.Context, of *Node) error {
	out, err := of.Run(ctx, "token", "create", "--json")
	if err != nil {
		return err
	}
	var made struct{ Token string }
	if err := json.Unmarshal(out, &made); err != nil {
		return err
	}
	if _, err := n.Run(ctx, "join", "--token", made.Token, of.cluster); err != nil {
		return err
	}
	ca, err := os.ReadFile(of.authority())
	if err != nil {
		return err
	}
	return os.WriteFile(n.authority(), ca, 0o600)
}

// PeakResident returns the process's peak resident memory in bytes (proc(5): VmHWM).
func (n *Node) PeakResident() (bytes int64) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.process.Cmd.Process.Pid)) // empty on other systems
	_, rest, _ := strings.Cut(string(text), "VmHWM:")
	_, _ = fmt.Sscan(rest, &bytes)
	return bytes << 10
}

// CPUTime returns the CPU time that the process has used.
func (n *Node) CPUTime() time.Duration {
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
