// Package realcluster runs a cluster of real kmsd processes, with TLS, for the tests of programs that
// use one. It builds the binary from the checkout. It is not part of the product.
package realcluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
	"github.com/kmsd/kmsd/test/kit/testhost"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// The cluster's operator account, and the Region of its clients.
const (
	Account = "123456789012"
	Region  = "us-east-1"
)

// Cluster is a running cluster. It is killed when the test ends.
type Cluster struct {
	// Binary is the path of kmsd. Its directory also has the link age-plugin-kmsd.
	Binary string
	Nodes  []*Node
	// CAFile is the path of the CA certificate that clients must trust.
	CAFile string
	// AccessKeyID and SecretAccessKey are the credential of Account's root user.
	AccessKeyID, SecretAccessKey string

	t    testing.TB
	home string
}

// Node is one process of a Cluster.
type Node struct {
	// Endpoint is the URL of its API, on 127.0.0.1.
	Endpoint string
	// DataDir is its data directory, which includes the audit log.
	DataDir string
	// KMIP is the address of its KMIP listener, if the cluster was started with that option.
	KMIP string

	clusterAddr string
	settings    []string
	process     *Daemon
}

// Start builds kmsd, starts a cluster and waits until all nodes vote, which takes ten seconds if
// there are several. apiNames are further host names or addresses for the nodes' certificates.
func Start(t testing.TB, size int, apiNames ...string) *Cluster {
	t.Helper()
	return StartWith(t, size, Options{APINames: apiNames})
}

// Options apply to every node.
type Options struct {
	// Binary is a kmsd that the test has built already.
	Binary   string
	APINames []string
	KMIP     bool
	// Settings are further environment variables, such as KMSD_API_PROXY_PROTOCOL=127.0.0.2/32.
	Settings []string
}

// StartWith is Start with more options.
func StartWith(t testing.TB, size int, options Options) *Cluster {
	t.Helper()
	c := &Cluster{t: t, home: t.TempDir(), Binary: options.Binary}
	if c.Binary == "" {
		c.Binary = build(t)
	}
	first := c.addNode(options)
	var created struct{ AccessKeyID, SecretAccessKey, APICAFile string }
	c.decode(c.onNode(first, "init", "--json", "--account", Account), &created)
	c.AccessKeyID, c.SecretAccessKey, c.CAFile = created.AccessKeyID, created.SecretAccessKey, created.APICAFile
	c.Restart(first)
	for range size - 1 {
		var made struct{ Token string }
		c.decode(c.onNode(first, "token", "create", "--json"), &made)
		n := c.addNode(options)
		c.onNode(n, "join", "--token", made.Token, first.clusterAddr)
		c.Restart(n)
	}
	c.await(func() error {
		out, _ := c.Command("kmsd", "members", "--json", "--endpoint", first.Endpoint).Output()
		if bytes.Count(out, []byte(`"voter"`)) != size-1 { // the other one is the leader
			return errors.New("not all nodes vote")
		}
		return nil
	}, c.Nodes...)
	return c
}

// Attach returns a Cluster for calls to a node that the test runs by other means. It has no Binary.
func Attach(t testing.TB, endpoint, caFile, accessKeyID, secretAccessKey string) *Cluster {
	nodes := []*Node{{Endpoint: endpoint}}
	return &Cluster{t: t, home: t.TempDir(), Nodes: nodes, CAFile: caFile, AccessKeyID: accessKeyID, SecretAccessKey: secretAccessKey}
}

func build(t testing.TB) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "kmsd")
	if err := launcher.Build(t.Context(), binary, launcher.Variant{}); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("kmsd", filepath.Join(filepath.Dir(binary), "age-plugin-kmsd")); err != nil {
		t.Fatal(err)
	}
	return binary
}

func (c *Cluster) addNode(options Options) *Node {
	dir, api := testhost.NodeDir(c.t), testport.Addr(c.t)
	n := &Node{Endpoint: "https://" + api, DataDir: filepath.Join(dir, "data"), clusterAddr: testport.Addr(c.t)}
	n.settings = []string{
		fmt.Sprint("KMSD_NAME=kms", len(c.Nodes)+1),
		"KMSD_DATA=" + n.DataDir,
		"KMSD_SEAL=file:" + filepath.Join(dir, "seal.key"),
		"KMSD_SEAL_ON_SAME_DISK=true",
		"KMSD_API_LISTEN=" + api,
		"KMSD_API_NAME=" + strings.Join(append([]string{"localhost"}, options.APINames...), ","),
		"KMSD_CLUSTER_LISTEN=" + n.clusterAddr,
		"KMSD_CLUSTER_ADVERTISE=" + n.clusterAddr,
		"KMSD_METRICS_LISTEN=127.0.0.1:0",
	}
	if options.KMIP {
		n.KMIP = testport.Addr(c.t)
		n.settings = append(n.settings, "KMSD_KMIP_LISTEN="+n.KMIP)
	}
	n.settings = append(n.settings, options.Settings...)
	c.Nodes = append(c.Nodes, n)
	return n
}

func (c *Cluster) onNode(n *Node, args ...string) string {
	c.t.Helper()
	cmd := exec.Command(c.Binary, args...)
	cmd.Env = n.settings
	return c.output(cmd)
}

// Restart starts a node that is not running, and waits until it is ready.
func (c *Cluster) Restart(n *Node) {
	c.t.Helper()
	server := exec.Command(c.Binary, "server")
	server.Env = n.settings
	n.process = StartDaemon(c.t, server)
	c.await(func() error { return c.Command("kmsd", "status", "--endpoint", n.Endpoint).Run() }, n)
}

// await polls ready until it succeeds. It fails the test as soon as one of the nodes exits.
func (c *Cluster) await(ready func() error, nodes ...*Node) {
	c.t.Helper()
	var processes []*launcher.Process
	for _, n := range nodes {
		processes = append(processes, n.process.Process)
	}
	if err := launcher.Await(c.t.Context(), waitTimeout, pollInterval, ready, processes...); err != nil {
		c.t.Fatal("waiting for the cluster: ", err)
	}
}

// Kill kills a node's process, if it is running.
func (c *Cluster) Kill(n *Node) { n.process.Kill() }

// Signal sends a signal to a node's process.
func (c *Cluster) Signal(n *Node, signal os.Signal) {
	c.t.Helper()
	if err := n.process.Cmd.Process.Signal(signal); err != nil {
		c.t.Fatal(err)
	}
}

// Endpoints returns the nodes' URLs.
func (c *Cluster) Endpoints() []string {
	var urls []string
	for _, n := range c.Nodes {
		urls = append(urls, n.Endpoint)
	}
	return urls
}

// Env returns the whole environment of a client that calls the first node as the root user. None of
// the machine's AWS settings are in it. Variables in more take precedence.
func (c *Cluster) Env(more ...string) []string {
	return append([]string{
		"PATH=" + filepath.Dir(c.Binary) + string(filepath.ListSeparator) + os.Getenv("PATH"),
		"HOME=" + c.home,
		"LANG=C.UTF-8",
		"AWS_EC2_METADATA_DISABLED=true",
		"AWS_PAGER=",
		"AWS_ENDPOINT_URL=" + c.Nodes[0].Endpoint,
		"AWS_CA_BUNDLE=" + c.CAFile,
		"NODE_EXTRA_CA_CERTS=" + c.CAFile,
		"AWS_REGION=" + Region,
		"AWS_DEFAULT_REGION=" + Region,
		"AWS_ACCESS_KEY_ID=" + c.AccessKeyID,
		"AWS_SECRET_ACCESS_KEY=" + c.SecretAccessKey,
	}, more...)
}

// Command prepares a program with Env. The name "kmsd" stands for Binary.
func (c *Cluster) Command(name string, args ...string) *exec.Cmd {
	if name == "kmsd" {
		name = c.Binary
	}
	cmd := exec.CommandContext(c.t.Context(), name, args...)
	cmd.Env = c.Env()
	return cmd
}

// Run runs a Command, which must succeed, and returns its standard output.
func (c *Cluster) Run(name string, args ...string) string {
	c.t.Helper()
	return c.output(c.Command(name, args...))
}

// Shell returns a shell for a page's commands, with Env and an empty directory. Its "aws" is Debian's
// AWS CLI, which gets the endpoint as a flag because it does not read AWS_ENDPOINT_URL.
func (c *Cluster) Shell() manual.Shell {
	return manual.Shell{Dir: testhost.SocketDir(c.t), Env: c.Env(), Prelude: `aws() { /usr/bin/aws --endpoint-url "$AWS_ENDPOINT_URL" "$@"; }`}
}

func (c *Cluster) output(cmd *exec.Cmd) string {
	c.t.Helper()
	out, err := cmd.Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		c.t.Fatalf("%s: %v\n%s", cmd, err, failed.Stderr)
	} else if err != nil {
		c.t.Fatalf("%s: %v", cmd, err)
	}
	return string(out)
}

func (c *Cluster) decode(text string, v any) {
	c.t.Helper()
	if err := json.Unmarshal([]byte(text), v); err != nil {
		c.t.Fatal(err)
	}
}

// waitTimeout limits every wait. A passing test never reaches it.
const waitTimeout = 5 * time.Minute

const pollInterval = 250 * time.Millisecond

// Until polls done until it returns true.
func Until(t testing.TB, what string, done func() bool) {
	t.Helper()
	deadline := time.After(waitTimeout)
	for !done() {
		select {
		case <-time.After(pollInterval):
		case <-deadline:
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}
