package integration_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

// A process is one run of kmsd.
type process = launcher.Process

// command returns a run of the program that is not started yet. It inherits no
// KMSD_ variable.
func command(args ...string) *process {
	if len(args) > 0 && args[0] == "dev" { // its log says where the nodes are
		args = slices.Insert(slices.Clone(args), 1, "--log-level=info")
	}
	return commandOf(binary, args...)
}

// commandOf is command for another build.
func commandOf(program string, args ...string) *process {
	p := launcher.New(exec.Command(program, args...))
	// The race detector would sleep for a second at each exit.
	p.Cmd.Env = append(p.Cmd.Env, "GORACE=atexit_sleep_ms=20")
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "KMSD_") {
			p.Cmd.Env = append(p.Cmd.Env, v)
		}
	}
	return p
}

// A node is where one node of a cluster listens.
type node struct{ id, endpoint, metrics string }

// A cluster is one "kmsd dev" that is ready.
type cluster struct {
	*process
	nodes                        []node
	accessKey, secretKey, region string
}

// launch starts a cluster on ports that the kernel chooses and waits until it is
// ready. The environment file goes to dir. adapt may change the process.
func launch(dir string, adapt func(*process), args ...string) (*cluster, error) {
	envFile := filepath.Join(dir, "env")
	if err := os.Remove(envFile); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	p := command(append([]string{"dev", "--listen", "127.0.0.1:0", "--env-file", envFile}, args...)...)
	if adapt != nil {
		adapt(p)
	}
	if err := p.Start(); err != nil {
		return nil, err
	}
	if err := p.AwaitDev(waitTimeout, devNodes(args)); err != nil {
		p.Kill()
		return nil, err
	}
	c := &cluster{process: p}
	env, err := os.ReadFile(envFile)
	if err == nil {
		err = c.read(string(env))
	}
	if err != nil {
		p.Kill()
		return nil, err
	}
	return c, nil
}

// devNodes is how many nodes "kmsd dev" starts.
func devNodes(args []string) int {
	if i := slices.Index(args, "--nodes"); i >= 0 {
		n, _ := strconv.Atoi(args[i+1])
		return n
	}
	return 3
}

// read takes what the cluster says about itself.
func (c *cluster) read(env string) error {
	dev, err := c.ReadDev(env)
	c.accessKey, c.secretKey, c.region = dev.AccessKeyID, dev.SecretAccessKey, dev.Region
	for _, n := range dev.Nodes {
		c.nodes = append(c.nodes, node{n.ID, n.Endpoint, n.Metrics})
	}
	return err
}

// startCluster starts a cluster that ends with the test, if it has not before. A
// test that fails shows the end of its log.
func startCluster(t *testing.T, adapt func(*process), args ...string) *cluster {
	t.Helper()
	c, err := launch(t.TempDir(), adapt, args...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if c.Running() {
			if err := c.Stop(); err != nil {
				t.Error(err)
			}
		}
		if t.Failed() {
			t.Log(c.Tail())
		}
	})
	return c
}
