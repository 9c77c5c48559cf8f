package kmipcmd

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/wire/admin"
)

type kmipObjectCmds struct {
	Create kmipObjectCreateCmd `cmd:"" effect:"changes" help:"Create an active AES key in a client's group, for products such as Ceph that only read keys. Its value is not shown." example:"kmsd kmip object create invoices --client gateway"`
	List   kmipObjectListCmd   `cmd:"" effect:"reads" help:"List the objects that are not destroyed, without their values." example:"kmsd kmip object list --group gateway"`
}

// kmipObjectCreateCmd is "kmsd kmip object create".
type kmipObjectCreateCmd struct {
	tenant
	Name   string `arg:"" help:"The name by which clients locate the key. It must be unique in the group."`
	Client string `required:"" placeholder:"NAME" help:"The client whose group and KMS key the object gets."`
	Bits   int    `default:"256" enum:"128,192,256" help:"The key's length: 128, 192 or 256."`
}

// Run creates the object and prints its ID.
func (c *kmipObjectCreateCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.AdminRemote.Client(std)
	if err != nil {
		return err
	}
	out, err := client.Do(ctx, admin.CreateKMIPObject, &admin.CreateKMIPObjectRequest{Client: c.Client, Name: c.Name, Bits: &c.Bits})
	if err != nil {
		return err
	}
	return c.Done(std, out, out.ID)
}

// kmipObjectListCmd is "kmsd kmip object list".
type kmipObjectListCmd struct {
	tenant
	Group string `placeholder:"NAME" help:"Only the objects of this group."`
	Name  string `placeholder:"NAME" help:"Only the objects with exactly this name. Requires --group."`
}

// Validate checks the filters.
func (c *kmipObjectListCmd) Validate() error {
	if c.Name != "" && c.Group == "" {
		return errors.New("--name requires --group")
	}
	return nil
}

// Run prints the objects. Their names come last, because clients choose how long they are.
func (c *kmipObjectListCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	var in admin.ListKMIPObjectsRequest
	if c.Group != "" {
		in.Group = &c.Group
	}
	if c.Name != "" {
		in.Name = &c.Name
	}
	out, err := client.KMIPObjects(ctx, in)
	switch {
	case err != nil:
		return err
	case c.JSON:
		return c.Answer(std, out)
	}
	rows := [][]string{{"ID", "GROUP", "REGION", "TYPE", "ALGORITHM", "STATE", "CREATED", "NAMES"}}
	for _, k := range out.Objects {
		algorithm := "-"
		if k.Algorithm != "" {
			algorithm = k.Algorithm + "-" + strconv.Itoa(k.Bits)
		}
		rows = append(rows, []string{
			k.ID, k.Group, k.Region, k.Type, algorithm, cmp.Or(k.State, "-"), k.Created.Format(time.RFC3339), strings.Join(k.Names, ", "),
		})
	}
	std.SortByName(rows, len(rows[0])-1)
	return std.Table(rows...)
}
