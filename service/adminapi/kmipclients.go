package adminapi

import (
	"context"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

const (
	// kmipService is the value of iam:PassedToService.
	kmipService = "kmip.amazonaws.com"
	// kmipClientsPerPage keeps a page below 200 KiB.
	kmipClientsPerPage = 100
)

// kmipClientOps returns the operations on KMIP clients. As with key stores, each account authorizes
// them with its own policies, and can name only its own clients, roles and keys.
func (a *api) kmipClientOps() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.CreateKMIPClientRequest, wire.KMIPCredential]{
			Identity: "kmsd:CreateKMIPClient", Since: fsm.VersionKMIP,
			On: onNewKMIPClient,
			Params: func(in *wire.CreateKMIPClientRequest, p *audit.Params) {
				p.String("name", in.Name)
				p.String("role", in.Role)
				p.String("key", in.Key)
				p.OptString("group", in.Group)
				p.OptString("product", in.Product)
				audit.OptInt(p, "days", in.Days)
			},
			Write: a.createKMIPClient, Repeat: a.repeatKMIPCredential,
		}.Serve(wire.CreateKMIPClient),
		service.Op[wire.RenewKMIPClientRequest, wire.KMIPCredential]{
			Identity: "kmsd:RenewKMIPClient", Since: fsm.VersionKMIP,
			On:    onKMIPClient(func(in *wire.RenewKMIPClientRequest) string { return in.Name }),
			Check: checkKMIPRenewal,
			Params: func(in *wire.RenewKMIPClientRequest, p *audit.Params) {
				p.String("name", in.Name)
				p.OptString("fingerprint", in.Fingerprint)
				audit.OptInt(p, "days", in.Days)
			},
			Write: a.renewKMIPClient, Repeat: a.repeatKMIPCredential,
		}.Serve(wire.RenewKMIPClient),
		service.Op[wire.RevokeKMIPClientRequest, wire.RevokeKMIPClientResponse]{
			Identity: "kmsd:RevokeKMIPClient", Since: fsm.VersionKMIP,
			On: onKMIPClient(func(in *wire.RevokeKMIPClientRequest) string { return in.Name }),
			Params: func(in *wire.RevokeKMIPClientRequest, p *audit.Params) {
				p.String("name", in.Name)
				p.OptString("fingerprint", in.Fingerprint)
			},
			Write: revokeKMIPClient, Repeat: emptyResponse[wire.RevokeKMIPClientResponse],
		}.Serve(wire.RevokeKMIPClient),
		service.Op[wire.ListKMIPClientsRequest, wire.ListKMIPClientsResponse]{
			Identity: "kmsd:ListKMIPClients", Since: fsm.VersionKMIP,
			On:     onKMIPClient(func(*wire.ListKMIPClientsRequest) string { return "*" }),
			Params: func(in *wire.ListKMIPClientsRequest, p *audit.Params) { p.OptString("marker", in.Marker) },
			Read:   listKMIPClients,
		}.Serve(wire.ListKMIPClients),
	}
}

func onKMIPClient[In any](name func(*In) string) func(*service.Request, *In) service.Resource {
	return func(r *service.Request, in *In) service.Resource {
		if c, ok := r.View.KMIPClient(r.Principal.Account, name(in)); ok {
			return r.LocatedIn(c.Region, service.Resource{ARN: c.ARN()})
		}
		return service.Resource{ARN: awstypes.KMIPClientARN(r.Principal.Account, name(in)), Missing: true}
	}
}

func onNewKMIPClient(r *service.Request, in *wire.CreateKMIPClientRequest) service.Resource {
	res := service.Resource{ARN: awstypes.KMIPClientARN(r.Principal.Account, in.Name)}
	if key, _ := awstypes.ParseARN(in.Key); awstypes.ValidRegion(key.Region) {
		return r.LocatedIn(key.Region, res)
	}
	return res
}

func (a *api) createKMIPClient(ctx context.Context, r *service.Request, in *wire.CreateKMIPClientRequest) (fsm.Args, *wire.KMIPCredential, error) {
	client, err := newKMIPClient(r, in)
	if err != nil {
		return nil, nil, err
	}
	public, err := requestedKey(client, in.CSR)
	if err != nil {
		return nil, nil, err
	}
	client.Certificates = []fsm.KMIPCertificate{newKMIPCertificate(r, public, in.Days)}
	command, authority := fsm.CreateKMIPClient{Client: *client}, r.View.KMIPAuthority()
	if authority == nil {
		if command.Authority, err = a.newKMIPAuthority(ctx, r); err != nil {
			return nil, nil, err
		}
		authority = &fsm.KMIPAuthority{Current: *command.Authority}
	}
	out, err := a.kmipCredential(r, authority, client, 0)
	return command, out, err
}

// newKMIPClient authorizes and checks a request, and returns the client without a certificate.
func newKMIPClient(r *service.Request, in *wire.CreateKMIPClientRequest) (*fsm.KMIPClient, error) {
	arn, _ := awstypes.ParseARN(in.Key)
	c := &fsm.KMIPClient{Account: r.Principal.Account, Name: in.Name, Region: arn.Region, Group: in.Name, Key: in.Key, Created: r.Now}
	if in.Group != nil {
		c.Group = *in.Group
	}
	if in.Product != nil {
		c.Product = *in.Product
	}
	role, err := namedRole(r, in.Role)
	if err != nil {
		return nil, err
	}
	c.RoleID = role.ID
	if err := authorizeKMIPCertificate(r, c, role); err != nil {
		return nil, err
	}
	if err := checkKMIPTrust(r.View, c, role); err != nil {
		return nil, err
	}
	if _, taken := r.View.KMIPClient(c.Account, c.Name); taken {
		return nil, &awstypes.Error{Code: awstypes.CodeAlreadyExists, Message: "The KMIP client " + c.Name + " already exists."}
	}
	if in.Group == nil && kmipGroupExists(r.View, c) {
		return nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "The group " + c.Group +
			" already has clients or objects. To give this client access to its objects, name the group explicitly."}
	}
	return c, checkKMIPKey(r, arn)
}

// namedRole finds a role of the caller's account by name or ARN. Only a caller who could pass the
// role learns that it is missing.
func namedRole(r *service.Request, nameOrARN string) (*fsm.Identity, error) {
	account, name := r.Principal.Account, nameOrARN[strings.LastIndex(nameOrARN, "/")+1:]
	role, ok := r.View.IdentityNamed(account, fsm.KindRole, name)
	if ok && (name == nameOrARN || role.ARN() == nameOrARN) {
		return role, nil
	}
	if err := r.AuthorizePass(&fsm.Identity{Kind: fsm.KindRole, Account: account, Path: "/", Name: name}, kmipService); err != nil {
		return nil, err
	}
	return nil, &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The account " + account + " has no role '" + nameOrARN + "'."}
}

// authorizeKMIPCertificate checks that the caller may hand out what a certificate gives: the role's
// permissions and the group's objects.
func authorizeKMIPCertificate(r *service.Request, c *fsm.KMIPClient, role *fsm.Identity) error {
	if err := r.AuthorizePass(role, kmipService); err != nil {
		return err
	}
	return r.AuthorizeAlso("kmsd:JoinKMIPGroup", "arn:"+awstypes.Partition+":kmsd:"+c.Region+":"+c.Account+":kmip-group/"+c.Group, nil)
}

func kmipGroupExists(v *fsm.View, c *fsm.KMIPClient) bool {
	others, _ := v.KMIPClients(c.Account, "", fsm.MaxKMIPClients)
	return v.HasKMIPObjects(c.Account, c.Region, c.Group) ||
		slices.ContainsFunc(others, func(o *fsm.KMIPClient) bool { return o.Region == c.Region && o.Group == c.Group })
}

// checkKMIPKey checks that a key can encrypt objects. Whether the role may use it is decided for each
// of the client's calls.
func checkKMIPKey(r *service.Request, arn awstypes.ARN) error {
	key, ok := r.View.Key(arn.Region, strings.TrimPrefix(arn.Resource, "key/"))
	switch {
	case !ok || key.Account != arn.Account || key.Account != r.Principal.Account:
		return &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The account " + r.Principal.Account + " has no such key."}
	case key.Spec != awstypes.SymmetricDefault || key.Manager != awstypes.ManagerCustomer:
		return &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: key.ARN() + " is not a customer managed symmetric encryption key."}
	}
	return nil
}

// namedKMIPClient returns a copy of a client of the caller's account, which the caller may change.
func namedKMIPClient(r *service.Request, name string) (*fsm.KMIPClient, error) {
	stored, ok := r.View.KMIPClient(r.Principal.Account, name)
	if !ok {
		return nil, &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The KMIP client " + name + " does not exist."}
	}
	c := *stored
	c.Certificates = slices.Clone(c.Certificates)
	return &c, nil
}

func revokeKMIPClient(_ context.Context, r *service.Request, in *wire.RevokeKMIPClientRequest) (fsm.Args, *wire.RevokeKMIPClientResponse, error) {
	c, err := namedKMIPClient(r, in.Name)
	if err != nil {
		return nil, nil, err
	}
	if in.Fingerprint == nil {
		return fsm.DeleteKMIPClient{Account: c.Account, Name: c.Name}, &wire.RevokeKMIPClientResponse{}, nil
	}
	i, err := findKMIPCertificate(c, *in.Fingerprint)
	switch {
	case err != nil:
		return nil, nil, err
	case len(c.Certificates) == 1:
		return nil, nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "This is the client's only key pair. Add another one first, or revoke the whole client."}
	}
	remaining := slices.Delete(c.Certificates, i, i+1)
	return fsm.SetKMIPCertificates{Account: c.Account, Name: c.Name, Certificates: remaining}, &wire.RevokeKMIPClientResponse{}, nil
}

// listKMIPClients uses a client's ARN as the marker, because a URL parameter named true or false would
// be read as a boolean.
func listKMIPClients(_ context.Context, r *service.Request, in *wire.ListKMIPClientsRequest) (*wire.ListKMIPClientsResponse, error) {
	account, after := r.Principal.Account, ""
	if in.Marker != nil {
		var ok bool
		if after, ok = strings.CutPrefix(*in.Marker, awstypes.KMIPClientARN(account, "")); !ok {
			return nil, invalid("The value at 'marker' is not from this list.")
		}
	}
	clients, _ := r.View.KMIPClients(account, after, fsm.MaxKMIPClients)
	out := &wire.ListKMIPClientsResponse{Clients: []wire.KMIPClient{}} // [] and not null
	allowedIn := r.RegionFilter()
	for _, c := range clients {
		switch allowed, err := allowedIn(c.Region); {
		case err != nil:
			return nil, err
		case allowed && len(out.Clients) == kmipClientsPerPage:
			out.NextMarker = out.Clients[kmipClientsPerPage-1].ARN
			return out, nil
		case allowed:
			out.Clients = append(out.Clients, shownKMIPClient(r.View, c))
		}
	}
	return out, nil
}

func shownKMIPClient(v *fsm.View, c *fsm.KMIPClient) wire.KMIPClient {
	out := wire.KMIPClient{
		Name: c.Name, ARN: c.ARN(), Region: c.Region, Group: c.Group, Key: c.Key, Product: c.Product, Created: time.UnixMilli(c.Created).UTC(),
	}
	if role, ok := v.Identity(c.RoleID); ok {
		out.Role = role.ARN()
	}
	for _, cert := range c.Certificates {
		out.Certificates = append(out.Certificates, wire.KMIPCertificate{
			Fingerprint: fingerprintOf(cert), Issued: time.UnixMilli(cert.Issued).UTC(), Expires: time.UnixMilli(cert.Expires).UTC(),
		})
	}
	return out
}

func fingerprintOf(c fsm.KMIPCertificate) string {
	sum := c.Fingerprint()
	return hex.EncodeToString(sum[:])
}
