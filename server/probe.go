package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// probeWait is how long a probe waits for a test. A slower test continues in the background.
	probeWait = 8 * time.Second
	// probeReuse is how long a test's results are reused, which bounds the load that callers can cause.
	probeReuse = 5 * time.Second
	// probeTimeout bounds a test. It is as long as a seal may need to reject a PIN.
	probeTimeout = sealTimeout
)

// probes holds the tests that use the network or a disk.
type probes struct {
	links, disks, files, seals, store, cpu, listing, survey sharedTest
	// facts are the outcome of survey.
	facts atomic.Pointer[doctor.Facts]
}

// A sharedTest runs once for all concurrent callers, so that a disk that hangs blocks one goroutine.
type sharedTest struct {
	mu   sync.Mutex
	last *testRun // guarded by mu
}

type testRun struct {
	done    chan struct{} // closed after the other fields are set
	ended   time.Time
	results []doctor.Result
}

func (r *testRun) isOlderThan(age time.Duration) bool {
	select {
	case <-r.done:
		return time.Since(r.ended) >= age
	default:
		return false
	}
}

// start returns the current run, and starts a new one if there is none.
func (t *sharedTest) start(ctx context.Context, test func(context.Context) []doctor.Result) *testRun {
	return t.startAfter(ctx, probeReuse, test)
}

// startAfter is start for a test whose results are reused for the given time.
func (t *sharedTest) startAfter(ctx context.Context, reuse time.Duration, test func(context.Context) []doctor.Result) *testRun {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last != nil && !t.last.isOlderThan(reuse) {
		return t.last
	}
	run := &testRun{done: make(chan struct{})}
	t.last = run
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
		defer cancel()
		run.results = test(ctx)
		run.ended = time.Now()
		close(run.done)
	}()
	return run
}

// wait returns the results, or a failure of check if they are not there when ctx is done.
func (r *testRun) wait(ctx context.Context, check doctor.Check) []doctor.Result {
	select {
	case <-r.done:
	case <-ctx.Done():
	}
	select {
	case <-r.done:
		return r.results
	default:
		return []doctor.Result{check.Fail("the test did not finish within "+probeWait.String(), nil, doctor.ShowLog)}
	}
}

// Probe makes every member run its checks.
func (n adminNode) Probe(ctx context.Context) *admin.ProbeClusterResponse {
	out := new(admin.ProbeClusterResponse)
	for _, p := range n.cluster.Probes(ctx) {
		var probe admin.NodeProbe
		err := p.Err
		if err == nil {
			err = json.Unmarshal(p.Result, &probe)
		}
		if err != nil {
			probe = admin.NodeProbe{Problem: err.Error()}
		}
		probe.MemberID, probe.Name = p.NodeID, cmp.Or(p.Name, probe.Name)
		out.Nodes = append(out.Nodes, probe)
	}
	return out
}

// probe is cluster.Handlers.Probe.
func (n adminNode) probe(ctx context.Context) []byte {
	links, disks := n.probes.links.start(ctx, n.testLinks), n.probes.disks.start(ctx, n.testDisks)
	seals, store := n.probes.seals.start(ctx, n.nextStart.probe), n.probes.store.start(ctx, n.testBackupStore)
	files := n.probes.files.start(ctx, n.testFiles)
	cpu := n.probes.cpu.start(ctx, func(context.Context) []doctor.Result { return doctor.Starvation(time.Sleep) })
	ctx, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	listing := n.testListing(ctx)
	survey := n.probes.survey.startAfter(ctx, 0, n.survey)
	n.cluster.AwaitProgress(ctx)
	results := slices.Concat(
		listing,
		n.statusResults(ctx),
		n.deadlines.results(ctx),
		keyQuotaResults(n.cluster.State().View()),
		[]doctor.Result{doctor.SwapUse(os.DirFS("/"))},
		links.wait(ctx, doctor.Ports),
		disks.wait(ctx, doctor.DiskSync),
		files.wait(ctx, doctor.Audit),
		seals.wait(ctx, doctor.Seal),
		store.wait(ctx, doctor.Backups),
		cpu.wait(ctx, doctor.Node),
	)
	host := n.cfg.host()
	for i, r := range results {
		results[i].Fix = host.Fit(r.Fix)
	}
	out := admin.NodeProbe{Name: n.cfg.Name, Results: results}
	if survey.wait(ctx, doctor.Node) == nil {
		out.Facts, _ = json.Marshal(n.probes.facts.Load()) // they are strings and numbers
	}
	text, _ := json.Marshal(out)
	return text
}

// statusResults sorts what kmsd status knows into checks.
func (n adminNode) statusResults(ctx context.Context) []doctor.Result {
	status := n.localStatus(ctx)
	results := slices.Concat(readinessResults(status), n.certificateResults(status.CertificateExpires), n.lastBackupResults(status))
	for _, w := range status.Fixes {
		if !doctor.KindOf(w).Is(doctor.Retested) {
			results = append(results, doctor.FromStatus(w))
		}
	}
	return results
}

func readinessResults(status *admin.GetStatusResponse) []doctor.Result {
	if !status.Ready {
		cause := errors.New(strings.Join(status.NotReady, "; "))
		return []doctor.Result{doctor.Node.Fail("the node is not ready", cause, doctor.ShowLog)}
	}
	return []doctor.Result{doctor.Node.OK("the node is ready and runs " + status.Release)}
}
