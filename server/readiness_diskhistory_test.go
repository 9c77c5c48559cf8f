package server

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// A modelDisk is a node's audit disk, and the way in which the node answers. Times count from the test's start.
type modelDisk struct {
	from, until time.Duration // of the fault
	write       time.Duration // how long a write takes during the fault; 0 if it waits for the end
	usual       time.Duration // how long it takes otherwise
	idle        bool          // only probes touch the disk
	latency     time.Duration // of a request to the node, and of its answer
	silentFrom  time.Duration // 0 if the node always answers
	old         bool          // the node refuses the topic
}

// A modelNode runs a watch on a modelDisk.
type modelNode struct {
	modelDisk
	start time.Time
	watch *auditDiskWatch

	mu          sync.Mutex
	began, ends time.Duration // guarded by mu; of the latest write
}

func (n *modelNode) touch() {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := time.Since(n.start)
	if now < n.ends {
		return
	}
	n.began = now
	switch {
	case now < n.from || now >= n.until:
		n.ends = now + n.usual
	case n.write > 0:
		n.ends = min(now+n.write, n.until)
	default:
		n.ends = n.until
	}
}

func (n *modelNode) blocked() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	if now := time.Since(n.start); now < n.ends {
		return now - n.began
	}
	return 0
}

func (n *modelNode) answer(ctx context.Context) ([]byte, error) {
	if n.old {
		return nil, awstypes.ErrUnavailable
	}
	if n.silentFrom > 0 && time.Since(n.start) >= n.silentFrom {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	sleep.For(ctx, n.latency)
	defer sleep.For(ctx, n.latency)
	n.touch()
	return json.Marshal(n.blocked())
}

// observeWatches runs a node for each disk, and calls observe every 10 ms with the nodes' readiness.
func observeWatches(t *testing.T, limit, length time.Duration, disks []modelDisk, observe func(now time.Duration, ready []bool)) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		nodes := map[string]*modelNode{}
		var names []string
		for i, disk := range disks {
			names = append(names, strconv.Itoa(i))
			nodes[names[i]] = &modelNode{modelDisk: disk, start: start}
		}
		call := func(ctx context.Context, member, _ string, _ []byte) ([]byte, error) {
			return nodes[member].answer(ctx)
		}
		for i, name := range names {
			n := nodes[name]
			others := slices.Concat(names[:i], names[i+1:])
			n.watch = &auditDiskWatch{limit: limit, blocked: n.blocked, probe: n.touch, others: func() []string { return others }, call: call}
			go n.watch.run(t.Context())
		}
		ready := make([]bool, len(names))
		for ; time.Since(start) < length; time.Sleep(10 * time.Millisecond) {
			synctest.Wait()
			for i, name := range names {
				n := nodes[name]
				ready[i] = n.watch.check() == nil
				if ready[i] && !n.idle { // calls reach only a node that is ready
					n.touch()
				}
			}
			observe(time.Since(start), ready)
		}
	})
}

// A readySpan is what the first node's readiness must be during a time.
type readySpan struct {
	from, until time.Duration
	ready       bool
}

func TestSlowAuditDiskIsAvoidedWhileAMemberIsFree(t *testing.T) {
	t.Parallel()
	const s, ms = time.Second, time.Millisecond
	slow := modelDisk{until: 20 * s, write: 3 * s}
	lessSlow := modelDisk{until: 20 * s, write: s}
	slowIdle := modelDisk{until: 20 * s, write: 3 * s, idle: true}
	paused := modelDisk{until: 8 * s}
	free := modelDisk{}
	avoided := []readySpan{{0, 750 * ms, true}, {900 * ms, 20 * s, false}, {20*s + 300*ms, 22 * s, true}}
	kept := []readySpan{{0, 22 * s, true}}
	for _, tt := range []struct {
		name  string
		sync  bool
		disks []modelDisk
		want  []readySpan
	}{
		{name: "one of three", disks: []modelDisk{slow, free, free}, want: avoided},
		{name: "two of three", disks: []modelDisk{slow, slow, free}, want: avoided},
		{name: "the others are idle", disks: []modelDisk{slow, slowIdle, {idle: true}}, want: avoided},
		{name: "writes take a second", disks: []modelDisk{lessSlow, lessSlow, free}, want: avoided},
		{name: "four of five", disks: []modelDisk{slow, slow, slowIdle, lessSlow, free}, want: avoided},
		{name: "beside a silent and an old member", disks: []modelDisk{slow, slow, {silentFrom: 1}, {old: true}, free}, want: avoided},
		{name: "all three", disks: []modelDisk{slow, slow, slowIdle}, want: kept},
		{name: "the third pauses later", disks: []modelDisk{paused, paused, {from: 600 * ms, until: 8 * s, idle: true}}, want: kept},
		{name: "the third resumes before the limit", disks: []modelDisk{paused, paused, {until: 600 * ms}}, want: kept},
		{name: "the third is silent", disks: []modelDisk{slow, slow, {silentFrom: 1}}, want: kept},
		{name: "the third is old", disks: []modelDisk{slow, slow, {old: true}}, want: kept},
		{
			name: "the third is busy and far away", disks: []modelDisk{slow, slow, {usual: 100 * ms, latency: 100 * ms}},
			want: []readySpan{{1500 * ms, 20 * s, false}},
		},
		{
			name: "the third falls silent", disks: []modelDisk{slow, slow, {silentFrom: 7 * s}},
			want: []readySpan{{s, 7 * s, false}, {7900 * ms, 22 * s, true}},
		},
		{
			name: "the third pauses", disks: []modelDisk{slow, slow, {from: 7 * s, until: 10 * s}},
			want: []readySpan{{s, 7 * s, false}, {7500 * ms, 12 * s, true}, {13 * s, 20 * s, false}},
		},
		{
			name: "one slow write", disks: []modelDisk{{until: s}, free, free},
			want: []readySpan{{750 * ms, s, false}, {1300 * ms, 22 * s, true}},
		},
		{
			name: "with synced records", sync: true,
			disks: []modelDisk{{until: 20 * s, write: 3 * s, usual: 300 * ms}, slow, {usual: 300 * ms}},
			want:  []readySpan{{0, 2 * s, true}, {2500 * ms, 20 * s, false}, {21 * s, 22 * s, true}},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			limit := auditBlockedLimit
			if tt.sync {
				limit = auditBlockedLimitSync
			}
			observeWatches(t, limit, 22*s, tt.disks, func(now time.Duration, ready []bool) {
				for _, want := range tt.want {
					if now >= want.from && now < want.until && ready[0] != want.ready && !t.Failed() {
						t.Errorf("after %v: got ready %v, want %v", now, ready[0], want.ready)
					}
				}
			})
		})
	}
}

// randomPause returns three or five disks whose pauses start within spread, and the last start. They then all
// stay paused for twice the limit, and resume at any time before the first would count as failed.
func randomPause(r *rand.Rand, limit, spread time.Duration) (disks []modelDisk, allPaused time.Duration) {
	upTo := func(d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }
	disks = make([]modelDisk, 3+2*r.IntN(2))
	for i := range disks {
		disks[i] = modelDisk{from: upTo(spread), idle: i > 0 && r.IntN(2) == 0, latency: upTo(10 * time.Millisecond)}
		allPaused = max(allPaused, disks[i].from)
	}
	firstEnd := allPaused + 2*limit
	for i := range disks {
		disks[i].until = firstEnd + upTo(auditPauseLimit-firstEnd)
	}
	return disks, allPaused
}

func TestStaggeredPauseOfAllAuditDisksKeepsNodesReady(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(sweep.Seed(t), 0))
	for range sweep.Size(50, 2000) {
		limit := []time.Duration{auditBlockedLimit, auditBlockedLimitSync}[r.IntN(2)]
		disks, _ := randomPause(r, limit, limit*2/5)
		observeWatches(t, limit, auditPauseLimit+time.Second, disks, func(now time.Duration, ready []bool) {
			if slices.Contains(ready, false) && !t.Failed() {
				t.Errorf("limit %v, disks %+v: after %v, the nodes' readiness is %v", limit, disks, now, ready)
			}
		})
	}
}

// Until a pause has reached the last disk, it looks like a fault of the others.
func TestSpreadingPauseOfAuditDisksAlwaysLeavesANodeReady(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(sweep.Seed(t), 0))
	for range sweep.Size(50, 2000) {
		limit := []time.Duration{auditBlockedLimit, auditBlockedLimitSync}[r.IntN(2)]
		disks, allPaused := randomPause(r, limit, 4*time.Second)
		observeWatches(t, limit, auditPauseLimit+time.Second, disks, func(now time.Duration, ready []bool) {
			wantAll := now >= allPaused+limit+3*auditDiskPoll
			isWrong := !slices.Contains(ready, true) || (wantAll && slices.Contains(ready, false))
			if isWrong && !t.Failed() {
				t.Errorf("limit %v, disks %+v: after %v, the nodes' readiness is %v", limit, disks, now, ready)
			}
		})
	}
}
