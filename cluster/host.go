package cluster

import (
	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/gossip"
	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/internal/volume"
)

// A Host replaces parts of the machine that a node runs on, for tests and simulators. The zero Host
// is the real machine. The clocks are replaced by Config.Clock.
type Host struct {
	// TrustDates lets commands advance the state's time without regard to the members' clocks. It is for
	// tests that take timestamps from a clock of their own.
	TrustDates bool
	// Network replaces TCP on the cluster port.
	Network peernet.Network
	// ListenPackets replaces UDP for gossip.
	ListenPackets gossip.ListenFunc
	// RaftTransport returns the transport for Raft's messages, which then bypass the cluster port.
	RaftTransport func(nodeID string) peernet.RaftTransport
	// WrapLogStore wraps the store of Raft's log.
	WrapLogStore func(raft.LogStore) raft.LogStore
	// WrapStableStore wraps the store of Raft's term and vote.
	WrapStableStore func(raft.StableStore) raft.StableStore
	// DiskSpace returns the free and the total bytes of the data directory's volume.
	DiskSpace func() (free, total uint64)
	// AdjustRaft changes Raft's settings, such as how often it takes snapshots.
	AdjustRaft func(*raft.Config)
}

// network returns the network of the cluster port.
func (h *Host) network() peernet.Network {
	if h.Network == nil {
		return peernet.TCP{}
	}
	return h.Network
}

// diskSpace measures the volume that holds dir.
func (h *Host) diskSpace(dir string) volume.Room {
	return volume.MeasureWith(h.DiskSpace, dir)
}
