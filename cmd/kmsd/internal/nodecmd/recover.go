package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/settings"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/node/config"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// Recover is "kmsd recover". It runs on a node that is stopped.
type Recover struct {
	cli.ConfigFile
	Config config.Config `embed:""`
	apiCAFlag
	cli.Confirmation
	JSON bool `help:"Print JSON."`
}

// Validate checks the rules that need more than one flag.
func (c *Recover) Validate() error { return c.Config.Finalize() }

// RecoverResult is the output of "kmsd recover".
type RecoverResult struct {
	ClusterID string   `json:"clusterId"`
	NodeID    string   `json:"nodeId"`
	CAFile    string   `json:"apiCaFile"`
	Lost      []string `json:"lostNodeIds"`
}

// Run creates a single-node cluster from this node's data.
func (c *Recover) Run(ctx context.Context, std *cli.Streams) error {
	c.Config.SetEnvironment(settings.Environment(std))
	sealer, err := c.Config.OpenSeal(ctx, false)
	if err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(std.Err, &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: config.RedactAttr}))
	out := &RecoverResult{CAFile: filepath.Join(c.Config.Data, caFileName)}
	recovered, err := cluster.Recover(ctx, cluster.RecoverConfig{
		Node:   cluster.InitNode{DataDir: c.Config.Data, Seal: sealer, Advertise: c.Config.Cluster.Advertise, APIAddress: c.Config.API.Advertise},
		Logger: log,
		Host:   cluster.Host{Network: std.Network}, HoldVersion: c.Config.Cluster.HoldVersion, KeepAPICA: c.KeepAPICA,
		Agree: func(s *cluster.Survivor) error {
			for id := range s.Others {
				out.Lost = append(out.Lost, id)
			}
			slices.Sort(out.Lost)
			return c.Ask(std, describeSurvivor(s))
		},
		Announce: func(dir string, _ *cluster.InitResult, state *fsm.Snapshot) error {
			return durable.WriteFile(filepath.Join(dir, caFileName), apitls.EncodePEM(state.View().Authority().API.Cert))
		},
	})
	if errors.Is(err, cluster.ErrMemberReachable) {
		return &cli.ExitError{Code: cli.ExitRefused, Err: err}
	}
	if err != nil {
		return fmt.Errorf("recovering the cluster: %w", err)
	}
	out.ClusterID, out.NodeID = recovered.ClusterID, recovered.NodeIDs[0]
	if c.JSON {
		return std.JSON(out)
	}
	_, err = fmt.Fprintf(std.Out, `Cluster %s was recovered on this node, %s.
%s

Deletion, expiry and rotation of keys, secrets and parameters are paused until you run kmsd resume.
Start the node with kmsd server, then join new nodes. The lost nodes are no longer members: wipe their disks.
This node's previous data is in %s: remove it once the cluster is running.
`, out.ClusterID, out.NodeID, c.describeAPICA(out.CAFile), filepath.Join(c.Config.Data, "before-recovery"))
	return err
}

// describeSurvivor describes what the new cluster will have, and what may be lost.
func describeSurvivor(s *cluster.Survivor) string {
	var b strings.Builder
	fmt.Fprintf(&b, `This node will become a single-node cluster, with its %d keys of %d accounts.

It has everything up to %s (term %d, log entry %d). Later writes that the lost
nodes acknowledged will be lost. If another node's disk survived, run kmsd recover there without
confirming, and recover the node with the highest term, then the highest log entry. Writes that were
in flight when the other nodes failed may have taken effect without their callers knowing.

Never start these nodes again with their current data:
`, s.Keys, s.Accounts, s.LastWrite.Format(time.RFC3339), s.Term, s.Index)
	for id, addr := range s.Others {
		fmt.Fprintf(&b, "  %s  %s\n", id, safetext.Line(addr))
	}
	return b.String()
}
