package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/wire/admin"
)

// Token groups the commands on join tokens.
type Token struct {
	Create tokenCreateCmd `cmd:"" effect:"changes" help:"Create a join token for new nodes. Keep it secret: a node that joins can read every key." example:"kmsd token create --ttl 10m --cidr 10.0.0.12/32"`
	List   tokenListCmd   `cmd:"" effect:"reads" help:"List the join tokens that are still valid, without their secrets." example:"kmsd token list"`
	Revoke tokenRevokeCmd `cmd:"" effect:"destroys" help:"Revoke a join token. Nodes that have already joined with it remain members." example:"kmsd token revoke abcdefgh234567ij"`
}

// tokenCreateCmd is "kmsd token create".
type tokenCreateCmd struct {
	target.Custody
	TTL  time.Duration `default:"1h" help:"How long the token is valid, from 1s to 24h."`
	Uses int           `default:"1" help:"How many nodes can join with the token, from 1 to 100."`
	CIDR []string      `placeholder:"CIDR" help:"Networks from which nodes can join with the token. Default: any network."`
}

func (*tokenCreateCmd) Reach() target.Reach { return target.Cluster | target.Changes }

// Validate applies the same limits as the cluster.
func (c *tokenCreateCmd) Validate() error {
	if c.TTL < time.Second || c.TTL > admin.MaxTokenTTL*time.Second || c.TTL%time.Second != 0 {
		return errors.New("--ttl must be whole seconds between 1s and 24h")
	}
	if c.Uses < 1 || c.Uses > admin.MaxTokenUses {
		return fmt.Errorf("--uses must be between 1 and %d", admin.MaxTokenUses)
	}
	return nil
}

// Run creates a token. Only the token goes to standard output.
func (c *tokenCreateCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	ttl := int(c.TTL / time.Second)
	token, err := client.Do(ctx, admin.CreateJoinToken, &admin.CreateJoinTokenRequest{TTLSeconds: &ttl, Uses: &c.Uses, CIDRs: c.CIDR})
	if err != nil {
		return err
	}
	expires := token.Expires.UTC().Format(time.RFC3339)
	advice := "The token " + token.TokenID + " was created, and expires at " + expires + ". To get another, repeat the command"
	std.ProtectOutput()
	if c.JSON {
		return cli.NotShown(c.Answer(std, token), "the token", advice)
	}
	if _, err := io.WriteString(std.Out, string(token.Token)+"\n"); err != nil {
		return cli.NotShown(err, "the token", advice)
	}
	_, err = fmt.Fprintf(std.Err, "Valid until %s for %d node(s). Keep it secret: a node that joins can read every key.\n", expires, token.Uses)
	return err
}

// tokenListCmd is "kmsd token list".
type tokenListCmd struct{ target.Admin }

func (*tokenListCmd) Reach() target.Reach { return target.Cluster }

// Run prints the tokens.
func (c *tokenListCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	out, err := client.JoinTokens(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return c.Answer(std, out)
	}
	rows := [][]string{{"ID", "EXPIRES", "USES", "NETWORKS", "MADE BY"}}
	for _, t := range out.Tokens {
		networks := "any"
		if len(t.CIDRs) > 0 {
			networks = strings.Join(t.CIDRs, ",")
		}
		rows = append(rows, []string{t.TokenID, t.Expires.Format(time.RFC3339), strconv.Itoa(t.Uses), networks, t.CreatedBy})
	}
	return std.Table(rows...)
}

// tokenRevokeCmd is "kmsd token revoke".
type tokenRevokeCmd struct {
	target.Admin
	cli.Confirmation
	ID string `arg:"" help:"The token's ID, as shown by kmsd token list."`
}

func (*tokenRevokeCmd) Reach() target.Reach { return target.Cluster | target.Changes }

// Validate rejects a complete token, whose secret would end up in the audit log.
func (c *tokenRevokeCmd) Validate() error {
	if c.ID == "" || strings.Contains(c.ID, ".") {
		return errors.New("specify the token's ID, as shown by kmsd token list, and not the token itself")
	}
	return nil
}

// Run revokes a token.
func (c *tokenRevokeCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	if err := c.AskOnTerminal(std, "No more nodes will be able to join with the token "+c.ID+"."); err != nil {
		return err
	}
	if _, err := client.Do(ctx, admin.RevokeJoinToken, &admin.RevokeJoinTokenRequest{TokenID: c.ID}); err != nil {
		return err
	}
	return c.Done(std, &admin.RevokeJoinTokenResponse{}, "Token "+c.ID+" was revoked.")
}
