package nodecmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// trustDisk is "kmsd recover --trust-disk".
func (c *Recover) trustDisk(ctx context.Context, std *cli.Streams, cfg cluster.RecoverConfig) error {
	out := &RecoverResult{Lost: []string{}}
	cfg.Agree = func(s *cluster.Survivor) error {
		out.ClusterID, out.NodeID = s.ClusterID, s.NodeID
		return c.Ask(std, fmt.Sprintf(`This node has lost Raft state. It will take part again with the files that it has (term %d, log entry %d),
and the voter with the latest log will lead. Acknowledged writes that no voter's disk has any more will be lost,
including revocations.
`, s.Term, s.Index))
	}
	err := cluster.TrustDisk(ctx, cfg)
	switch {
	case errors.Is(err, cluster.ErrTrustDisk):
		return &cli.ExitError{Code: cli.ExitRefused, Err: err}
	case err != nil:
		return fmt.Errorf("trusting the disk: %w", err)
	case c.JSON:
		return std.JSON(out)
	}
	_, err = fmt.Fprintln(std.Out, "This node's disk is trusted. Start the node. If there is still no leader, repeat this on the next node that has lost state.")
	return err
}
