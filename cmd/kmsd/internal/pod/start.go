package pod

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/kube"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/server"
)

const (
	// The delay between attempts to prepare the volume grows from firstDelay to maxDelay.
	firstDelay = 500 * time.Millisecond
	maxDelay   = 3 * time.Second
	// repeatLogAfter is how often an unchanged reason for waiting is logged.
	repeatLogAfter = time.Minute
)

// Prepare returns when the volume has a node that may start, or with ctx's error. It creates or
// joins the cluster if necessary, and otherwise logs what it waits for. The caller must hold the
// returned lock while the node runs.
func (p *Pod) Prepare(ctx context.Context) (*durable.Lock, error) {
	// This is not part of each attempt, because an operator may run a comparison while the pod waits.
	if err := p.volume.dropTemporaryStates(); err != nil {
		p.log.Warn("a temporary copy of the state was not deleted", "err", err)
	}
	var reason string
	var logged time.Time
	for delay := firstDelay; ; delay = min(delay+delay/4, maxDelay) {
		lock, err := p.volume.lock(ctx)
		if err != nil {
			return nil, errors.Join(err, ctx.Err())
		}
		if err = p.prepare(ctx); err == nil {
			return lock, nil
		}
		err = errors.Join(err, lock.Release())
		if ctx.Err() == nil && (err.Error() != reason || time.Since(logged) > repeatLogAfter) {
			reason, logged = err.Error(), time.Now()
			p.log.Warn("the node cannot start yet", "why", reason)
		}
		if !sleep.For(ctx, delay) {
			return nil, ctx.Err()
		}
	}
}

// prepare makes one attempt. Each step leaves the volume in a state from which it can continue.
func (p *Pod) prepare(ctx context.Context) error {
	if err := p.volume.tidy(); err != nil {
		return err
	}
	if !p.volume.hasNode() {
		if err := p.createOrJoin(ctx); err != nil {
			return err
		}
	}
	if err := p.publishClaim(ctx); err != nil {
		return err
	}
	// A pod that may not start needs the key too, for kmsd doctor and for a comparison of its volume.
	if err := errors.Join(p.mayStart(ctx), p.fetchOrKeepSealKey(ctx)); err != nil {
		return err
	}
	if cluster.IsRehearsal(p.volume.data) { // the settings may have been finalized while the volume was empty
		p.node.IsolateRehearsal()
	}
	return nil
}

func (p *Pod) createOrJoin(ctx context.Context) error {
	if err := server.CheckFIPSMode(); err != nil {
		return err
	}
	marker, err := p.readMarker(ctx)
	switch {
	case err != nil:
		return err
	case marker != nil:
		return p.join(ctx, marker)
	case p.settings.Recipient == "":
		return fmt.Errorf("there is no ConfigMap %s, and creating a cluster is switched off. "+
			"Restore a backup with kmsd kubernetes restore, or set the chart's value bootstrap", p.markerName())
	case p.ordinal != 0:
		return fmt.Errorf("waiting for %s to create the cluster", p.name(0))
	}
	return p.create(ctx)
}

// join asks each other pod once to admit this one to the marker's cluster.
func (p *Pod) join(ctx context.Context, marker *kube.ConfigMap) error {
	cfg, err := p.joinConfig(ctx, marker)
	if err != nil {
		return err
	}
	if err := p.volume.setGeneration(generationOf(marker)); err != nil {
		return err
	}
	if err := cluster.JoinCluster(ctx, cfg); err != nil {
		return fmt.Errorf("the cluster %s exists, but has not admitted this pod yet. If most of its volumes are lost, "+
			"use kmsd kubernetes recover or restore: %w", marker.Data[keyCluster], err)
	}
	p.log.Info("this pod has joined the cluster", "cluster", marker.Data[keyCluster])
	return nil
}

func (p *Pod) joinConfig(ctx context.Context, marker *kube.ConfigMap) (cluster.JoinConfig, error) {
	pin, pinErr := pinOf(marker)
	token, tokenErr := bounded.ReadFile(p.settings.TokenFile, bounded.DefaultLimit)
	replicas, replicasErr := p.api.Replicas(ctx, p.set)
	sealer, sealErr := p.openSeal(ctx)
	cfg := cluster.JoinConfig{
		DataDir:    p.volume.data,
		Seal:       sealer,
		Bearer:     &cluster.Bearer{Token: strings.TrimSpace(string(token)), Pin: pin},
		Advertise:  p.node.Cluster.Advertise,
		APIAddress: p.node.API.Advertise,
		Site:       p.node.Site,
		NonVoter:   p.settings.NonVoters && p.ordinal >= minReplicas,
		Logger:     p.log,
		Host:       p.host,
	}
	for _, i := range p.others(replicas) {
		cfg.Addrs = append(cfg.Addrs, p.address(i))
	}
	return cfg, errors.Join(pinErr, tokenErr, replicasErr, sealErr)
}
