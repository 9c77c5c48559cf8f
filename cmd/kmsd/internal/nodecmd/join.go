package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/settings"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
)

// Join is "kmsd join". It runs once on each node except the first, while no server is running
// there. Running it again is harmless.
type Join struct {
	cli.ConfigFile
	Config   config.Config `embed:""`
	Token    string        `required:"" env:"KMSD_TOKEN" placeholder:"TOKEN" help:"The join token that kmsd token create printed. Use the environment variable to keep it out of the process list."`
	NonVoter bool          `help:"Never promote this node to a voter. It still has every key and serves clients. Use it in the second of two sites."`
	Wait     time.Duration `default:"1m" help:"How long to keep retrying if no member responds."`
	JSON     bool          `help:"Print JSON."`
	Addrs    []string      `arg:"" name:"address" help:"Cluster addresses (HOST:PORT) of existing members, tried in order."`
}

// Validate checks the rules that need more than one flag.
func (c *Join) Validate() error {
	for _, addr := range c.Addrs {
		if err := config.CheckAdvertised("address", addr); err != nil {
			return err
		}
	}
	if c.Wait <= 0 {
		return errors.New("--wait must be longer than 0s")
	}
	if _, err := trust.ParseToken(c.Token); err != nil {
		return fmt.Errorf("--token: %w", err)
	}
	return c.Config.Finalize()
}

// JoinResult is the output of "kmsd join".
type JoinResult struct {
	Data string `json:"data"`
	// SealShares are as in InitResult. They are also printed after a failure, because the next
	// attempt needs them.
	SealShares []string `json:"sealShares,omitempty"`
}

// Run makes this node a member.
func (c *Join) Run(ctx context.Context, std *cli.Streams) error {
	if err := server.CheckFIPSMode(); err != nil {
		return err
	}
	if err := machine.RemoveLostAndFound(c.Config.Data); err != nil {
		return fmt.Errorf("joining the cluster: %w", err)
	}
	c.Config.SetEnvironment(settings.Environment(std))
	sealer, err := c.Config.OpenSeal(ctx, true)
	if err != nil {
		return err
	}
	if err := c.joinWith(ctx, std, sealer); err != nil || c.JSON {
		return err
	}
	_, err = fmt.Fprintf(std.Out, "The node in %s has joined the cluster. Start it with kmsd server.\n", c.Config.Data)
	return err
}

// joinWith joins under an open seal.
func (c *Join) joinWith(ctx context.Context, std *cli.Streams, sealer seal.Sealer) error {
	ctx, cancel := context.WithTimeout(ctx, c.Wait)
	defer cancel()
	err := cluster.JoinCluster(ctx, cluster.JoinConfig{
		DataDir: c.Config.Data, Seal: sealer, Token: c.Token, Addrs: c.Addrs,
		Advertise: c.Config.Cluster.Advertise, APIAddress: c.Config.API.Advertise, Logger: c.Config.Log.Logger(std.Err),
		Host: clusterHost(std), Clock: std.Clock, Site: c.Config.Site, NonVoter: c.NonVoter,
		SealKeys:    func() []string { return config.ClusterKeysOf(sealer) },
		UnderOwnKey: func() { printProblem(std, server.SealUnderOwnKey) },
	})
	out := JoinResult{c.Config.Data, config.TakeShares(sealer)}
	if out.SealShares != nil {
		std.ProtectOutput()
		advice := "This node cannot start without them. Remove " + c.Config.Data + ", and join again with a new token"
		err = errors.Join(err, cli.NotShown(c.show(std, out), "the shares of the seal", advice))
	} else if err == nil {
		err = c.show(std, out)
	}
	if _, ok := errors.AsType[*awstypes.Error](err); ok {
		return &cli.ExitError{Code: cli.ExitRefused, Err: fmt.Errorf("joining the cluster: %w", err)}
	}
	if errors.Is(err, cluster.ErrNotClusterPort) {
		return fmt.Errorf("joining the cluster: %w. Use the member's cluster port, which is 9500 unless cluster.listen sets another: kmsd members lists the addresses", err)
	}
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
		return fmt.Errorf("joining the cluster: %w. Check the address, that kmsd server runs there, and that no firewall blocks the port", err)
	}
	if err != nil {
		return fmt.Errorf("joining the cluster: %w", err)
	}
	c.namePredecessors(std)
	return nil
}

// namePredecessors prints the command that removes the members that this node has replaced at its address.
func (c *Join) namePredecessors(std *cli.Streams) {
	stored, err := cluster.ReadStored(c.Config.Data)
	if err != nil { // the node's start reports it
		return
	}
	for _, id := range stored.Predecessors {
		fmt.Fprintf(std.Err, "Another member has this node's address. If this node replaces it, it can become a voter only after you run this on a running node:\n  %s\n"+
			"If that member still runs, correct this node's cluster.advertise instead.\n",
			doctor.FixRemovePeer(id))
	}
}

// show prints the shares of the node's seal. The JSON output also includes the data directory.
func (c *Join) show(std *cli.Streams, out JoinResult) error {
	if c.JSON {
		return std.JSON(out)
	}
	seals, _ := c.Config.Seals() // checked by Validate
	_, err := io.WriteString(std.Out, seals.DescribeShares(out.SealShares, c.Config.Cluster.Advertise))
	return err
}
