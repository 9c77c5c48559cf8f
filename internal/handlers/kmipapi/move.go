package kmipapi

import (
	"context"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/handlers/valuemove"
	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

func moveRow() *service.Row {
	return valuemove.Row(service.Op[admin.MoveValuesRequest, admin.MoveValuesResponse]{
		Traits: service.Traits{Name: "MoveKMIPObjects", Via: serviceName},
	}, moveObjects)
}

// moveObjects changes the clients' keys first, so that no new object falls under the old key.
func moveObjects(ctx context.Context, p *valuemove.Page) {
	after, clientsDone := strings.CutPrefix(p.Start(), "object/")
	if !clientsDone {
		after = ""
		clients, _ := p.View.KMIPClients(p.Command.Account, "", fsm.MaxKMIPClients)
		for _, c := range clients {
			if p.Visit("client/"+c.Name, 0) && p.Retires(c.Key) {
				p.Try(c.ARN(), func() (int, error) { return 0, moveClient(ctx, p, c) })
			}
		}
	}
	for position, o := range p.View.KMIPObjects(p.Command.Account, fsm.KMIPSelection{}, after) {
		if p.Full() {
			return
		}
		if p.Visit("object/"+position, 0) && p.Stale(o.Key) {
			p.Try(o.ARN(), func() (int, error) { return moveObject(ctx, p, o) })
		}
	}
}

// checkTarget applies the rule for the key of a new client.
func checkTarget(p *valuemove.Page) error {
	if k := p.Target; k == nil || k.Account != p.Command.Account || k.Manager != kms.ManagerCustomer {
		return &kms.Error{Code: kms.CodeUnsupportedOperation, Message: "KMIP needs a customer managed key of the same account."}
	}
	return nil
}

// moveClient requires the permission with which the client's key was chosen, access to that key, and a
// usable target.
func moveClient(ctx context.Context, p *valuemove.Page, c *fsm.KMIPClient) error {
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
	p.Command.KMIPClients = append(p.Command.KMIPClients, fsm.KeySetting{Name: c.Name, Key: p.To})
	return nil
}

// moveObject requires what creating the object needs. The lookup makes it a precondition.
func moveObject(ctx context.Context, p *valuemove.Page, o *fsm.KMIPObject) (size int, err error) {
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
	p.Command.KMIPObjects = append(p.Command.KMIPObjects, fsm.MovedDataKey{Name: o.Group.Name, ID: o.ID, Keys: []fsm.WrappedKey{key}})
	return len(key.Blob), nil
}
