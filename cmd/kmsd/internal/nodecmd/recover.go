package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/config"
)

// Recover is "kmsd recover". It runs on a node that is stopped.
type Recover struct {
	cli.ConfigFile
	Config config.Config `embed:""`
	recoverFlags
	TrustDisk               bool `help:"Create no new cluster, but let this node, which has lost Raft state, take part again with the files that it has. All other voters must be running, without a leader."`
	IgnoreUnverifiedMembers bool `help:"Recover although a node that this one cannot authenticate answers with the cluster's ID at a member's address."`
	JSON                    bool `help:"Print JSON."`
}

// recoverFlags is embedded by the commands that recover a cluster.
type recoverFlags struct {
	apiCAFlag
	TakeOver   bool   `help:"Take over from lost nodes or a lost site. Clients keep their CA and sessions, and the old members stop serving once they are in contact with this node. Do not use it after a compromise, or for a drill."`
	StopBefore uint64 `placeholder:"INDEX" help:"Drop the log entry at which every node fails, and all later ones. The nodes' errors name its index."`
	cli.Confirmation
}

func (f *recoverFlags) agree(ctx context.Context, std *cli.Streams, backups *config.Backup, s *cluster.Survivor) error {
	warnOfNewerCopies(ctx, std, backups, s)
	if s.Diverged {
		fmt.Fprintln(std.Err, "WARNING: this node's state has differed from the majority's, and may be damaged. Recover another node's disk if one survived.")
	}
	if s.Dropped != nil { // also with --yes
		fmt.Fprintln(std.Err, describeDropped(s.Dropped))
	}
	if f.TakeOver {
		return f.Ask(std, describeTakeOver(s))
	}
	fmt.Fprintln(std.Err, f.describeLosses()) // also with --yes
	return f.Ask(std, "To keep the CA and the sessions, answer no and add --take-over, but not after a compromise or in a drill.\n\n"+describeSurvivor(s))
}

func (f *recoverFlags) describeClients(caPlace string) string {
	if f.TakeOver {
		return "Clients keep their CA and sessions. The old members are fenced when they are in contact with this node."
	}
	return f.describeAPICA(caPlace, false)
}

func recoverError(err error) error {
	if errors.Is(err, cluster.ErrMemberReachable) || errors.Is(err, cluster.ErrTakeOver) || errors.Is(err, cluster.ErrStopBefore) {
		return &cli.ExitError{Code: cli.ExitRefused, Err: err}
	}
	return fmt.Errorf("recovering the cluster: %w", err)
}

// Validate checks the rules that need more than one flag.
func (c *Recover) Validate() error {
	switch {
	case c.TrustDisk && (c.TakeOver || c.KeepAPICA || c.IgnoreUnverifiedMembers):
		return errors.New("--trust-disk creates no new cluster, so it excludes --take-over, --keep-api-ca and --ignore-unverified-members")
	case c.TrustDisk && c.StopBefore != 0:
		return errors.New("--trust-disk keeps the whole log, so it excludes --stop-before")
	case c.TakeOver && c.IgnoreUnverifiedMembers:
		return errors.New("--ignore-unverified-members does not apply to --take-over")
	}
	return c.Config.Finalize()
}

// RecoverResult is the output of "kmsd recover".
type RecoverResult struct {
	ClusterID string   `json:"clusterId"`
	NodeID    string   `json:"nodeId"`
	CAFile    string   `json:"apiCaFile"`
	Lost      []string `json:"lostNodeIds"`
	// LastCurrent is as in cluster.Survivor.
	LastCurrent time.Time `json:"lastCurrent,omitzero"`
}

// Run creates a single-node cluster from this node's data.
func (c *Recover) Run(ctx context.Context, std *cli.Streams) error {
	machine.FindService(std, c.ConfigFile.Config, c.Config.Data, machine.Repairer).Apply(ctx, &c.Config)
	seals, err := c.Config.Seals()
	if err != nil {
		return err
	}
	if owner := machine.NodeOwner(c.Config.Data); needsRoot(owner, seals[:1]) && !c.TrustDisk {
		fmt.Fprintf(std.Err, "Warning: the user %s cannot use the first seal. Before you start the recovered node, give it another: "+
			"run sudo kmsd seal change --to NEW-SEAL with this command's --config and --seal.\n", owner.Name)
	}
	return withNodesSeal(ctx, &c.Config, func(sealer seal.Sealer) error { return c.recover(ctx, std, sealer) })
}

func (c *Recover) recover(ctx context.Context, std *cli.Streams, sealer seal.Sealer) error {
	log := slog.New(slog.NewTextHandler(std.Err, &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: config.RedactAttr}))
	out := &RecoverResult{CAFile: filepath.Join(c.Config.Data, caFileName)}
	cfg := cluster.RecoverConfig{
		Node:   cluster.InitNode{DataDir: c.Config.Data, Seal: sealer, Advertise: c.Config.Cluster.Advertise, APIAddress: c.Config.API.Advertise},
		Logger: log, IgnoreUnverified: c.IgnoreUnverifiedMembers, StopBefore: c.StopBefore,
		Host: clusterHost(std), HoldVersion: c.Config.Cluster.HoldVersion, KeepAPICA: c.KeepAPICA, TakeOver: c.TakeOver,
		Agree: func(s *cluster.Survivor) error {
			for id := range s.Others {
				out.Lost = append(out.Lost, id)
			}
			slices.Sort(out.Lost)
			out.LastCurrent = s.LastCurrent
			return c.agree(ctx, std, &c.Config.Backup, s)
		},
		Announce: func(dir string, _ *cluster.InitResult, state *fsm.Snapshot) error {
			return durable.WriteFile(filepath.Join(dir, caFileName), apitls.EncodePEM(state.View().Authority().API.Cert))
		},
	}
	if c.TrustDisk {
		return c.trustDisk(ctx, std, cfg)
	}
	recovered, err := cluster.Recover(ctx, cfg)
	if err != nil {
		return recoverError(err)
	}
	out.ClusterID, out.NodeID = recovered.ClusterID, recovered.NodeIDs[0]
	if c.JSON {
		return std.JSON(out)
	}
	if c.TakeOver && c.Yes {
		fmt.Fprintln(std.Out, describeLastCurrent(out.LastCurrent))
	}
	_, err = fmt.Fprintf(std.Out, `Cluster %s was recovered on this node, %s.
%s

Deletion, expiry and rotation of keys, secrets and parameters are paused until you run kmsd resume.
Start the node, run kmsd doctor, and join new nodes. The lost nodes are no longer members: if they return, check them for later writes
with kmsd backup compare before you wipe their disks.
This node's previous data is in %s: remove it once the cluster is running.
`, out.ClusterID, nodeLabel(std, &c.Config, out.NodeID), c.describeClients(out.CAFile), filepath.Join(c.Config.Data, "before-recovery"))
	return err
}

// describeSurvivor describes what the new cluster will have, and what may be lost.
func describeSurvivor(s *cluster.Survivor) string {
	var b strings.Builder
	if s.LastWrite.Sub(s.StateTime) > time.Hour {
		fmt.Fprintf(&b, "The clocks had jumped ahead of the cluster's time, %s. The date below is by those clocks.\n\n", s.StateTime.Format(time.RFC3339))
	}
	fmt.Fprintf(&b, `This node will become a single-node cluster, with its %s.

It has everything up to %s (term %d, log entry %d). Later writes that the lost
nodes acknowledged will be lost. If another node's disk survived, answer no, start both nodes,
and let kmsd doctor --gone nodes choose the newer one. Writes that were
in flight when the other nodes failed may have taken effect without their callers knowing.

These nodes will no longer be members. Keep them from clients, and compare their disks before you wipe them:
`, describeKeys(s.Keys, s.Accounts), s.LastWrite.Format(time.RFC3339), s.Term, s.Index)
	for id, addr := range s.Others {
		fmt.Fprintf(&b, "  %s  %s\n", id, safetext.Line(addr))
	}
	return b.String()
}

func describeTakeOver(s *cluster.Survivor) string {
	return fmt.Sprintf(`This node will take over as a single-node cluster, with its %s.
%s

Until the old members are in contact with this node, they can still accept writes and rotate secrets,
and clients trust both sides. Confirm that they are switched off, and removed from the load balancer and DNS:
  %s
`, describeKeys(s.Keys, s.Accounts), describeLastCurrent(s.LastCurrent), safetext.Line(strings.Join(slices.Sorted(maps.Values(s.Others)), ", ")))
}

func describeLastCurrent(t time.Time) string {
	if t.IsZero() {
		return "It is not known when this node was last current, so it may lack any number of acknowledged writes."
	}
	return "This node has every write that was acknowledged before " + t.Format(time.RFC3339) + ", when it was last current. Later ones may be lost."
}

// describeDropped describes the log entries that --stop-before leaves out.
func describeDropped(d *cluster.DroppedEntries) string {
	var commands []string
	for _, name := range slices.Sorted(maps.Keys(d.Commands)) {
		commands = append(commands, fmt.Sprintf("%d %s", d.Commands[name], name))
	}
	since := ""
	if !d.Since.IsZero() {
		since = ", written since " + d.Since.Format(time.RFC3339) + ","
	}
	return fmt.Sprintf(`Log entries %d to %d%s are dropped. Their commands: %s.
The first one fails: %s
If another node or another release could apply that entry, these are acknowledged writes. They stay in
before-recovery, which kmsd backup compare can read with a corrected release.
`, d.First, d.Last, since, strings.Join(commands, ", "), safetext.Line(d.Cause))
}
