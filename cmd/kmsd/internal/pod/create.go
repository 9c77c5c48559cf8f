package pod

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/cluster"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/service"
)

// create builds the first node of a new cluster, with its claim.
func (p *Pod) create(ctx context.Context) error {
	account, root, now := cmp.Or(p.settings.Account, service.NewAccountID()), server.NewCredential(), time.Now()
	credential, err := encryptCredential(p.settings.Recipient, account, root)
	if err != nil {
		return err
	}
	if err := p.checkOthersEmpty(ctx); err != nil {
		return err
	}
	return p.buildFirstNode(ctx, func(first cluster.InitNode) error {
		var authority *fsm.Authority
		_, err := cluster.Init(ctx, cluster.InitConfig{
			Nodes: []cluster.InitNode{first},
			Now:   now,
			Genesis: func(g *fsm.Genesis, keyring *kmscrypto.Keyring) error {
				g.RecoveryRecipient, authority = p.settings.Recipient, g.Authority
				return server.AddOperator(g, keyring, account, root, now)
			},
			Announce: func(f *cluster.InitResult) error {
				c, err := newClaim("", f, authority)
				if err != nil {
					return err
				}
				c.Data[keyCredential] = credential
				return c.write(first.DataDir)
			},
		})
		return err
	})
}

// buildFirstNode has create make a generation's first node. The caller has checked that no other pod has a node.
func (p *Pod) buildFirstNode(ctx context.Context, create func(cluster.InitNode) error) error {
	if err := p.createSeal(ctx); err != nil {
		return fmt.Errorf("creating the seal's Secret: %w", err)
	}
	sealer, err := p.openSeal(ctx)
	if err != nil {
		return err
	}
	return p.volume.build(func(dir string) error { return create(p.initNode(dir, sealer)) })
}

func (p *Pod) initNode(dir string, sealer seal.Sealer) cluster.InitNode {
	return cluster.InitNode{DataDir: dir, Seal: sealer, Advertise: p.node.Cluster.Advertise, APIAddress: p.node.API.Advertise}
}
