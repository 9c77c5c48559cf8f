package cluster

import (
	"errors"

	"github.com/hashicorp/raft"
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
	for id := range *n.storedPeers.Load() {
		members.Servers = append(members.Servers, raft.Server{
			Suffrage: raft.Voter, ID: raft.ServerID(id), Address: raft.ServerAddress(id),
		})
	}
	return true, raft.BootstrapCluster(config, logs, stable, snaps, transport, members)
}
