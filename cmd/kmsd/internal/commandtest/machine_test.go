package commandtest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/testport"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // as a server does
	// The runtime's signal goroutines must not start in a synctest bubble.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGWINCH)
	m.Run()
}

// A machine runs the program in this process, with its own environment variables.
type machine struct {
	t         *testing.T
	env       map[string]string
	host      cluster.Host
	clock     cluster.Clock
	awsConfig *aws.Config           // replaces the AWS variables, unless it is nil
	installed string                // stands in for the default data directory
	settings  string                // stands in for the default configuration file
	hangups   chan chan<- os.Signal // receives the channel on which a server waits for SIGHUP
}

// newMachine returns a machine with real sockets and no environment variables.
func newMachine(t *testing.T) *machine {
	host := cluster.Host{DiskSpace: memnet.EmptyDisk}
	return &machine{t: t, env: map[string]string{}, host: host, hangups: make(chan chan<- os.Signal, 1)}
}

// newSimulatedMachine returns a machine with its own network, for use in a synctest bubble.
func newSimulatedMachine(t *testing.T) *machine {
	m := newMachine(t)
	m.host.Network, m.clock = memnet.New(1).Machine(0), memnet.NewClock()
	t.Cleanup(func() { time.Sleep(time.Second) }) // until the clients have noticed that their idle connections are closed
	return m
}

func (m *machine) simulated() bool { return m.host.Network != nil }

// freeAddr returns a loopback address whose port is free for TCP and UDP.
func (m *machine) freeAddr() string {
	if !m.simulated() {
		return testport.Addr(m.t)
	}
	l := m.listen()
	defer l.Close()
	return l.Addr().String()
}

// listen listens on a free port of a simulated machine.
func (m *machine) listen() net.Listener {
	l, err := m.host.Network.Listen("127.0.0.1:0")
	if err != nil {
		m.t.Fatal(err)
	}
	return l
}

// transport returns an HTTP transport on the machine's network.
func (m *machine) transport() *http.Transport {
	std := &cli.Streams{Network: m.host.Network}
	tr := &http.Transport{DialContext: std.Dial}
	m.t.Cleanup(tr.CloseIdleConnections)
	return tr
}

// useKey makes commands sign with an access key.
func (m *machine) useKey(id, secret string) {
	m.env["AWS_ACCESS_KEY_ID"], m.env["AWS_SECRET_ACCESS_KEY"] = id, secret
}

// process returns a process without input, with a copy of the machine's current environment.
func (m *machine) process(stdout, stderr io.Writer) cli.Process {
	env := variables(maps.Clone(m.env))
	env["HOME"] = cmp.Or(env["HOME"], "/nonexistent") // without it, login and logout would find the developer's files
	load := env.loadAWSConfig
	if fixed := m.awsConfig; fixed != nil {
		load = func(context.Context, ...func(*awsconfig.LoadOptions) error) (aws.Config, error) { return *fixed, nil }
	}
	return cli.Process{
		Stdin: strings.NewReader(""), Stdout: guardOutput(m.t, stdout), Stderr: stderr,
		Getenv: env.get, LookupEnv: env.lookup, Unsetenv: env.unset, LoadAWSConfig: load,
		NotifyHangup: m.notifyHangup, Network: m.host.Network, Clock: m.clock, DiskSpace: m.host.DiskSpace, Stat: m.stat,
	}
}

// stat hides a node that is installed on the developer's machine.
func (m *machine) stat(path string) (os.FileInfo, error) {
	switch {
	case path == "/var/lib/kmsd":
		path = m.installed
	case strings.HasPrefix(path, "/var/lib/kmsd/"):
		return nil, os.ErrPermission
	case path == "/etc/kmsd/kmsd.yaml":
		path = m.settings
	}
	return os.Lstat(path)
}

func (m *machine) notifyHangup(c chan<- os.Signal) (stop func()) {
	m.hangups <- c
	return func() {
		select {
		case <-m.hangups:
		default: // the test has taken it
		}
	}
}

// A result is the outcome of one run of the program.
type result struct {
	code     int
	out, err string
}

// run runs a command to completion.
func (m *machine) run(args ...string) result { return m.runWithInput("", args...) }

// runCLI runs a command without environment variables.
func runCLI(t *testing.T, args ...string) result { return newMachine(t).run(args...) }

// variables are the environment variables of a process.
type variables map[string]string

func (v variables) get(name string) string { return v[name] }

func (v variables) unset(name string) error {
	delete(v, name)
	return nil
}

func (v variables) lookup(name string) (string, bool) {
	value, set := v[name]
	return value, set
}

// loadAWSConfig is LoadDefaultConfig for the variables that the tests set. The SDK's own
// clients can reach only the test's S3 store.
func (v variables) loadAWSConfig(ctx context.Context, options ...func(*awsconfig.LoadOptions) error) (aws.Config, error) {
	env := awsconfig.EnvConfig{
		Credentials:           aws.Credentials{AccessKeyID: v["AWS_ACCESS_KEY_ID"], SecretAccessKey: v["AWS_SECRET_ACCESS_KEY"], SessionToken: v["AWS_SESSION_TOKEN"]},
		SharedConfigFile:      cmp.Or(v["AWS_CONFIG_FILE"], os.DevNull),
		SharedConfigProfile:   v["AWS_PROFILE"],
		SharedCredentialsFile: cmp.Or(v["AWS_SHARED_CREDENTIALS_FILE"], os.DevNull),
	}
	var given awsconfig.LoadOptions
	for _, option := range options {
		if err := option(&given); err != nil {
			return aws.Config{}, err
		}
	}
	fromEnv := func(o *awsconfig.LoadOptions) error {
		o.SharedConfigFiles, o.SharedCredentialsFiles = []string{env.SharedConfigFile}, []string{env.SharedCredentialsFile}
		o.SharedConfigProfile, o.Region, o.RetryMaxAttempts = env.SharedConfigProfile, v["AWS_REGION"], 1
		if env.Credentials.HasKeys() && given.SharedConfigProfile == "" {
			o.Credentials = credentials.StaticCredentialsProvider{Value: env.Credentials}
		}
		o.BaseEndpoint = v["AWS_ENDPOINT_URL_S3"]
		if o.BaseEndpoint == "" {
			o.BaseEndpoint, o.HTTPClient = "https://aws.invalid", offline{}
			return nil
		}
		roots, err := os.ReadFile(v["AWS_CA_BUNDLE"])
		o.CustomCABundle = bytes.NewReader(roots)
		return err
	}
	cfg, err := awsconfig.LoadDefaultConfig(ctx, slices.Insert(options, 0, fromEnv)...)
	cfg.ConfigSources = append(cfg.ConfigSources, env)
	return cfg, err
}

// offline is an HTTP client that sends nothing.
type offline struct{}

func (offline) Do(*http.Request) (*http.Response, error) {
	return nil, errors.New("the test has no AWS service")
}
