package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cluster/internal/divergence"
	"github.com/kmsd/kmsd/cluster/peernet"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/internal/version"
)

const (
	// fileDiverged marks a Raft directory whose state has differed from the majority's. That may hold
	// what the cluster lacks, even if the cluster's history contains its position. The file moves aside
	// with the directory, which is then a kept copy.
	fileDiverged = "diverged"
	// pathDiverged is that marker in the directory that Raft uses.
	pathDiverged = dirRaft + "/" + fileDiverged
	// comparesPerCheckpoint is how often a node tries to compare each checkpoint.
	comparesPerCheckpoint = 20
	// turnCheckpoints is for how many checkpoints an unfinished rebuild delays the next one.
	turnCheckpoints = 6
	// digestTimeout allows a member to read its whole state before it answers.
	digestTimeout = 20 * time.Second
)

// A digestRequest is the body of kindDigest. Later releases may add fields.
type digestRequest struct {
	Claim bool `cbor:"1,keyasint,omitempty"`
}

// A damageWatch looks for damage to this node's state and keys, and repairs it.
type damageWatch struct {
	n       *Node
	monitor *divergence.Monitor
	// marked is set if the state has differed from a majority's, and has not agreed since. A marked leader
	// hands over (health_fitness.go), because other members may need the leader's state.
	marked atomic.Bool
}

// newDamageWatch is called once a resync has moved the old files aside, and before Raft starts.
func newDamageWatch(n *Node) *damageWatch {
	w := &damageWatch{n: n}
	w.marked.Store(n.dir.hasAny(pathDiverged))
	w.monitor = divergence.New(divergence.Config{
		ID: n.id, Release: cmp.Or(n.cfg.hooks.release, version.Current().Version), Log: n.log,
		Boot: n.clock.Boot, TurnLimit: turnCheckpoints * n.cfg.hooks.hash,
		Checkpoint: n.machine.Check, Others: w.others, Ask: w.ask,
		Verify: func() error { return n.machine.Snapshot().Verify() },
		Voters: func() []string { return n.raft.Voters() },
		Name:   func(id string) string { return cmp.Or(n.peers.nameOf(id), id) },
		IsCurrent: func(ctx context.Context) bool {
			_, err := n.View(ctx)
			return err == nil
		},
	})
	return w
}

func (w *damageWatch) run() {
	n := w.n
	replayed := w.marked.Load() // every start replays the disk
	for sleep.For(n.ctx, n.cfg.hooks.hash/comparesPerCheckpoint) {
		if err := n.keyring.Verify(); err != nil {
			w.stop(ExitRestart, err)
			return
		}
		if !n.isCaughtUp() || n.closing.Load() {
			continue
		}
		switch w.monitor.Compare(n.ctx) {
		case divergence.Confirmed:
			replayed = false
			w.endRebuild()
		case divergence.Outvoted:
			if err := w.mark(); err != nil {
				n.log.Error("cannot mark this node's files as diverged", "err", err)
			}
		case divergence.Rebuild:
			w.rebuild(replayed)
			return
		}
	}
}

// others returns the other members.
func (w *damageWatch) others() (ids []string) {
	for _, r := range w.n.machine.View().Nodes() {
		if r.ID != w.n.id {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

func (w *damageWatch) ask(ctx context.Context, ids []string, claim bool) map[string]divergence.Report {
	ctx, cancel := context.WithTimeout(ctx, digestTimeout)
	defer cancel()
	reports := map[string]divergence.Report{}
	for id, body := range w.n.callEach(ctx, ids, kindDigest, encodeCBOR(digestRequest{claim})) {
		var r divergence.Report
		if reportMode.Unmarshal(body, &r) == nil {
			reports[id] = r
		}
	}
	return reports
}

func (w *damageWatch) answer(from string, body []byte) (peernet.Status, []byte) {
	var request digestRequest
	if !w.n.peers.isKnown(from) || w.n.fatal.failed.Load() || reportMode.Unmarshal(body, &request) != nil {
		return statusUnavailable, nil
	}
	return statusOK, encodeCBOR(w.monitor.Answer(from, request.Claim))
}

func (w *damageWatch) mark() error {
	w.marked.Store(true)
	if w.n.dir.hasAny(pathDiverged) {
		return nil
	}
	return w.n.dir.write(pathDiverged, nil)
}

// checkSend returns an error if a snapshot of this node could spread a diverged state. A sole voter
// must send it, because no other member could ever confirm its state.
func (w *damageWatch) checkSend() error {
	if w.marked.Load() && len(w.n.raft.Voters()) > 1 {
		return fmt.Errorf("%w, so it sends no snapshots", fsm.ErrDiverged)
	}
	return nil
}

// checkInstall returns an error if the leader's snapshot would overwrite the only copy of a diverged
// state. It then ends this process, and the next one copies the files before it opens them.
func (w *damageWatch) checkInstall() error {
	n := w.n
	if !w.marked.Load() || n.dir.divergedMarkerIs(copyMade) {
		return nil
	}
	why := fmt.Errorf("%w, and the leader's snapshot would overwrite it", fsm.ErrDiverged)
	if err := w.checkEarlierCopy(why); err != nil {
		n.fatal.fail(ExitUndecodable, err)
		return why
	}
	err := n.dir.write(pathDiverged, []byte(copyWanted))
	n.fatal.fail(ExitRestart, errors.Join(fmt.Errorf("%w: the next start copies its files", why), err))
	return why
}

// rebuild ends this process. The next one replays the disk, which cures damaged memory. If that has
// been tried, it moves the files aside and resyncs.
func (w *damageWatch) rebuild(replayed bool) {
	if !replayed {
		err := w.mark()
		w.stop(ExitRestart, errors.Join(fmt.Errorf("%w: the next start replays its disk", fsm.ErrDiverged), err))
		return
	}
	why := fmt.Errorf("%w, even after it has replayed its disk", fsm.ErrDiverged)
	if err := w.checkEarlierCopy(why); err != nil {
		w.stop(ExitUndecodable, err)
		return
	}
	w.n.markStateLoss(why.Error())
	w.stop(ExitRestart, fmt.Errorf("%w: the next start keeps its files and resyncs", why))
}

// checkEarlierCopy returns an error if an earlier rebuild has left a copy. A node that diverges again
// and again would otherwise fill its disk.
func (w *damageWatch) checkEarlierCopy(why error) error {
	kept := w.n.dir.divergedCopy()
	if kept == "" || w.n.dir.divergedMarkerIs(copyMade) {
		return nil
	}
	return fmt.Errorf("%w, and %s holds an earlier copy: run kmsd backup compare on that, move it away, "+
		"and start the node again, or replace the node", why, kept)
}

func (w *damageWatch) stop(code int, why error) {
	_ = w.n.handOver(w.n.ctx) // otherwise the others hold an election
	w.n.fatal.fail(code, why)
}

// endRebuild removes the marker of a rebuild.
func (w *damageWatch) endRebuild() {
	n := w.n
	if !w.marked.Load() {
		return
	}
	n.log.Warn("this node's state agrees with the majority's again after a rebuild: test its memory")
	if err := durable.Remove(n.dir.path(pathDiverged)); err != nil {
		n.log.Error("cannot remove the marker of a rebuild", "err", err)
	}
	w.marked.Store(false)
}

// dropLostRaft deletes the files from before a resync, unless they have diverged.
func (d dataDir) dropLostRaft() error {
	diverged, err := d.has(dirLostRaft + "/" + fileDiverged)
	if err != nil {
		return err
	}
	if diverged {
		return d.keep(dirLostRaft)
	}
	return os.RemoveAll(d.path(dirLostRaft))
}

// hasDiverged reports whether the node's current files, or those that it is replacing, are marked.
func (d dataDir) hasDiverged() bool {
	return d.hasAny(pathDiverged, dirLostRaft+"/"+fileDiverged)
}

// divergedCopy returns the path of a kept copy of diverged files, or "".
func (d dataDir) divergedCopy() string {
	markers, _ := fs.Glob(os.DirFS(string(d)), dirLostRaft+".*/"+fileDiverged) // the pattern is valid
	if len(markers) == 0 {
		return ""
	}
	return d.path(path.Dir(markers[0]))
}

// exitCodeOf returns the exit code for an entry or snapshot that cannot be applied. A restart cures
// damaged memory, which can also be the cause of a panic.
func exitCodeOf(err error) int {
	if errors.Is(err, kmscrypto.ErrDamaged) || errors.Is(err, fsm.ErrPanic) {
		return ExitRestart
	}
	return ExitUndecodable
}
