package kmipapi

import (
	"context"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/internal/valuemove"
	"github.com/kmsd/kmsd/wire/admin"
)

func moveOperation() *service.Operation {
	return valuemove.Operation(admin.MoveKMIPObjects, serviceName, moveObjects, "kmsd:ListKMIPClients", "kmsd:ListKMIPObjects")
}

// moveObjects changes the clients' keys first, so that no new object falls under the old key.
func moveObjects(ctx context.Context, p *valuemove.Page) {
	clients, _ := p.View.KMIPClients(p.Command.Account, "", fsm.MaxKMIPClients)
	after, clientsDone := strings.CutPrefix(p.Start(), "object/")
	if !clientsDone {
		after = ""
		for _, c := range clients {
			if p.Visit("client/"+c.Name, 0) && p.Retires(c.Key) {
				p.Try(c.ARN(), func() (int, error) { return 0, moveClient(ctx, p, c, clients) })
			}
		}
	}
	for position, o := range p.View.KMIPObjects(p.Command.Account, fsm.KMIPSelection{}, after) {
		if p.Full() {
			return
		}
		if p.Visit("object/"+position, 0) && p.Stale(o.Key) {
			p.Try(o.ARN(), func() (int, error) { return moveObject(ctx, p, o, clients) })
		}
	}
}

// checkTarget applies the rule for the key of a new client.
func checkTarget(p *valuemove.Page) error {
	if k := p.Target; k == nil || k.Account != p.Command.Account || k.Manager != awstypes.ManagerCustomer {
		return &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: "KMIP needs a customer managed key of the same account."}
	}
	return nil
}

// moveClient requires the permission with which the client's key was chosen, access to that key, and a
// usable target.
func moveClient(ctx context.Context, p *valuemove.Page, c *fsm.KMIPClient, clients []*fsm.KMIPClient) error {
	p.View.KMIPClient(c.Account, c.Name) // makes it a precondition
	if err := p.AuthorizeAlso("kmsd:CreateKMIPClient", c.ARN(), nil); err != nil {
		return err
	}
	if err := checkTarget(p); err != nil {
		return err
	}
	bound := keyContext(groupOf(c).ObjectARN("*"))
	if err := p.KMS(c.Account, c.Region).CheckKeyChange(ctx, c.Key, bound); err != nil {
		return err
	}
	if _, err := p.Wrap(ctx, bound, []byte("trial")); err != nil {
		return err
	}
	if err := checkGroup(p, clients, groupOf(c), bound); err != nil {
		return err
	}
	p.Command.KMIPClients = append(p.Command.KMIPClients, fsm.KeySetting{Name: c.Name, Key: p.To})
	return nil
}

// moveObject requires what creating the object needs. The lookup makes it a precondition.
func moveObject(ctx context.Context, p *valuemove.Page, o *fsm.KMIPObject, clients []*fsm.KMIPClient) (size int, err error) {
	if err := p.Allow(service.Permission{Action: "kmip:Create", ResourceTraits: objectTraits, Resource: find(p.Request, o.Group, o.ID)}); err != nil {
		return 0, err
	}
	if err := checkTarget(p); err != nil {
		return 0, err
	}
	bound := keyContext(o.ARN())
	dataKey, err := p.KMS(o.Group.Account, o.Group.Region).Decrypt(ctx, bound, o.Key.Blob)
	if err != nil {
		return 0, err
	}
	key, err := p.Wrap(ctx, bound, dataKey)
	if err != nil {
		return 0, err
	}
	if err := checkGroup(p, clients, o.Group, bound); err != nil {
		return 0, err
	}
	p.Command.KMIPObjects = append(p.Command.KMIPObjects, fsm.MovedDataKey{Name: o.Group.Name, ID: o.ID, Keys: []fsm.WrappedKey{key}})
	return len(key.Blob), nil
}

// checkGroup refuses a move after which a client of the group could no longer read or create objects.
func checkGroup(p *valuemove.Page, clients []*fsm.KMIPClient, group fsm.KMIPGroup, bound map[string]string) error {
	for _, c := range clients {
		if groupOf(c) != group || p.From == p.To {
			continue
		}
		actions := []string{"kms:Decrypt"}
		if c.Key == p.From {
			actions = append(actions, "kms:GenerateDataKey")
		}
		for _, action := range actions {
			if err := checkClient(p, c, action, bound); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkClient fails if a client has a permission on the old key that it lacks on the target.
func checkClient(p *valuemove.Page, c *fsm.KMIPClient, action string, bound map[string]string) error {
	after, err := p.KMIPClientMayUse(c, service.KeyUse{Key: p.To, Action: action, Context: bound})
	if err != nil || after {
		return err
	}
	before, err := p.KMIPClientMayUse(c, service.KeyUse{Key: p.From, Action: action, Context: bound})
	if err != nil || !before {
		return err
	}
	role, _ := p.View.Identity(c.RoleID) // it has a permission, so it exists
	policy := "a policy"
	if len(role.Inline) == 1 {
		policy = "the policy " + role.Inline[0].Name
	}
	return &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: fmt.Sprintf(
		"The KMIP client %s would be locked out. First allow it %s on %s, in %s of the role %s or in the key policy.",
		c.Name, action, p.To, policy, role.Name)}
}
