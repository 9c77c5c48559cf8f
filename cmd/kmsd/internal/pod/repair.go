package pod

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cluster"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// lockTimeout is how long a repair waits for the pod's main process to finish an attempt to join.
const lockTimeout = 30 * time.Second

// dnsTimeout is how long a repair waits for the DNS names of the other pods.
const dnsTimeout = time.Minute

// Restore builds the first node of a new generation from a backup's state. It runs beside the
// pod's main process, which then starts the node. It fails if any pod has a node.
func (p *Pod) Restore(ctx context.Context, state *fsm.Machine, keyring *kmscrypto.Keyring, keepAPICA, rehearsal bool) error {
	return p.repair(ctx, func(replaces string) error {
		if p.volume.hasNode() {
			return errors.New("this pod's volume has a node: a restore needs empty volumes in all pods")
		}
		if err := p.retryUnresolved(ctx, p.checkOthersEmpty); err != nil {
			return err
		}
		return p.buildFirstNode(ctx, func(first cluster.InitNode) error {
			_, err := cluster.InitRestored(ctx, cluster.RestoredConfig{
				Node: first, State: state, Keyring: keyring, Now: time.Now(), HoldVersion: p.node.Cluster.HoldVersion, KeepAPICA: keepAPICA,
				Rehearsal: rehearsal,
				Announce: func(f *cluster.InitResult) error {
					return writeClaim(first.DataDir, replaces, f, state.View())
				},
			})
			return err
		})
	})
}

// Recover makes this pod's node the first node of a new generation, as cluster.Recover does. It
// runs beside the pod's main process, which must be paused and then starts the node.
func (p *Pod) Recover(ctx context.Context, keepAPICA, takeOver bool, stopBefore uint64, agree func(*cluster.Survivor) error) error {
	return p.repair(ctx, func(replaces string) error {
		if err := p.checkNoLaterGeneration(ctx, replaces); err != nil {
			return err
		}
		sealer, err := p.openSeal(ctx)
		if err != nil {
			return err
		}
		_, err = cluster.Recover(ctx, cluster.RecoverConfig{
			Node: p.initNode(p.volume.data, sealer), Logger: p.log, Host: p.host, Agree: agree,
			HoldVersion: p.node.Cluster.HoldVersion, KeepAPICA: keepAPICA, TakeOver: takeOver, StopBefore: stopBefore,
			Announce: func(dir string, f *cluster.InitResult, state *fsm.Snapshot) error {
				return writeClaim(dir, replaces, f, state.View())
			},
		})
		return err
	})
}

// checkNoLaterGeneration lets a superseded node be recovered only if no other pod has a node.
// cluster.Recover cannot see the members of another generation, because they have another CA.
func (p *Pod) checkNoLaterGeneration(ctx context.Context, current string) error {
	own, err := p.volume.generation()
	if err != nil || own == current || current == "" && !p.volume.fenced(fenceSuperseded, own) {
		return err
	}
	if err := p.retryUnresolved(ctx, p.checkOthersEmpty); err != nil {
		return fmt.Errorf("this volume is from before the last restore or recovery, and %w", err)
	}
	return nil
}

// retryUnresolved repeats a check of the other pods while a name does not resolve. A pod's name is published
// only after the pod has started, and a resolver may have cached its absence.
func (p *Pod) retryUnresolved(ctx context.Context, check func(context.Context) error) error {
	deadline := time.Now().Add(dnsTimeout)
	logged := ""
	for {
		err := check(ctx)
		lookup, isUnresolved := errors.AsType[*net.DNSError](err)
		if !isUnresolved || !time.Now().Before(deadline) {
			return err
		}
		if lookup.Name != logged {
			logged = lookup.Name
			p.log.Warn("waiting for the DNS name of another pod", "name", lookup.Name, "timeout", dnsTimeout)
		}
		if !sleep.For(ctx, firstDelay) {
			return ctx.Err()
		}
	}
}

// repair calls do with the marker's generation, while it holds the volume's lock.
func (p *Pod) repair(ctx context.Context, do func(replaces string) error) error {
	waiting, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	lock, err := p.volume.lock(waiting)
	if errors.Is(err, durable.ErrLocked) {
		return errors.New("this pod's node is running: set paused in the ConfigMap " + p.markerName() + " and delete the pods first")
	}
	if err != nil {
		return err
	}
	marker, err := p.readMarker(ctx)
	if err == nil {
		err = do(generationOf(marker))
	}
	return errors.Join(err, lock.Release())
}

// dropContained deletes the kept copies that the node's history contains, because they retain destroyed
// keys. It waits until the state is on enough volumes. The image has no program with which an operator
// could delete them.
func (p *Pod) dropContained(c *cluster.Node) (err error) {
	if cluster.QuorumOf(c.KnownMembers()).Voters < minReplicas {
		return nil
	}
	for _, kept := range c.Status().KeptCopies {
		switch {
		case !kept.Contained:
		case strings.HasPrefix(filepath.Base(kept.Path), prefixRemoved):
			err = errors.Join(err, keepOnlyAudit(kept.Path))
		default:
			err = errors.Join(err, os.RemoveAll(kept.Path))
		}
	}
	return err
}

func writeClaim(dir, replaces string, f *cluster.InitResult, state *fsm.View) error {
	c, err := newClaim(replaces, f, state.Authority())
	if err != nil {
		return err
	}
	return c.write(dir)
}
