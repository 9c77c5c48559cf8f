package cluster

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/internal/history"
	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// markedState has containedPosition, and lacks forkedPosition.
var (
	containedPosition = fsm.Position{Mark: 1, Index: 5}
	forkedPosition    = fsm.Position{Mark: 2, Index: 5}
)

func markedState() *fsm.Snapshot {
	m := fsm.New()
	m.Apply(5, must(fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{}, fsm.LeaderOpen{Term: 1, NodeID: "node", Mark: 1})))
	return m.Snapshot()
}

func storedAt(p fsm.Position) positionFile { return positionFile{"node", history.Point{Position: p}} }

// dirContent maps names to the values of JSON files, or to nil for directories.
type dirContent map[string]any

// writeTo writes the content, and returns the directory.
func (c dirContent) writeTo(t *testing.T, path string) dataDir {
	t.Helper()
	d := dataDir(path)
	for name, value := range c {
		var err error
		if value == nil {
			err = os.MkdirAll(d.path(name), 0o700)
		} else {
			err = d.writeChecked(name, value)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return d
}

// newTestHistory returns the history of a leader with markedState.
func newTestHistory(ask func() (*history.Claim, error)) *nodeHistory {
	h := &nodeHistory{nodeID: "node", started: make(chan struct{})}
	h.copy = &history.Copy{
		State: markedState, Log: raft.NewInmemStore(),
		Term:      func() uint64 { return 1 },
		LastIndex: func() uint64 { return 5 },
	}
	h.Gate = history.NewGate(history.Config{
		Copy: h.copy, Process: 1, Logger: slog.New(slog.DiscardHandler),
		Leads: func(uint64) bool { return true },
		Ask:   func(context.Context, string, history.Question) (*history.Claim, error) { return ask() },
	})
	return h
}

func TestOnlyTheNodesOwnPositionIsRead(t *testing.T) {
	t.Parallel()
	d := dirContent{filePosition: storedAt(containedPosition)}.writeTo(t, t.TempDir())
	for id, want := range map[string]fsm.Position{"node": containedPosition, "successor": {}} {
		if got, err := d.readPosition(id); err != nil || got.Position != want {
			t.Errorf("%s: got %v, %v, want %v", id, got, err, want)
		}
	}
}

func TestPositionIsSetBackOnlyToAShorterLog(t *testing.T) {
	t.Parallel()
	for end, want := range map[uint64]fsm.Position{4: {Mark: 2, Index: 4}, 5: containedPosition, 6: containedPosition} {
		d := dirContent{filePosition: storedAt(containedPosition)}.writeTo(t, t.TempDir())
		if err := d.limitPosition("node", fsm.Position{Mark: 2, Index: end}); err != nil {
			t.Fatal(err)
		}
		if got, err := d.readPosition("node"); err != nil || got.Position != want {
			t.Errorf("the log ends at %d: got %v, %v, want %v", end, got, err, want)
		}
	}
}

func TestPositionIsStoredOnceTheDiskWorks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		h := newTestHistory(nil)
		h.dir = dataDir(filepath.Join(t.TempDir(), "missing"))
		n := &Node{ctx: t.Context(), dir: h.dir, log: slog.New(slog.NewTextHandler(&log, nil))}
		h.start(n)
		pass := func(wantStored fsm.Position) {
			t.Helper()
			synctest.Sleep(3 * historyInterval)
			if got, err := h.dir.readPosition("node"); err != nil || got.Position != wantStored {
				t.Errorf("got %v, %v, want %v", got, err, wantStored)
			}
			if strings.Count(log.String(), "cannot store") != 1 {
				t.Errorf("got %q, want one warning", &log)
			}
		}
		pass(fsm.Position{})
		dirContent{".": nil}.writeTo(t, string(h.dir))
		pass(containedPosition)

		// An idle node does not write the file again.
		if err := os.Remove(h.dir.path(filePosition)); err != nil {
			t.Fatal(err)
		}
		pass(fsm.Position{})
	})
}

func TestRequestsThatNeedTheGate(t *testing.T) {
	t.Parallel()
	for kind, want := range map[peernet.Kind]struct{ unreachable, forked error }{
		kindReadIndex: {awstypes.ErrUnavailable, history.ErrForked},
		kindStateLoss: {awstypes.ErrUnavailable, errForkedRequest},
		kindHello:     {nil, errForkedRequest},
		kindMembers:   {nil, nil},
	} {
		check := func(member string, p fsm.Position, failure, want error) {
			h := newTestHistory(func() (*history.Claim, error) {
				return &history.Claim{Process: 2, Point: history.Point{Position: p}}, failure
			})
			if got := h.isForeign(t.Context(), member); got != (p == forkedPosition) {
				t.Errorf("%s is foreign: got %t", member, got)
			}
			if err := h.admitRequest(t.Context(), member, 1, kind); !errors.Is(err, want) {
				t.Errorf("request %d from %s: got %v, want %v", kind, member, err, want)
			}
		}
		check("an intact member", containedPosition, nil, nil)
		check("an unreachable member", containedPosition, errNoReply, want.unreachable)
		check("a forked member", forkedPosition, nil, want.forked)
		if needsGate(kind) != (want.unreachable != nil) {
			t.Errorf("request %d: the member and the leader disagree on whether it needs the gate", kind)
		}
	}
}

// No claim and no error means that the member's release has no gate, and admits it unchecked.
func TestAskHistory(t *testing.T) {
	t.Parallel()
	claim := encodeCBOR(history.Claim{Process: 2})
	for name, tt := range map[string]struct {
		latency   time.Duration
		status    peernet.Status
		body      []byte
		wantClaim bool
		wantErr   error
	}{
		"a claim":           {body: claim, wantClaim: true},
		"a slow connection": {latency: connectTimeout, body: claim, wantClaim: true},
		"a refusal":         {status: statusFailed},
		"an empty reply":    {wantErr: errRequest},
		"no reply":          {latency: time.Hour, wantErr: errNoReply},
	} {
		synctest.Test(t, func(t *testing.T) {
			send := func(ctx context.Context, _ string, _ peernet.Kind, _ []byte, _ bool) (peernet.Status, []byte, bool, error) {
				select {
				case <-time.After(tt.latency):
					return tt.status, tt.body, true, nil
				case <-ctx.Done():
					return 0, nil, true, errNoReply
				}
			}
			got, err := askHistory(t.Context(), send, "member", history.Question{})
			if !errors.Is(err, tt.wantErr) || (err == nil && (got != nil) != tt.wantClaim) {
				t.Errorf("%s: got %v, %v", name, got, err)
			}
		})
	}
}

func TestRemovedDirectoryIsContainedOnlyIfAllOfItIs(t *testing.T) {
	t.Parallel()
	own := storedAt(containedPosition)
	for name, tt := range map[string]struct {
		content           dirContent
		listed, contained bool
	}{
		"no state":               {dirContent{filePosition: own}, false, false},
		"a contained position":   {dirContent{dirRaft: nil, filePosition: own, fileReceipts: ""}, true, true},
		"a forked position":      {dirContent{dirRaft: nil, filePosition: storedAt(forkedPosition)}, true, false},
		"a damaged position":     {dirContent{dirRaft: nil, filePosition: ""}, true, false},
		"a lost position":        {dirContent{dirRaft: nil, fileReceipts: ""}, true, false},
		"no position yet":        {dirContent{dirRaft: nil}, true, true},
		"a diverged state":       {dirContent{pathDiverged: nil, filePosition: own}, true, false},
		"a contained copy":       {dirContent{dirBeforeRecovery: nil, fileRecovered: containedPosition}, true, true},
		"a forked copy":          {dirContent{dirBeforeRecovery: nil, fileRecovered: forkedPosition, filePosition: own}, true, false},
		"an incomplete recovery": {dirContent{dirBeforeRecovery: nil, filePosition: own}, true, false},
	} {
		tt.content[fileNode] = nodeFile{Format: nodeFormat, NodeID: "node"}
		removed := string(tt.content.writeTo(t, t.TempDir()))
		var want []KeptCopy
		if tt.listed {
			want = []KeptCopy{{Path: removed, Contained: tt.contained}}
		}
		var kept keptCopies
		found := kept.refresh(dataDir(t.TempDir()), removed)
		if got := kept.list(markedState()); found != tt.listed || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %t, want %v", name, got, found, want)
		}
		if slices.Contains(kept.list(fsm.New().Snapshot()), KeptCopy{Path: removed, Contained: true}) {
			t.Errorf("%s: a node that has no state yet contains the directory", name)
		}
	}
}

func TestCopiesThatAResyncKeepsAreListed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &Node{ctx: t.Context(), dir: dataDir(t.TempDir())}
		n.stateLoss.Store(new(stateLoss))
		var kept keptCopies
		kept.start(n)
		var want []KeptCopy
		for _, name := range []string{"raft.forgotten.1", "raft.forgotten.2"} {
			dirContent{dirLostRaft: nil}.writeTo(t, string(n.dir))
			if err := n.dir.keep(dirLostRaft); err != nil {
				t.Fatal(err)
			}
			want = append(want, KeptCopy{Path: n.dir.path(name)})
			synctest.Sleep(historyInterval)
			if got := kept.list(markedState()); !slices.Equal(got, want) {
				t.Fatalf("got %v, want %v", got, want)
			}
			n.stateLoss.Store(nil)
		}
		if n.dir.checkErasable(markedState()) == nil {
			t.Error("the node may erase the copies")
		}
		if err := n.dir.eraseKept(); err != nil {
			t.Fatal(err)
		}
		n.work.Wait()
		if got := kept.list(markedState()); len(got) > 0 {
			t.Errorf("after the erasure: got %v", got)
		}
	})
}
