package admincmd

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/admin"
)

// localNode is embedded by the commands that make one call on the admin socket.
type localNode struct {
	target.Local
	cli.Format
}

// run calls the node, and prints the response or its description.
func (l *localNode) run(std *cli.Streams, call func(*adminclient.Client) (wire.Response, string, error)) error {
	client, err := l.Client(std)
	if err != nil {
		return err
	}
	response, text, err := call(client)
	if err != nil {
		return err
	}
	return l.Done(std, response, text)
}

// StaleReads is "kmsd stale-reads".
type StaleReads struct {
	Start staleStart `cmd:"" effect:"changes" help:"Let this node decrypt and serve secrets while it has no quorum, also after a restart. It then ignores revocations that it has missed. Run it on the node." example:"kmsd stale-reads start --for 4h"`
	Stop  staleStop  `cmd:"" effect:"destroys" help:"End this node's stale reads. The cluster's setting applies again after its next contact with a leader. Run it on the node." example:"kmsd stale-reads stop"`
}

type staleStart struct {
	localNode
	For time.Duration `default:"4h" help:"For how long, from 15s to 72h. Stale reads end at most 72 hours after the node's state was last current."`
}

// Validate checks the duration.
func (c *staleStart) Validate() error {
	if !validStaleTime(c.For) {
		return errors.New("--for must be from 15s to 72h, in whole seconds")
	}
	return nil
}

// Run starts stale reads.
func (c *staleStart) Run(ctx context.Context, std *cli.Streams) error {
	return c.run(std, func(client *adminclient.Client) (wire.Response, string, error) {
		s, err := client.Do(ctx, admin.StartStaleReads, &admin.StartStaleReadsRequest{Seconds: new(int(c.For.Seconds()))})
		text := "Until " + s.StartedUntil.Format(time.RFC3339) + ", this node serves stale reads whenever it has had no leader for ten seconds."
		if s.Serving {
			text = "This node serves its state of " + s.LastCurrent.Format(time.RFC3339) + " until " + s.Until.Format(time.RFC3339) + "."
		}
		return s, text, err
	})
}

type staleStop struct{ localNode }

// Run stops stale reads.
func (c *staleStop) Run(ctx context.Context, std *cli.Streams) error {
	return c.run(std, func(client *adminclient.Client) (wire.Response, string, error) {
		s, err := client.Do(ctx, admin.StopStaleReads, nil)
		return s, "This node has stopped stale reads. The cluster's setting applies again after its next contact with a leader.", err
	})
}

// Unfence is "kmsd unfence".
type Unfence struct {
	localNode
	cli.Confirmation
}

// Run lets a fenced node serve again.
func (c *Unfence) Run(ctx context.Context, std *cli.Streams) error {
	const what = "This node will serve clients again, without the keys and revocations of the cluster that took over. Back that cluster up and stop it first."
	if err := c.Ask(std, what); err != nil {
		return err
	}
	return c.run(std, func(client *adminclient.Client) (wire.Response, string, error) {
		out, err := client.Do(ctx, admin.Unfence, nil)
		return out, "This node is no longer fenced. Run this on the other members too.", err
	})
}

func validStaleTime(d time.Duration) bool {
	return d >= admin.MinStaleReads && d <= admin.MaxStaleReads && d%time.Second == 0
}

func setStaleReads(in *admin.SetConfigRequest, value string) error {
	d, _ := time.ParseDuration(value) // 0 after an error
	if value != "off" && !validStaleTime(d) {
		return errors.New("must be off, or a duration from 15s to 72h, in the units h, m and s")
	}
	in.StaleReadsSeconds = new(int(d.Seconds()))
	return nil
}

func staleReadsText(s *admin.Settings) string {
	if s.StaleReadsSeconds == 0 {
		return "off"
	}
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace((time.Duration(s.StaleReadsSeconds) * time.Second).String())
}
