package pod

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// fileClaim is in the data directory of a new generation's first node, until the marker names that
// generation. The node does not start before then.
const fileClaim = "claim.json"

// A claim is a pending change of the marker.
type claim struct {
	// Replaces is the generation that the marker had when the claim was made, or "" if there was
	// no marker.
	Replaces string            `json:"replaces"`
	Data     map[string]string `json:"data"`
}

func newClaim(replaces string, f *cluster.InitResult, a *fsm.Authority) (claim, error) {
	data, err := markerData(f.ClusterID, f.NodeIDs[0], a)
	return claim{Replaces: replaces, Data: data}, err
}

func (c claim) write(dir string) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dir, fileClaim), text)
}

// claimPath returns the path of the volume's claim, or "" if there is none. After an interrupted
// recovery it is still in the directory that the node moves into place when it starts.
func (v volume) claimPath() string {
	for _, name := range []string{filepath.Join("recovery", fileClaim), fileClaim} {
		if v.has(name) {
			return filepath.Join(v.data, name)
		}
	}
	return ""
}

// publishClaim writes the volume's claim, if there is one, to the marker and then removes it. It
// can be repeated after a failure at any point.
func (p *Pod) publishClaim(ctx context.Context) error {
	path := p.volume.claimPath()
	if path == "" {
		return nil
	}
	text, err := bounded.ReadFile(path, bounded.DefaultLimit)
	if err != nil {
		return err
	}
	var c claim
	if err := json.Unmarshal(text, &c); err != nil {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	if err := p.applyClaim(ctx, c); err != nil {
		return err
	}
	if err := p.volume.setGeneration(c.Data[keyGeneration]); err != nil {
		return err
	}
	p.log.Info("this pod has the cluster's first node", "cluster", c.Data[keyCluster], "configmap", p.markerName())
	return durable.Remove(path)
}

func (p *Pod) applyClaim(ctx context.Context, c claim) error {
	marker, err := p.readMarker(ctx)
	switch {
	case err != nil:
		return err
	case marker == nil && p.volume.fenced(fenceSuperseded, c.Data[keyGeneration]):
		return p.foreignVolume()
	case marker == nil:
		return p.api.CreateConfigMap(ctx, p.markerName(), c.Data)
	case generationOf(marker) == c.Data[keyGeneration]:
		return nil
	case generationOf(marker) == c.Replaces:
		return p.api.UpdateConfigMap(ctx, marker, c.Data, keyPaused)
	}
	return p.supersede(c.Data[keyGeneration])
}
