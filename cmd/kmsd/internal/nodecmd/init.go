package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/settings"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/sys/failpoint"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/service"
)

// Init is "kmsd init". It runs once, on the first node, while no server runs.
type Init struct {
	cli.ConfigFile
	Config  config.Config `embed:""`
	Account string        `placeholder:"ID" help:"The 12-digit ID of the operator account, whose root user has all permissions. Default: random."`
	Regions []string      `placeholder:"NAME,…" help:"The Regions in which KMS is served. You can change them later with kmsd config set regions. Default: all."`
	restoreFlags
	backupfile.SplitFlags
	JSON bool `help:"Print JSON."`
}

// Validate checks the rules that need more than one flag.
func (c *Init) Validate() error {
	if c.Account != "" && !awstypes.ValidAccount(c.Account) {
		return errors.New("--account must be 12 digits")
	}
	if slices.Equal(c.Regions, []string{cli.AllRegions}) {
		c.Regions = nil
	}
	for _, region := range c.Regions {
		if !awstypes.ValidRegion(region) {
			return fmt.Errorf("--regions: %q is not a valid Region name", region)
		}
	}
	if err := c.restoreFlags.validate(c.Account != "" || len(c.Regions) > 0, &c.SplitFlags); err != nil {
		return err
	}
	return c.Config.Finalize()
}

// caFileName is the file in the data directory into which init writes the API CA.
const caFileName = "api-ca.pem"

// InitResult is the output of "kmsd init". Its secrets are stored nowhere else in plaintext.
type InitResult struct {
	ClusterID         string `json:"clusterId"`
	NodeID            string `json:"nodeId"`
	Account           string `json:"accountId"`
	AccessKeyID       string `json:"accessKeyId"`
	SecretAccessKey   string `json:"secretAccessKey"`
	RecoveryIdentity  string `json:"recoveryIdentity"`
	RecoveryRecipient string `json:"recoveryRecipient"`
	CAFile            string `json:"apiCaFile"`
	// RecoveryShares are as in backupfile.Recovery.
	RecoveryShares []string `json:"recoveryShares,omitempty"`
	// SealShares are the Shamir shares to hand out. They are empty for other kinds of seal.
	SealShares []string `json:"sealShares,omitempty"`
}

// Run creates a single-node cluster.
func (c *Init) Run(ctx context.Context, std *cli.Streams) error {
	if err := server.CheckFIPSMode(); err != nil {
		return err
	}
	if err := c.createOrRestore(ctx, std); err != nil {
		return fmt.Errorf("creating the cluster: %w", err)
	}
	return nil
}

func (c *Init) createOrRestore(ctx context.Context, std *cli.Streams) error {
	if err := machine.RemoveLostAndFound(c.Config.Data); err != nil {
		return err
	}
	if err := config.CheckEmptyDir(c.Config.Data); err != nil { // before the seal creates a key file
		return err
	}
	c.Config.SetEnvironment(settings.Environment(std))
	if c.restores() {
		return c.restore(ctx, std)
	}
	return c.create(ctx, std)
}

// credentialsPrinted is hit after the credentials are printed and before they become valid.
var credentialsPrinted = failpoint.New("credentials printed")

func (c *Init) create(ctx context.Context, std *cli.Streams) error {
	if err := c.ReadHolders(); err != nil {
		return err
	}
	sealer, err := c.Config.OpenSeal(ctx, true)
	if err != nil {
		return err
	}
	recovery, err := c.NewRecovery(std.Getenv)
	if err != nil {
		return err
	}
	err = c.createWith(ctx, sealer, recovery, func(out *InitResult) error { return c.announce(std, out) })
	if err != nil {
		err = fmt.Errorf("%w. Remove %s and run kmsd init again; any credential that was printed is invalid", err, c.Config.Data)
		return c.withUnusedShares(err)
	}
	return nil
}

// withUnusedShares completes the error of a creation that failed after any shares were written.
func (c *Init) withUnusedShares(err error) error {
	if !c.Splits() {
		return err
	}
	return fmt.Errorf("%w\nThe new shares in %s belong to no cluster: delete them before you try again", err, c.SharesDir)
}

// createWith creates the cluster under an open seal. No node can start unless announce succeeds.
func (c *Init) createWith(ctx context.Context, sealer seal.Sealer, recovery *backupfile.Recovery, announce func(*InitResult) error) error {
	root, now := server.NewCredential(), time.Now()
	out := &InitResult{
		Account: c.Account, AccessKeyID: root.ID, SecretAccessKey: root.Secret,
		RecoveryIdentity: recovery.RecoveryIdentity, RecoveryRecipient: recovery.RecoveryRecipient, RecoveryShares: recovery.RecoveryShares,
		CAFile: filepath.Join(c.Config.Data, caFileName),
	}
	if out.Account == "" {
		out.Account = service.NewAccountID()
	}
	var ca []byte
	_, err := cluster.Init(ctx, cluster.InitConfig{
		Nodes: []cluster.InitNode{{
			DataDir: c.Config.Data, Seal: sealer, Advertise: c.Config.Cluster.Advertise, APIAddress: c.Config.API.Advertise,
		}},
		Now: now,
		Genesis: func(g *fsm.Genesis, keyring *kmscrypto.Keyring) error {
			g.RecoveryRecipient = out.RecoveryRecipient
			if len(c.Regions) > 0 {
				g.Config = &fsm.Config{Regions: fsm.NewRegions(c.Regions)}
			}
			ca = apitls.EncodePEM(g.Authority.API.Cert)
			return server.AddOperator(g, keyring, out.Account, root, now)
		},
		Announce: func(f *cluster.InitResult) error {
			out.ClusterID, out.NodeID, out.SealShares = f.ClusterID, f.NodeIDs[0], config.TakeShares(sealer)
			if err := durable.WriteFile(out.CAFile, ca); err != nil {
				return err
			}
			return announce(out)
		},
	})
	return err
}

// announce prints the credentials. They are stored nowhere else, so a node may start in the
// directory only after this has succeeded.
func (c *Init) announce(std *cli.Streams, f *InitResult) error {
	show := c.show
	if c.JSON {
		show = func(std *cli.Streams, f *InitResult) error { return std.JSON(f) }
	}
	std.ProtectOutput()
	if err := show(std, f); err != nil {
		return fmt.Errorf("printing the credentials: %w", err)
	}
	credentialsPrinted.Hit("")
	return nil
}

// show prints the result in human-readable form.
func (c *Init) show(std *cli.Streams, f *InitResult) error {
	seals, _ := c.Config.Seals() // checked by Validate
	var b strings.Builder
	b.WriteString(c.describeSecrets(std, f))
	fmt.Fprintln(&b, seals.Advice())
	fmt.Fprintf(&b, "The API CA, for AWS_CA_BUNDLE, is %s.\n\n", f.CAFile)
	fmt.Fprintf(&b, "Start the node with kmsd server. To add a node, create a token with kmsd token create,\n"+
		"run kmsd join --token TOKEN %s on the new host, and start kmsd server there.\n", c.Config.Cluster.Advertise)
	_, err := std.Out.Write([]byte(b.String()))
	return err
}

// describeSecrets formats what the operator must save.
func (c *Init) describeSecrets(std *cli.Streams, f *InitResult) string {
	seals, _ := c.Config.Seals() // checked by Validate
	var b strings.Builder
	fmt.Fprintf(&b, "Created cluster %s. %s is the data directory of its first node, %s.\n\n", f.ClusterID, c.Config.Data, nodeLabel(std, &c.Config, f.NodeID))
	fmt.Fprintf(&b, "Save these credentials now. They are shown only once.\n\n")
	fmt.Fprintf(&b, "  operator account    %s\n", f.Account)
	fmt.Fprintf(&b, "  access key id       %s\n", f.AccessKeyID)
	fmt.Fprintf(&b, "  secret access key   %s\n", f.SecretAccessKey)
	recovery := backupfile.Recovery{RecoveryIdentity: f.RecoveryIdentity, RecoveryRecipient: f.RecoveryRecipient, RecoveryShares: f.RecoveryShares}
	fmt.Fprintln(&b, recovery.Rows())
	if c.Splits() {
		b.WriteString("The access key belongs to the operator account's root user. The recovery shares restore the cluster\n" +
			"if every seal is lost. " + c.DescribeShares())
	} else {
		b.WriteString("The access key belongs to the operator account's root user. The recovery identity restores the cluster\n" +
			"if every seal is lost. Store it offline: anyone who has it and a backup can read every key.\n\n")
	}
	b.WriteString(seals.DescribeShares(f.SealShares, c.Config.Cluster.Advertise))
	return b.String()
}
