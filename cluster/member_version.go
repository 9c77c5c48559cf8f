package cluster

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// versions are the cluster versions that a build supports, and the version that each
// command needs.
type versions struct {
	oldest, newest uint32
	floor          uint32 // the lowest that a hold keeps
	since          func(fsm.Command) uint32
}

// buildVersions are the versions that this build supports.
var buildVersions = versions{fsm.OldestVersion, fsm.NewestVersion, fsm.FloorVersion, fsm.Command.Since}

func (n *Node) versions() *versions { return &n.cfg.hooks.versions }

// clusterVersion returns the version of the applied state, 0 before the first
// command.
func (n *Node) clusterVersion() uint32 {
	if meta := n.machine.View().Meta(); meta != nil {
		return meta.ClusterVersion
	}
	return 0
}

// HoldFloorNotice is for an operator whose hold has not kept the cluster's version.
var HoldFloorNotice = fmt.Sprintf("a hold never keeps the cluster version below %d, so releases that lack that version cannot run this cluster", fsm.FloorVersion)

// acceptedVersion returns the highest cluster version that this node agrees to. A node that holds
// the version reports the current one, as if it supported no newer one.
func (n *Node) acceptedVersion() uint32 {
	if n.cfg.HoldVersion {
		return max(n.clusterVersion(), n.versions().floor)
	}
	return n.versions().newest
}

// errUpgrading is returned for a command that some member does not support. Nothing was proposed.
// The command cannot succeed until all members run the new release, so the forwarding node does not
// retry.
var errUpgrading = &awstypes.Error{
	Code:    awstypes.CodeServiceUnavailable,
	Message: "The cluster is being upgraded. The request can be served when every node runs the new release. Nothing was done.",
}

// mayPropose rejects a command that requires a later cluster version than the state has. The
// version never decreases, so the check still holds when the command reaches the log.
func (n *Node) mayPropose(cmd fsm.Command) error {
	if n.versions().since(cmd) > n.clusterVersion() {
		return errUpgrading
	}
	return nil
}

// raiseVersion raises the cluster version to the highest one that every member accepts. config is
// Raft's configuration, which has the same members as the state. Only recent reports count. A
// member that is down delays the new version, because it may return with a hold, or without support for that version.
func (l *leadership) raiseVersion(ctx context.Context, config map[string]bool) (more bool, err error) {
	if err := l.makeFirstMark(ctx); err != nil {
		return false, fmt.Errorf("making the history's first mark: %w", err)
	}
	common := l.n.acceptedVersion()
	now := l.n.clock.Boot()
	heard := 0
	for _, m := range l.memberStates() {
		if _, ok := config[m.ID]; !ok {
			continue
		}
		if !m.Any || now-m.Heard >= lease.Silence {
			return false, nil
		}
		common = min(common, uint32(m.Last.Version))
		heard++
	}
	current := l.n.clusterVersion()
	if heard != len(config)-1 || common <= current {
		return false, nil
	}
	if _, err := l.n.proposeInternal(ctx, &fsm.VersionBump{Version: common}, nil); err != nil {
		return false, fmt.Errorf("raising the cluster version to %d: %w", common, err)
	}
	l.n.log.Info("every member supports the cluster version", "version", common)
	if v := l.n.versions(); current < v.floor && common >= v.floor && common < v.newest {
		l.n.log.Warn(HoldFloorNotice)
	}
	return true, nil
}

// makeFirstMark makes a mark as soon as the cluster's version has them, without waiting for the next term.
func (l *leadership) makeFirstMark(ctx context.Context) error {
	if l.n.clusterVersion() < fsm.VersionHistory || l.n.machine.Snapshot().Position().Mark != 0 {
		return nil
	}
	_, err := l.n.proposeInternal(ctx, l.marking(), nil)
	return err
}

// tooNew returns an error if the cluster version is newer than this build supports.
func (v *versions) tooNew(version uint32) error {
	if version <= v.newest {
		return nil
	}
	return fmt.Errorf("the cluster has version %d, this build supports up to %d: install a newer release", version, v.newest)
}

// tooOld returns an error if the cluster version is older than this build supports.
func (v *versions) tooOld(version uint32) error {
	if version >= v.oldest {
		return nil
	}
	return fmt.Errorf("the cluster has version %d, this build requires at least %d: install an older release", version, v.oldest)
}
