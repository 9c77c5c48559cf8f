//go:build netns

package integration_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/smithy-go/middleware"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

// A host is a member on a simulated machine, with its own network namespace, data file system and
// clock, and a supervisor that restarts the node whenever it exits.
type host struct {
	chaos   *chaos
	m       *member
	at      int    // index among the nodes, from 0
	program string // kmsd with failpoints
	machine string // the directory of KMSD_FAILPOINT_MACHINE
	http    *awshttp.BuildableClient
	power   sync.Mutex // held while the machine is powered off

	mu      sync.Mutex
	runs    []*process // guarded by mu; the last one may run
	journal *journal   // guarded by mu; of the last run
	leaves  bool       // guarded by mu; it was asked to leave the cluster
}

const (
	// diskSize is the size of a host's data file system. It uses that much memory when it is full.
	diskSize = 256 << 20
	// restartDelay is the delay before a node that has exited is restarted.
	restartDelay = 200 * time.Millisecond
)

// volume returns the mount point of the host's second file system, which holds the audit log.
func (h *host) volume() string { return filepath.Join(h.m.dir, "volume") }

// newDisk mounts an empty file system of the host's own.
func (h *host) newDisk(path string) {
	t := h.m.f.t
	t.Helper()
	must(t, "making a directory for a disk", 0, os.MkdirAll(path, 0o700))
	must(t, "mounting a disk", 0, syscall.Mount(namePrefix, path, "tmpfs", 0, fmt.Sprintf("mode=0700,size=%d", diskSize)))
	t.Cleanup(func() {
		if err := syscall.Unmount(path, syscall.MNT_DETACH); err != nil {
			t.Error("unmounting a disk: ", err)
		}
	})
}

// run keeps restarting the node until ctx is done, and then stops it.
func (h *host) run(ctx context.Context) error {
	for {
		p, err := h.start(ctx)
		if p == nil || err != nil {
			return err
		}
		select {
		case <-p.Exited:
		case <-ctx.Done():
			return p.Stop()
		}
		if err := h.checkEnd(p); err != nil {
			return err
		}
		if !wait(ctx, time.After(restartDelay)) {
			return nil
		}
		if h.isOut() {
			if err := h.joinAgain(ctx); err != nil {
				return err
			}
		}
	}
}

// start starts the node as soon as the machine has power. It returns nil if ctx is done.
func (h *host) start(ctx context.Context) (*process, error) {
	h.power.Lock()
	defer h.power.Unlock()
	if ctx.Err() != nil {
		return nil, nil
	}
	p, err := h.command("server")
	if err != nil {
		return nil, err
	}
	setenv("KMSD_FAILPOINT_MACHINE="+h.machine, "KMSD_FAILPOINT_SETTINGS=brief")(p)
	j, err := newJournal(p)
	if err != nil {
		return nil, err
	}
	if err := p.Start(); err != nil {
		return nil, errors.Join(err, j.close())
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.runs, h.journal = append(h.runs, p), j
	return p, j.begin()
}

// tidy removes old audit files, as an operator would after archiving them.
func (h *host) tidy() error {
	files, err := filepath.Glob(filepath.Join(h.volume(), "audit", "*.jsonl*"))
	slices.Sort(files)
	for _, old := range files[:max(0, len(files)-2)] {
		err = errors.Join(err, os.Remove(old))
	}
	return err
}

// command returns a run of the program on the host that is not started yet.
func (h *host) command(args ...string) (*process, error) {
	p := command()
	path, err := exec.LookPath("ip")
	p.Cmd.Path, p.Cmd.Args = path, append([]string{path, "netns", "exec", namespace(h.at), h.program}, args...)
	setenv("KMSD_CONFIG="+h.m.config, "KMSD_AUDIT_DIR="+filepath.Join(h.volume(), "audit"), "KMSD_LOG_LEVEL=debug")(p)
	return p, err
}

// checkEnd returns an error if the program crashed, or exited in a way after which systemd would
// not restart it.
func (h *host) checkEnd(p *process) error {
	code, err := p.Wait(launcher.ExitTimeout)
	if err == nil {
		h.latestJournal().await()
		err = p.Raced()
	}
	if strings.Contains(p.Stderr.String(), "goroutine ") {
		err = errors.New("it panicked")
	}
	if status, ok := p.Cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signal() == syscall.SIGPIPE {
		err = errors.New("it died because nobody reads its log")
	}
	if err == nil && !h.isOut() && (code == codeUsage || code == codeUndecodable || code == codeNotConfigured) {
		err = errors.New("starting it again does not help")
	}
	if err != nil {
		return fmt.Errorf("%s exited with code %d: %w\n%s", h.m.name, code, err, p.Tail())
	}
	return nil
}

// process returns the latest run.
func (h *host) process() *process {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.runs[len(h.runs)-1]
}

func (h *host) latestJournal() *journal {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.journal
}

// said counts the occurrences of text in the logs of all runs.
func (h *host) said(text string) (n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range h.runs {
		n += strings.Count(p.Stderr.String(), text)
	}
	return n
}

// set changes the machine that the node sees; see package internal/sys/failpoint.
func (h *host) set(setting, value string) error {
	next := filepath.Join(h.machine, "next "+setting)
	if err := os.WriteFile(next, []byte(value), 0o600); err != nil {
		return err
	}
	return os.Rename(next, filepath.Join(h.machine, setting))
}

// timesApplied returns how often a machine setting has affected the node.
func (h *host) timesApplied(setting string) (int, error) {
	text, err := os.ReadFile(filepath.Join(h.machine, "felt"))
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	return strings.Count("\n"+string(text), "\n"+setting), err
}

// metrics are the node's metric values by name and labels.
type metrics map[string]float64

// measure returns the node's metrics, or none if it does not respond promptly.
func (h *host) measure() metrics {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+h.m.metrics+"/metrics", nil)
	if err != nil {
		return nil
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil
	}
	out := metrics{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if n, err := strconv.ParseFloat(value, 64); err == nil && strings.HasPrefix(name, "kmsd_cluster_") {
			out[name] = n
		}
	}
	return out
}

// kms and iam return clients of the node that do not retry.
func (h *host) kms(who credential) *kms.Client {
	return kms.New(kms.Options{
		BaseEndpoint: h.endpoint(), Region: h.m.f.region, Retryer: aws.NopRetryer{}, HTTPClient: h.http, Credentials: provide(who),
		APIOptions: []func(*middleware.Stack) error{addAttemptHeaders},
	})
}

func (h *host) iam(who credential) *iam.Client {
	return iam.New(iam.Options{
		BaseEndpoint: h.endpoint(), Region: "us-east-1", Retryer: aws.NopRetryer{}, HTTPClient: h.http, Credentials: provide(who),
		APIOptions: []func(*middleware.Stack) error{addAttemptHeaders},
	})
}

func (h *host) endpoint() *string { return aws.String("https://" + h.m.api) }

func provide(c credential) aws.CredentialsProvider {
	return credentials.NewStaticCredentialsProvider(c.AccessKeyID, c.SecretAccessKey, "")
}
