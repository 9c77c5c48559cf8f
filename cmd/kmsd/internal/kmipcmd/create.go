package kmipcmd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/kmipapi/kmipcert"
	"github.com/kmsd/kmsd/wire/admin"
)

// kmipCreateCmd is "kmsd kmip client create".
type kmipCreateCmd struct {
	tenant
	kmipClientName
	Key     string `required:"" placeholder:"KEY" help:"The KMS key that encrypts the client's objects, as an alias, ID or ARN. Disabling it locks them."`
	Product string `default:"other" enum:"ceph-rgw,ceph-csi,pg_tde,percona-mysql,percona-mongodb,mongodb-driver,scylladb,vsphere,truenas,synology,veeam,pykmip,other" help:"The product whose settings are printed: ${enum}. With scylladb, Locate returns the newest object first."`
	Group   string `placeholder:"GROUP" help:"The group whose objects the client sees. Clients of one group, such as a database and its replicas, share all its objects. Default: a new group with the client's name."`
	Role    string `placeholder:"ROLE" help:"Name or ARN of an existing role whose permissions the client gets. It must trust the service kmip.amazonaws.com. Default: create the role kmip-NAME, which can use only the group's objects and the key."`
	Region  string `help:"The Region of the key, unless --key is an ARN. Default: AWS_REGION or the profile's region."`
	Server  string `placeholder:"HOST[:PORT]" help:"The KMIP address in the printed settings. Default: the host of the endpoint, and the port of that node's listener."`
	kmipFiles
}

// Validate checks the names and the address.
func (c *kmipCreateCmd) Validate() error {
	_, err := apitls.ParseHosts(c.Server)
	switch {
	case err != nil:
		return fmt.Errorf("--server: %w", err)
	case c.Group != "" && !fsm.ValidKMIPName(c.Group):
		return errors.New("--group must be " + kmipNameRule)
	case c.Region != "" && !awstypes.ValidRegion(c.Region):
		return errors.New("--region is not a valid Region name")
	case c.Role == "" && len(kmipRolePrefix+c.Name) > maxRoleName:
		return errors.New("the name is too long for the role " + kmipRolePrefix + "NAME: use at most " +
			strconv.Itoa(maxRoleName-len(kmipRolePrefix)) + " characters, or --role")
	}
	return cmp.Or(c.check(), c.checkDays())
}

// Run creates the key pair, the role and the client. If the cluster refuses the client, it removes the
// other two again. After any other failure they stay, and the same command continues with them.
func (c *kmipCreateCmd) Run(ctx context.Context, std *cli.Streams) error {
	named, _ := awstypes.ParseARN(c.Key)
	client, err := c.ClientIn(std, cmp.Or(named.Region, c.Region))
	if err != nil {
		return err
	}
	keyARN, err := client.KeyARN(ctx, kmsclient.KeyID(c.Key))
	if err != nil {
		return err
	}
	key, _ := awstypes.ParseARN(keyARN)
	in := &admin.CreateKMIPClientRequest{Name: c.Name, Key: keyARN, Role: c.Role, Product: &c.Product, Days: &c.Days}
	if c.Group != "" {
		in.Group = &c.Group
	}
	if in.CSR, err = c.newRequest(key.Account, c.Name); err != nil {
		return err
	}
	out, err := c.create(ctx, client, c.Resolved(), in)
	if err != nil {
		return c.abandon(c.Name, err)
	}
	if err := c.save(c.Name, out); err != nil {
		return err
	}
	settings := c.settings(ctx, std, client, client.Endpoint())
	if c.JSON {
		return c.Answer(std, out)
	}
	return c.printSettings(std, settings, &out.Client)
}

func (c *kmipCreateCmd) create(ctx context.Context, client *adminclient.Client, iam *kmsclient.Client, in *admin.CreateKMIPClientRequest) (*admin.KMIPCredential, error) {
	key, _ := awstypes.ParseARN(in.Key)
	public, _ := kmipcert.ParseRequest(in.CSR, key.Account, c.Name) // the cluster reports an invalid request
	fingerprint := fmt.Sprintf("%x", sha256.Sum256(public))
	role := kmipRole{client: client, iam: iam, name: kmipRolePrefix + c.Name, fingerprint: fingerprint}
	in.Role = cmp.Or(c.Role, role.name)
	resumed := c.resumed
	if c.Role == "" {
		var err error
		if resumed, err = role.create(ctx); err != nil {
			return nil, err
		}
	}
	if resumed {
		if out, err := c.fetchExisting(ctx, client, in, fingerprint); out != nil || err != nil {
			return out, err
		}
	}
	if c.Role != "" {
		return client.Do(ctx, admin.CreateKMIPClient, in)
	}
	var out *admin.KMIPCredential
	err := role.putPolicy(ctx, kmipPolicy(c.Product, cmp.Or(c.Group, c.Name), in.Key, key))
	if err == nil {
		out, err = client.Do(ctx, admin.CreateKMIPClient, in)
	}
	switch {
	case err == nil:
		return out, nil
	case isRefused(err) && !resumed:
		return nil, role.undo(ctx, err)
	}
	return nil, fmt.Errorf("%w\nThe role %s was created, and stays for the next attempt", err, role.name)
}

// fetchExisting returns the certificate of the client that an earlier run has created, or nil if there is none.
func (c *kmipCreateCmd) fetchExisting(ctx context.Context, client *adminclient.Client, in *admin.CreateKMIPClientRequest, fingerprint string) (*admin.KMIPCredential, error) {
	list, err := client.KMIPClients(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(list.Clients, func(k admin.KMIPClient) bool { return k.Name == c.Name })
	if i < 0 {
		return nil, nil
	}
	found := list.Clients[i]
	sameRole := found.Role == in.Role || strings.HasSuffix(found.Role, "/"+in.Role)
	if !sameRole || found.Key != in.Key || found.Group != cmp.Or(c.Group, c.Name) || found.Product != c.Product {
		return nil, &cli.ExitError{Code: cli.ExitRefused, Err: errors.New("the KMIP client " + c.Name + " exists with other settings: see kmsd kmip client list")}
	}
	return client.Do(ctx, admin.RenewKMIPClient, &admin.RenewKMIPClientRequest{Name: c.Name, Days: &c.Days, Fingerprint: &fingerprint})
}

func isRefused(err error) bool {
	e, ok := errors.AsType[*adminclient.Error](err)
	return ok && e.Outcome == adminclient.Refused
}

// printSettings prints only the settings on standard output, so that they can be redirected to a file.
func (c *kmipCreateCmd) printSettings(std *cli.Streams, settings kmipSettings, client *admin.KMIPClient) error {
	remarkf(std, "Created the KMIP client %s with the role %s. Its certificate is valid until %s.",
		c.Name, client.Role, client.Certificates[0].Expires.Format(time.DateOnly))
	remarkf(std, "Copy the files in %s to the client's host, and keep the private key secret. Its settings are:", settings.Dir)
	return settings.print(std, c.Product)
}

// kmipAddress returns the host and port of server, or the defaults for the parts that it lacks.
func kmipAddress(server, endpoint, defaultPort string) (host, port string) {
	if host, port, err := net.SplitHostPort(server); err == nil && host != "" {
		return host, port
	}
	u, _ := url.Parse(endpoint) // the client has accepted it
	given := url.URL{Host: server}
	if net.ParseIP(server) != nil {
		return server, defaultPort
	}
	return cmp.Or(given.Hostname(), u.Hostname()), cmp.Or(given.Port(), defaultPort)
}
