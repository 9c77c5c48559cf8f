package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/goccy/go-yaml"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/internal/sys/ownersocket"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/internal/version"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/wire/admin"
)

// Seal groups the commands on a node's seals.
type Seal struct {
	Change sealChangeCmd `cmd:"" effect:"changes" help:"Reseal this node's root key with a new seal; the old seal keeps working until the node has started with the new one. The node may be running. If it is stopped and its old seal is lost, use --from-backup." example:"kmsd seal change --config /etc/kmsd/kmsd.yaml --to credential:kmsd-seal"`
}

// sealChangeCmd is "kmsd seal change".
type sealChangeCmd struct {
	cli.ConfigFile
	Config  config.Config `embed:""`
	To      []string      `required:"" sep:"none" placeholder:"KIND:…" help:"The new seal, in the format of the seal setting. Repeat the flag to add a spare seal; either one can unseal the node."`
	NoSpare bool          `help:"Drop the node's spare seal. Without this flag, a node that has one needs a second --to."`
	JSON    bool          `help:"Print JSON."`

	FromBackup []string `sep:"none" placeholder:"FILE|DIR|URL" help:"Replace the lost seal of a stopped node: take the root key from this backup, or from any in a directory or in s3://BUCKET/PREFIX. The node keeps its own, newer state. Requires --recovery-identity."`
	backupfile.RecoveryFlags
}

func (*sealChangeCmd) Reach() target.Reach {
	return target.Node | target.Changes | target.Unsigned | target.LocatesFiles
}

// Validate checks the rules that need more than one flag.
func (c *sealChangeCmd) Validate() error {
	if (len(c.FromBackup) > 0) != (len(c.RecoveryIdentity) > 0) {
		return errors.New("--from-backup and --recovery-identity must be used together")
	}
	to, err := c.to()
	if err != nil {
		return err
	}
	if c.NoSpare && len(to) > 1 {
		return errors.New("--no-spare cannot be used with a second --to, which is a spare seal")
	}
	return errors.Join(to.Validate(c.Config.Data), c.Config.Finalize())
}

func (c *sealChangeCmd) to() (config.Seals, error) { return c.Config.ParseSeals(c.To) }

// SealChangeResult is the output of "kmsd seal change".
type SealChangeResult struct {
	NodeID string `json:"nodeId" yaml:"-"`
	Seal   string `json:"seal" yaml:"seal"`
	Spare  string `json:"sealSpare,omitempty" yaml:"seal-spare,omitempty"`
	// SealShares are as in InitResult.
	SealShares []string `json:"sealShares,omitempty" yaml:"-"`
}

// Run reseals the root key with the new seals.
func (c *sealChangeCmd) Run(ctx context.Context, std *cli.Streams) error {
	if err := c.checkSpare(); err != nil {
		return err
	}
	service := machine.FindService(std, c.ConfigFile.Config, c.Config.Data, machine.Repairer)
	service.Apply(ctx, &c.Config, c.To...)
	out, err := c.change(ctx, std, service)
	if err != nil {
		return fmt.Errorf("changing the seal: %w", err)
	}
	if len(out.SealShares) == 0 {
		return c.show(std, *out)
	}
	std.ProtectOutput()
	advice := "The root key was resealed, but nobody has these shares. Leave the configuration as it is, and repeat the command"
	if len(c.FromBackup) == 0 { // for a stopped node, the command would ask for the lost shares first
		advice += " while the node runs with its old seal"
	}
	return cli.NotShown(c.show(std, *out), "the shares of the new seal", advice)
}

// checkSpare refuses to drop a spare seal unasked. Keeping it unasked would be wrong too, because it may be the stolen one.
func (c *sealChangeCmd) checkSpare() error {
	if c.NoSpare || len(c.To) >= cluster.SealCount(c.Config.Data) {
		return nil
	}
	keep := "To have one, name it with a second --to, such as: --to file:SPARE-KEY-FILE"
	if c.Config.SealSpare != "" && c.Config.SealSpare != c.To[0] {
		keep = "To keep it, add: --to " + safetext.ShellWord(c.Config.SealSpare)
	}
	return cli.Usagef("nothing was done, because the node has a spare seal and would have none.\n%s\nTo drop it, add: --no-spare", keep)
}

// show prints the new settings. It omits a spare seal that needs interactive input, because a node
// that was unsealed without that input could not rotate its root key.
func (c *sealChangeCmd) show(std *cli.Streams, out SealChangeResult) error {
	if c.JSON {
		return std.JSON(out)
	}
	seals, err := c.to()
	if err != nil {
		return err
	}
	spare := ""
	if len(seals) > 1 && seals[1].Interactive() {
		spare = fmt.Sprintf("Leave seal-spare out of the configuration. If the first seal is lost, start the node with\n--seal %s.\n", out.Spare)
		out.Spare = ""
	}
	if out.Spare == "" && c.Config.SealSpare != "" { // the next rotation of the root key would seal with it again
		spare = "Remove the setting seal-spare, or the old spare will unseal the node again later.\n" + spare
	}
	settings, err := yaml.Marshal(out)
	if err != nil {
		return err
	}
	oldSeal := ""
	if len(c.FromBackup) == 0 {
		oldSeal = "The old seal keeps working until the node has started with the new one.\n"
	}
	_, err = fmt.Fprintf(std.Out, `%sThe root key of node %s was resealed. Put this in the node's configuration and restart the node:

%s
%s%s`, seals.DescribeShares(out.SealShares, c.Config.Cluster.Advertise), nodeLabel(std, &c.Config, out.NodeID), settings, oldSeal, spare)
	return err
}

func (c *sealChangeCmd) change(ctx context.Context, std *cli.Streams, service *machine.Service) (*SealChangeResult, error) {
	seals, err := c.to()
	if err == nil {
		err = c.Config.CheckNewSeals(seals)
	}
	if err != nil {
		return nil, err
	}
	out := &SealChangeResult{Seal: seals[0].String()}
	names := []string{out.Seal}
	if len(seals) > 1 {
		out.Spare = seals[1].String()
		names = append(names, out.Spare)
	}
	var to seal.Sealer
	changer := sealChanger{machine.NodeOwner(c.Config.Data), seals}
	openNew := changer.opener(seals, func() (_ seal.Sealer, err error) {
		to, err = c.Config.NewSeals(ctx, names, stateReader(std, &c.Config))
		return to, err
	})
	out.NodeID, err = c.reseal(ctx, std, service, changer, func() (seal.Sealer, error) {
		if err := changer.createKeyFile(); err != nil {
			return nil, err
		}
		return openNew()
	})
	out.SealShares = config.TakeShares(to)
	if errors.Is(err, cluster.ErrSealed) {
		out.NodeID, out.SealShares, err = c.askNode(ctx, std, changer, names, err)
	}
	if errors.Is(err, cluster.ErrNoNode) || errors.Is(err, cluster.ErrJoining) || errors.Is(err, cluster.ErrRemoved) {
		err = notConfigured(err)
	}
	if err == nil {
		changer.warnOfUnreadableKey(std)
	}
	return out, err
}

// reseal takes the root key from the backups, or else from the old seal. It calls to only once it has that key.
func (c *sealChangeCmd) reseal(
	ctx context.Context, std *cli.Streams, service *machine.Service, changer sealChanger, to func() (seal.Sealer, error),
) (nodeID string, err error) {
	var roots []*kmscrypto.Root
	var old config.Seals
	if len(c.FromBackup) > 0 { // possibly only root can read them
		roots, err = readRootKeys(ctx, std, service, &c.RecoveryFlags, c.FromBackup, c.Config.Data)
	} else {
		old, err = c.Config.Seals()
	}
	if err != nil {
		return "", err
	}
	openOld := changer.opener(old, func() (seal.Sealer, error) { return c.Config.OpenSeal(ctx, false) })
	err = changer.do(func() (err error) {
		if roots != nil {
			nodeID, err = cluster.ReplaceSeal(ctx, c.Config.Data, roots, to)
			return err
		}
		from, err := openOld()
		if err != nil {
			return fmt.Errorf("%w: %w", cluster.ErrSealed, err)
		}
		nodeID, err = cluster.ChangeSeal(ctx, c.Config.Data, from, to)
		return err
	})
	return nodeID, err
}

func socketClient(std *cli.Streams, dataDir string) (*adminclient.Client, error) {
	return adminclient.New(adminclient.Config{
		Socket: filepath.Join(dataDir, ownersocket.AdminName), Dial: std.Dial, UserAgent: "kmsd/" + version.Current().Version,
	})
}

// askNode asks the running node to reseal its root key, which does not require the old seal. why is
// the old seal's error.
func (c *sealChangeCmd) askNode(
	ctx context.Context, std *cli.Streams, changer sealChanger, seals []string, why error,
) (nodeID string, shares []string, err error) {
	if ctx.Err() != nil {
		return "", nil, cli.ErrInterrupted
	}
	client, err := socketClient(std, c.Config.Data)
	if err != nil {
		return "", nil, err
	}
	if changer.newKeyFile() != "" && answers(ctx, client) { // for a stopped node, nothing may take the lost file's place
		if err := changer.createKeyFile(); err != nil {
			return "", nil, err
		}
	}
	out, err := client.Do(ctx, admin.ChangeSeal, &admin.ChangeSealRequest{Seals: seals})
	if err != nil {
		return "", nil, fmt.Errorf("%w. A running node does not need the old seal, but the request to it failed: %w. "+
			"For a stopped node, add --from-backup and --recovery-identity", why, err)
	}
	return out.NodeID, out.SealShares, nil
}

func answers(ctx context.Context, client *adminclient.Client) bool {
	_, err := client.Do(ctx, admin.GetStatus, nil)
	return err == nil
}
