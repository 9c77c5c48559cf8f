package cluster

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// bootstrap writes the cluster's initial Raft configuration on its first node. It does so only
// once, while the genesis file exists and Raft's store is empty. A node that has an empty store and
// is neither new nor joining is rejected, because it has lost its store and might vote twice.
// founding is true if the cluster is new and therefore cannot have a leader yet.
func (n *Node) bootstrap(
	config *raft.Config, logs raft.LogStore, stable raft.StableStore,
	snaps raft.SnapshotStore, transport raft.Transport,
) (founding bool, err error) {
	has, err := raft.HasExistingState(logs, stable, snaps)
	if err != nil || has {
		return false, err
	}
	fresh, err := n.dir.has(fileGenesis)
	joining, other := n.dir.has(fileJoined)
	switch {
	case err != nil || other != nil:
		return false, errors.Join(err, other)
	case joining:
		return false, nil // a leader will add this node and send the configuration
	case !fresh:
		return false, n.stateLost("the Raft log is missing")
	}
	if _, err := n.readGenesis(); err != nil {
		return false, err
	}
	if !n.file.Bootstrap {
		return true, nil // the first node will send the configuration
	}
	var members raft.Configuration
	for id := range n.peers.onDisk() {
		members.Servers = append(members.Servers, raft.Server{
			Suffrage: raft.Voter, ID: raft.ServerID(id), Address: raft.ServerAddress(id),
		})
	}
	return true, raft.BootstrapCluster(config, logs, stable, snaps, transport, members)
}

// hasGenesis reports whether the cluster's first command is applied.
func (n *Node) hasGenesis() bool { return n.machine.View().Meta() != nil }

// removeFirstStartFiles waits until the cluster's first command is applied, and then removes the
// files that allow this node to start without a log. If they remained, a node that lost its log
// could bootstrap the cluster again or vote twice.
func (n *Node) removeFirstStartFiles() {
	if !awaitGenesis(n.ctx, n.machine, &n.applied) {
		return
	}
	for _, name := range []string{fileGenesis, fileJoined, filePending} {
		if err := durable.Remove(n.dir.path(name)); err != nil {
			n.log.Error("cannot remove a file that only the first start needs", "file", name, "err", err)
		}
	}
}
