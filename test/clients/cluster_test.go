package clients_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

const (
	// account is the account that kmsd dev makes unless told otherwise.
	account = "123456789012"
	// nodes is how many it runs.
	nodes = 3

	startTimeout = 3 * time.Minute
	stopTimeout  = time.Minute
)

// cluster is a cluster as clients see it; most tests use a running kmsd dev.
type cluster struct {
	endpoints           [nodes]string
	metrics             []string // URLs; empty for a site
	accessKeyID, secret string
	ca                  string // CA certificate file for TLS endpoints

	process *launcher.Process
}

// start runs kmsd dev and waits until it says that it is ready.
func start(binary, dir string) (*cluster, error) {
	envFile := filepath.Join(dir, "env")
	c := &cluster{process: launcher.New(exec.Command(binary, "dev", "--log-level", "info", "--listen", "127.0.0.1:0", "--env-file", envFile))}
	if err := c.process.Start(); err != nil {
		return nil, err
	}
	if err := c.ready(envFile); err != nil {
		return nil, errors.Join(err, c.stop(true))
	}
	return c, nil
}

// ready waits for the line with the cluster's connection settings, which envFile must also contain.
func (c *cluster) ready(envFile string) error {
	if err := c.process.AwaitDev(startTimeout, nodes); err != nil {
		return err
	}
	line := c.process.Stdout.String()
	if file, err := os.ReadFile(envFile); err != nil || strings.ReplaceAll(string(file), "\nexport ", " ") != line {
		return fmt.Errorf("kmsd dev printed %q and wrote %q (%v), want the same variables", line, file, err)
	}
	reported, err := c.process.ReadDev(line)
	c.accessKeyID, c.secret = reported.AccessKeyID, reported.SecretAccessKey
	for i, n := range reported.Nodes {
		c.endpoints[i], c.metrics = n.Endpoint, append(c.metrics, n.Metrics)
	}
	return err
}

// stop ends the cluster, which must exit cleanly, and shows its log when
// something failed.
func (c *cluster) stop(failed bool) error {
	err := c.process.Stop()
	if failed {
		fmt.Fprintf(os.Stderr, "log of kmsd dev:\n%s", c.process.Stderr)
	}
	return err
}
