package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

// WithMember runs the stopped node's Raft member in this process while work runs. The member checks
// whether a snapshot is due at the given interval, instead of every minute.
func (n *Node) WithMember(ctx context.Context, interval time.Duration, work func(*cluster.Node) error) error {
	sealer, err := seal.OpenFile(n.seal)
	if err != nil {
		return err
	}
	member, err := cluster.Open(ctx, cluster.Config{
		DataDir: n.Data, Seal: sealer, ListenAddr: n.cluster, Advertise: n.cluster, APIAddress: n.api, Logger: slog.New(slog.DiscardHandler),
		Host: cluster.Host{AdjustRaft: func(c *raft.Config) { c.SnapshotInterval = interval }},
	})
	if err != nil {
		return err
	}
	member.Serve(cluster.Handlers{Execute: func(context.Context, []byte) ([]byte, uint64, error) {
		return nil, 0, errors.ErrUnsupported
	}})
	err = launcher.Await(ctx, startLimit, 10*time.Millisecond, member.Ready)
	if err == nil {
		err = work(member)
	}
	return errors.Join(err, member.Close(context.WithoutCancel(ctx)))
}
