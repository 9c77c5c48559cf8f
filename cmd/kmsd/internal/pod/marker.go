package pod

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/kube"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/apitls"
)

// The marker is a ConfigMap that says that the cluster exists. These are its keys.
const (
	keyCluster = "cluster-id"
	// keyGeneration changes when the cluster is restored or recovered, which keeps the cluster ID.
	// It is the ID of the first node since then.
	keyGeneration = "generation"
	keyPin        = "pin" // of the cluster CA, in hexadecimal
	keyAPICA      = "ca.crt"
	keyCredential = "root-credential" // encrypted to the recovery identity; the operator removes it
	keyPaused     = "paused"          // the operator sets it to "true" to keep nodes from starting
)

func (p *Pod) markerName() string { return p.set + "-cluster" }

// readMarker returns nil if the API server says that there is no marker.
func (p *Pod) readMarker(ctx context.Context) (*kube.ConfigMap, error) {
	marker, err := p.api.ConfigMap(ctx, p.markerName())
	if errors.Is(err, kube.ErrNotFound) {
		return nil, nil
	}
	return marker, err
}

func generationOf(marker *kube.ConfigMap) string {
	if marker == nil {
		return ""
	}
	return marker.Data[keyGeneration]
}

// markerData returns the keys that describe a cluster.
func markerData(clusterID, generation string, a *fsm.Authority) (map[string]string, error) {
	pin, err := trust.CertificateSPKI(a.Current.Cert)
	if err != nil {
		return nil, err
	}
	bundle := apitls.EncodePEM(a.API.Cert)
	if a.NextAPI != nil {
		bundle = append(bundle, apitls.EncodePEM(a.NextAPI.Cert)...)
	}
	return map[string]string{
		keyCluster:    clusterID,
		keyGeneration: generation,
		keyPin:        hex.EncodeToString(pin[:]),
		keyAPICA:      string(bundle),
	}, nil
}

func pinOf(marker *kube.ConfigMap) (pin [32]byte, err error) {
	decoded, err := hex.DecodeString(marker.Data[keyPin])
	if err != nil || len(decoded) != len(pin) {
		return pin, fmt.Errorf("the ConfigMap %s has no valid %s", marker.Metadata.Name, keyPin)
	}
	return [32]byte(decoded), nil
}

// foreignVolume is the error for a node that is not of the marker's generation.
func (p *Pod) foreignVolume() error {
	return fmt.Errorf("this volume's node does not belong to the cluster in the ConfigMap %s, which was restored, recovered or replaced since. "+
		"It may have writes that the cluster lacks, which kmsd backup compare lists. "+
		"To join that cluster, delete this pod and its PersistentVolumeClaim", p.markerName())
}
