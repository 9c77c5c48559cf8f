package pod

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/kube"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// A fence is a file in the volume's root that records why the marker kept a node from starting. It
// contains that node's generation, and keeps the node stopped when the marker cannot be consulted.
type fence string

const (
	fencePaused     fence = "paused"     // holds while the marker is unreadable
	fenceSuperseded fence = "superseded" // also holds while the marker is missing
)

// fenced reports whether a fence applies to a generation. An I/O error counts as yes.
func (v volume) fenced(f fence, generation string) bool {
	text, err := bounded.ReadFile(v.path(string(f)), bounded.DefaultLimit)
	return !errors.Is(err, fs.ErrNotExist) && (err != nil || string(text) == generation)
}

func (v volume) setFence(f fence, generation string) error {
	if v.fenced(f, generation) {
		return nil
	}
	return durable.WriteFile(v.path(string(f)), []byte(generation))
}

func (v volume) removeFences() error {
	return errors.Join(durable.Remove(v.path(string(fencePaused))), durable.Remove(v.path(string(fenceSuperseded))))
}

// mayStart checks that the volume's node is of the marker's generation. A node does not depend on the
// API server, so without a fence it also starts if there is no marker to check. Confirm then checks later.
func (p *Pod) mayStart(ctx context.Context) error {
	generation, err := p.volume.generation()
	if err != nil {
		return err
	}
	marker, err := p.readMarker(ctx)
	p.confirmed = marker != nil
	switch {
	case marker != nil:
		return p.checkMarker(marker, generation)
	case p.volume.fenced(fenceSuperseded, generation):
		return p.foreignVolume()
	case err != nil && p.volume.fenced(fencePaused, generation):
		return fmt.Errorf("this pod was paused, and cannot check whether it still is: %w", err)
	case err != nil:
		p.log.Warn("cannot check yet that this node belongs to the current cluster", "err", err)
	}
	return nil // the leader creates a missing marker again
}

func (p *Pod) checkMarker(marker *kube.ConfigMap, generation string) error {
	var err error
	if generationOf(marker) != generation {
		err = p.supersede(generation)
	}
	if marker.Data[keyPaused] == "true" {
		paused := fmt.Errorf("the ConfigMap %s says %s", p.markerName(), keyPaused)
		err = errors.Join(paused, p.volume.setFence(fencePaused, generation), err)
	}
	if err != nil {
		return err
	}
	return p.volume.removeFences()
}

// supersede records that another generation has the marker, and returns that as an error.
func (p *Pod) supersede(generation string) error {
	return errors.Join(p.foreignVolume(), p.volume.setFence(fenceSuperseded, generation))
}

// Confirm makes the check of the marker that Prepare could not make. It returns an error if the node
// must stop, and nil once the check has passed or ctx is done.
func (p *Pod) Confirm(ctx context.Context) error {
	for !p.confirmed {
		marker, _ := p.readMarker(ctx) // Prepare has logged that it is unreadable
		if generation, err := p.volume.generation(); marker != nil && err == nil {
			return p.checkMarker(marker, generation)
		}
		if !sleep.For(ctx, reconcileInterval) {
			break
		}
	}
	return nil
}
